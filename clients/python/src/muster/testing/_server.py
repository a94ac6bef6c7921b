"""Finds the `muster` program, and runs `muster test-server` as a child process."""

import json
import os
import shlex
import shutil
import subprocess
import threading
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any, Self

from ..errors import ApiUnavailable, InvalidConfig, error_of

_GREETING = {"muster_test_server": 1}
_START_TIMEOUT = 120
_STOP_TIMEOUT = 5
_NEXT_STEP = (
    "Next: install the Node package of the same release with `npm install PATH_OR_GIT_URL`, or set MUSTER_PROGRAM or "
    "pytest's `muster_program` to its command. The name `muster` in the public registry belongs to another project."
)


def _find_program(directory: Path) -> str:
    """Never uses npx, which would download an unrelated package."""
    for start in (directory, Path.cwd()):
        for folder in (start, *start.parents):
            if found := shutil.which("muster", path=folder / "node_modules" / ".bin"):
                return found
    if found := shutil.which("muster"):
        return os.path.abspath(found)
    raise InvalidConfig(f"The `muster` program is not in node_modules/.bin or on the PATH. {_NEXT_STEP}")


def _words_of(program: str, directory: Path) -> list[str]:
    path = directory / program
    return [str(path)] if os.path.isfile(path) else shlex.split(program, posix=os.name == "posix")


def result_of(response: Mapping[str, Any]) -> Any:
    if error := response.get("error"):
        raise error_of(error["code"], error["message"], False)
    return response.get("result")


class Server:
    """A Node process that serves one world at a time. It exits when this process does, however that happens.

    `program` is a path or a command, relative to `directory`. By default it is `muster` in node_modules/.bin of that
    directory or a parent, or else on the PATH.
    """

    def __init__(self, program: str | None = None, *, directory: Path | str = ".") -> None:
        folder = Path(directory).absolute()
        words = _words_of(program, folder) if program else [_find_program(folder)]
        self._lock = threading.Lock()
        try:
            # In its own session, it survives Ctrl-C until the fixtures have been torn down.
            self._process = subprocess.Popen(
                [*words, "test-server"],
                cwd=folder,
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                start_new_session=True,
            )
        except OSError as error:
            raise InvalidConfig(f"`{shlex.join(words)}` cannot be started: {error}. {_NEXT_STEP}") from error
        assert self._process.stdin is not None and self._process.stdout is not None
        self._commands, self._responses = self._process.stdin, self._process.stdout
        # The server exits at the end of its input, so a forked process must not keep the pipe open.
        if hasattr(os, "register_at_fork"):
            os.register_at_fork(after_in_child=self._drop_pipe)
        try:
            if self._greeting() != _GREETING:
                raise InvalidConfig(
                    f"`{shlex.join(words)} test-server` did not start a test server for this version of the package. "
                    f"Its standard error may say why. {_NEXT_STEP}"
                )
        except BaseException:
            self._process.kill()
            self.close()
            raise

    def _greeting(self) -> object:
        watchdog = threading.Timer(_START_TIMEOUT, self._process.kill)
        watchdog.start()
        try:
            return json.loads(self._responses.readline())
        except ValueError:
            return None
        finally:
            watchdog.cancel()

    def _drop_pipe(self) -> None:
        if not self._commands.closed:
            with open(os.devnull, "wb") as nothing:
                os.dup2(nothing.fileno(), self._commands.fileno(), inheritable=False)
            self._commands.close()

    def _call(self, do: str, **fields: object) -> Any:
        """Sends a command of src/interfaces/testing/server/control.ts, and returns its result."""
        return result_of(self._exchange({"do": do, **fields}))

    def _exchange(self, message: Mapping[str, object]) -> dict[str, Any]:
        if self._commands.closed:
            raise RuntimeError("This Server is closed, or belongs to a parent process.")
        with self._lock:
            line = b""
            with suppress(BrokenPipeError):
                self._commands.write(json.dumps(message).encode() + b"\n")
                self._commands.flush()
                line = self._responses.readline()
        if not line:
            raise ApiUnavailable("The test server has exited. Next: read its standard error in the captured output.")
        return dict(json.loads(line))

    def close(self) -> None:
        with suppress(BrokenPipeError):
            self._commands.close()
        try:
            self._process.wait(_STOP_TIMEOUT)
        except subprocess.TimeoutExpired:
            self._process.kill()
            self._process.wait()
        self._responses.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
