"""Applies the faults of a run: those of its scenario, and random ones. See `fault_injector`."""
