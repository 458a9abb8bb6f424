"""What the nodes of every protocol run in, and their clients. It knows no simulator."""
