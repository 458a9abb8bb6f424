"""What happened in a run, step by step: for pages and for the text of a failure."""
