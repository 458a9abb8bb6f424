"""What the framework asks about a `Program`. Only this folder knows scenarios and clusters."""
