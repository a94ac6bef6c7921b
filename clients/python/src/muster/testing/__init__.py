"""Tests agents and workflows against the real API in memory. Under pytest, use the fixture `muster_world`."""

from ._check import CheckReport, Finding, check_workflows
from ._server import Server
from ._world import AsyncWorld, World

__all__ = ["AsyncWorld", "CheckReport", "Finding", "Server", "World", "check_workflows"]
