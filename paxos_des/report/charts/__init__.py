"""Pictures of a whole run and of a client history, as SVG."""
