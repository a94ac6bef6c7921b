"""The pytest plugin of Muster. It is outside the package, so that a session without its fixtures imports nothing."""

import os
from collections.abc import Iterator
from typing import TYPE_CHECKING

import pytest

if TYPE_CHECKING:
    from muster.testing import AsyncWorld, Server, World


def pytest_addoption(parser: pytest.Parser) -> None:
    parser.addini("muster_program", "The command that runs Muster's `muster` program. MUSTER_PROGRAM overrides it.")


@pytest.fixture(scope="session")
def muster_server(pytestconfig: pytest.Config) -> Iterator[Server]:
    """The Node process of this session, or of this worker of pytest-xdist."""
    from muster.testing import Server

    program = os.environ.get("MUSTER_PROGRAM") or pytestconfig.getini("muster_program") or None
    with Server(program, directory=pytestconfig.rootpath) as server:
        yield server


@pytest.fixture
def muster_world(muster_server: Server) -> Iterator[World]:
    """An empty Muster in memory, to which every Agent and Client connects during the test."""
    from muster.testing import World

    with World(muster_server) as world:
        yield world


@pytest.fixture
def async_muster_world(muster_world: World) -> AsyncWorld:
    """The same world for async tests, on any event loop."""
    return muster_world.as_async()
