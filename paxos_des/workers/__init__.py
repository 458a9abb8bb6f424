"""Runs tasks in other processes and on other machines, with the code of this process."""
