"""The event loops of asyncio in a node. Start with `loops`."""
