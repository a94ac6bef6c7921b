"""The process in which `muster workflow check` and `task try` run a Python file; see python-check.ts in the CLI."""

import importlib
import importlib.util
import json
import os
import queue
import signal
import sys
import threading
import traceback
from pathlib import Path
from types import ModuleType
from typing import Any, TextIO
from unittest.mock import patch

from . import _settings
from ._agent import Agent
from ._check import NOWHERE, Json, offer, versions_of, workflows_of


class _Started(BaseException):
    """Ends the import of a file that starts its agent. The rest of such a script would use the agent."""


def main() -> None:
    # Messages have the original streams to themselves, whatever the user's code prints or reads.
    messages, responses = os.fdopen(os.dup(0), encoding="utf-8"), os.fdopen(os.dup(1), "w", encoding="utf-8")
    with open(os.devnull) as nothing:
        os.dup2(nothing.fileno(), 0)
    os.dup2(2, 1)
    # A terminal sends Ctrl-C to the command too, which ends this process.
    signal.signal(signal.SIGINT, signal.SIG_IGN)
    received: queue.SimpleQueue[str] = queue.SimpleQueue()
    threading.Thread(target=_read, args=(messages, received), daemon=True).start()

    def exchange(response: Json) -> Any:
        print(json.dumps(response), file=responses, flush=True)
        return json.loads(received.get())

    file, purpose = Path(sys.argv[1]), sys.argv[2]
    sys.argv = [str(file)]
    with _settings.redirected(NOWHERE):
        try:
            agents = _agents_in(file)
            workflows = workflows_of(agents) if purpose == "check" else {}
        except BaseException as error:
            exchange({"problem": _shown(error)})
        else:
            every = {name: each for agent in agents for name, each in agent._offers.items()}
            offers = workflows if purpose == "check" else every
            offer(offers, exchange, exchange({"workflows": versions_of(workflows), "capabilities": list(offers)}))


def _read(messages: TextIO, received: queue.SimpleQueue[str]) -> None:
    """Ends the process together with the command, even if that was killed, or the user's code does not return."""
    for line in messages:
        received.put(line)
    os._exit(0)


def _agents_in(file: Path) -> list[Agent]:
    """The agents among the file's global variables, and the one that it starts."""
    started: list[Agent] = []

    async def start(agent: Agent) -> None:
        started.append(agent)
        raise _Started

    name = _module_name(file)
    spec = importlib.util.spec_from_file_location(name, file)
    assert spec is not None and spec.loader is not None
    module: ModuleType = importlib.util.module_from_spec(spec)
    with patch.object(Agent, "start", start):
        try:
            if spec.parent and file.stem != "__init__":
                importlib.import_module(spec.parent)
            # The package may have imported the file.
            if name in sys.modules:
                module = sys.modules[name]
            else:
                sys.modules[name] = module
                spec.loader.exec_module(module)
        except _Started:
            pass
    # The history of an agent that ran as a script names the classes of results '__main__:Name'.
    sys.modules["__main__"] = module
    return [*started, *(value for value in vars(module).values() if issubclass(type(value), Agent))]


def _module_name(file: Path) -> str:
    """The name under which a program would import the file. Adds the folder of its package to the search path."""
    root, parts = file.parent, [] if file.stem == "__init__" else [file.stem]
    while (root / "__init__.py").is_file():
        root, parts = root.parent, [root.name, *parts]
    sys.path.insert(0, str(root))
    if root != file.parent:
        sys.path.append(str(file.parent))
    name = ".".join(parts)
    # A script may have the name of a library's module.
    return "__mp_main__" if name in sys.modules else name


def _shown(error: BaseException) -> Json:
    """The traceback begins in the user's code."""
    frames = error.__traceback__
    while frames is not None and frames.tb_frame.f_globals.get("__name__", "").startswith((__name__, "importlib")):
        frames = frames.tb_next
    return {
        "message": traceback.format_exception_only(error)[-1].strip(),
        "traceback": "".join(traceback.format_exception(type(error), error, frames)),
        "is_missing_module": isinstance(error, ModuleNotFoundError),
    }
