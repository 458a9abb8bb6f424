"""The few steps of a failure that a person should read first. Begin with `explanation_of`."""
