"""The files of a node, and what a crash leaves of them. Start with `file_system`."""
