"""Shrinking: makes the schedule, the scenario and the causal core of a failure smaller."""
