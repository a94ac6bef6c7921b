"""Finds the API: from arguments, from the environment, or from a `muster up` in this or a parent directory."""

import json
import os
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field
from pathlib import Path

from .errors import InvalidConfig


@dataclass(frozen=True)
class Endpoint:
    url: str
    api_key: str | None = field(repr=False)


test_endpoint: Endpoint | None = None
"""Set during a check, and while a World is open. It overrides everything, so that nothing reaches a real fleet."""


@contextmanager
def redirected(endpoint: Endpoint) -> Iterator[None]:
    """Within the block, every agent and client connects to this endpoint, and so do child processes."""
    global test_endpoint
    outer, test_endpoint = test_endpoint, endpoint
    before = {name: os.environ.pop(name, None) for name in ("MUSTER_API_URL", "MUSTER_API_KEY")}
    os.environ["MUSTER_API_URL"] = endpoint.url
    if endpoint.api_key is not None:
        os.environ["MUSTER_API_KEY"] = endpoint.api_key
    try:
        yield
    finally:
        test_endpoint = outer
        for name, value in before.items():
            os.environ.pop(name, None)
            if value is not None:
                os.environ[name] = value


def check_defaults(name: str, value: object) -> None:
    """The setting has no effect, but a program that asks for other behaviour must not silently get this one."""
    if value not in (None, "", "0.3"):
        raise InvalidConfig(
            f"`{name}` is {value!r}, but Muster has only the defaults '0.3'. Next: remove the setting, and see "
            '"Upgrading from level 0.2" in CHANGELOG.md.'
        )


def find_endpoint(url: str | None, api_key: str | None) -> Endpoint:
    # `docker --env-file` keeps quotes.
    check_defaults("MUSTER_DEFAULTS", os.environ.get("MUSTER_DEFAULTS", "").strip().strip("\"'"))
    if test_endpoint is not None:
        return test_endpoint
    url = url or os.environ.get("MUSTER_API_URL") or _local_url()
    if url is None:
        raise InvalidConfig(
            "No Muster API was found. Next: run `npx muster up` in this directory, or set MUSTER_API_URL."
        )
    if not url.startswith(("http://", "https://")):
        raise InvalidConfig("The URL of the Muster API must start with http:// or https://.")
    # A key from a file often ends with a newline. httpx would refuse the header, and quote the key in its error.
    key = (api_key or os.environ.get("MUSTER_API_KEY") or "").strip()
    if not (key.isascii() and key.isprintable()):
        raise InvalidConfig("The API key contains a line break or a character that is not ASCII.")
    return Endpoint(url.strip().rstrip("/"), key or None)


def _local_url() -> str | None:
    if os.name != "posix":
        return None
    for folder in (Path.cwd(), *Path.cwd().parents):
        path = folder / ".muster" / "env.json"
        try:
            # Another user's file, for example in /tmp, must not redirect tasks and the API key.
            if path.stat().st_uid != os.getuid():
                continue
            settings = json.loads(path.read_text())
            os.kill(settings["pid"], 0)
            return str(settings["api"])
        except OSError, ValueError, KeyError, TypeError:
            continue  # No file, or one that a killed `muster up` left behind.
    return None
