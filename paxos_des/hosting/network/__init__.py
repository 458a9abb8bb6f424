"""The sockets and pipes of a node, and the messages that show their data. Start with `sockets`."""
