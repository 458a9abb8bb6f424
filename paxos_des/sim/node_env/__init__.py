"""`Node.env`: a SimPy environment for each incarnation of a node."""
