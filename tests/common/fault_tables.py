"""Tables of faults, written as calls."""


def fault_table(at: str, **said: object) -> dict[str, object]:
    """Return the table of a fault: `crash_loop` stands for its key `crash-loop`."""
    keys = {key: key if key == "records_back" else key.replace("_", "-") for key in said}
    return {"at": at, **{keys[key]: value for key, value in said.items()}}
