"""The level of defaults of a project: `"muster": {"defaults": "0.3"}` in its package.json.

Invariant: a process has the level that its code sets, or else its environment, or else its project, or else 0.2. Only
that field marks a project, so a package.json without it has no effect, even if it is damaged. Node follows the same
rules in src/base/process/project.ts.
"""

import functools
import json
import os
import re
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from .errors import InvalidConfig

_DEPENDENCY_FOLDERS = {"node_modules", "site-packages"}
_MENTIONS_LEVEL = re.compile(r'"muster"\s*:\s*\{[^}]*"defaults"')


class _Project(NamedTuple):
    folder: Path
    level: str


def level_of_own_project(levels: tuple[str, ...]) -> str | None:
    """Returns one of `levels`, or None if the project sets no level. Raises InvalidConfig."""
    try:
        directory = os.getcwd()
    except FileNotFoundError:  # It has been deleted, but the program may still be in its project.
        directory = os.sep
    return _search(directory, getattr(sys.modules.get("__main__"), "__file__", None), levels)


# Cached, because a client needs the level for every request.
@functools.lru_cache(maxsize=32)
def _search(working_directory: str, program: str | None, levels: tuple[str, ...]) -> str | None:
    """The working directory's project decides, unless it has none, or the program belongs to a package inside it."""
    directory = Path(working_directory)
    of_directory = _find(directory, levels)
    of_program = None if program is None else _find(Path(os.path.realpath(directory / program)).parent, levels)
    if of_program and (of_directory is None or of_program.folder.is_relative_to(of_directory.folder)):
        return of_program.level
    return of_directory.level if of_directory else None


def _find(start: Path, levels: Sequence[str]) -> _Project | None:
    for at in (start, *start.parents):
        if _DEPENDENCY_FOLDERS.isdisjoint(at.parts) and (level := _read_level(at / "package.json", levels)):
            return _Project(at, level)
    return None


def _read_level(file: Path, levels: Sequence[str]) -> str | None:
    manifest = _read_manifest(file)
    settings = manifest.get("muster") if isinstance(manifest, dict) else None
    value = settings.get("defaults") if isinstance(settings, dict) else None
    # An object under this name is an application's own configuration.
    if value is None or isinstance(value, dict | list):
        return None
    if value in levels:
        return str(value)
    raise InvalidConfig(
        f"muster.defaults in {file} is {json.dumps(value)}, which is not a level. "
        f"Next: set it to the string {' or '.join(map(json.dumps, levels))}."
    )


def _read_manifest(file: Path) -> object:
    """As tolerant as npm, which accepts bytes that are not UTF-8."""
    try:
        data = file.read_bytes()
    except OSError:  # Most folders have no such file, and a parent folder may belong to another user.
        return None
    text = data.decode(json.detect_encoding(data), "replace")
    try:
        return json.loads(text)
    except ValueError as error:
        if not _MENTIONS_LEVEL.search(text):
            return None
        raise InvalidConfig(
            f"{file} sets muster.defaults, but is not valid JSON ({error}). Next: correct it."
        ) from None
