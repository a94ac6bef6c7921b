"""The tests run at the level of defaults that the manual describes."""

import os

import pytest

os.environ["MUSTER_DEFAULTS"] = "0.3"


@pytest.fixture
def base_level(monkeypatch: pytest.MonkeyPatch) -> None:
    """For a test of a difference of defaults 0.2."""
    monkeypatch.setenv("MUSTER_DEFAULTS", "0.2")
