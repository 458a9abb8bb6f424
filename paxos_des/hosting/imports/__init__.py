"""Each node's own copy of a hosted package. Start with `module_copies`."""
