"""What surrounds the code of a user's protocol while it runs: limits, and labels for its output."""
