"""What the framework knows of a protocol. Start with `definition`."""
