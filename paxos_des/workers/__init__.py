"""Runs tasks in other processes and on other machines, with the code of this process.

`--jobs` forks its workers on Linux. On other systems, or if the process has threads or has loaded
OpenMP, each worker imports the user's code instead. If a worker cannot reproduce the process, the
work continues with one job.
"""
