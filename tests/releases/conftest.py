"""The fixture that `stored_projects.in_projects` parametrizes."""

import pytest
from projects import separate_project
from stored_projects import unpack


@pytest.fixture
def project(request, tmp_path, monkeypatch):
    """Work in a copy of a stored project, as its owner would, and return its name."""
    with separate_project(unpack(request.param, tmp_path), monkeypatch):
        yield request.param
