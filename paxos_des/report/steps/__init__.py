"""The steps of a run: what each call of a handler reads, decides, changes and sends."""
