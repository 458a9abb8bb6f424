"""The threads and locks of a node. Start with `threads`."""
