"""A process has the level of its code, or else its environment, or else its project. Node runs the same cases."""

import json
import re
import sys
from pathlib import Path
from typing import Any

import httpx
import pytest

from muster import Agent
from muster.errors import InvalidConfig
from muster.testing import World

CASES = json.loads(Path(__file__).with_name("project-cases.json").read_text())


def enter(folder: Path, monkeypatch: pytest.MonkeyPatch, project: dict[str, Any]) -> None:
    for path in (project.get("cwd", ""), *project["manifests"]):
        (folder / path).mkdir(parents=True, exist_ok=True)
    for path, text in project["manifests"].items():
        (folder / path / "package.json").write_bytes(text.encode(project.get("encoding", "utf-8")))
    monkeypatch.chdir(folder / project.get("cwd", ""))
    monkeypatch.setenv("MUSTER_DEFAULTS", project.get("variable", ""))
    if "target" in project:
        (folder / project["program"]).symlink_to(folder / project["target"])
    if "program" in project:
        monkeypatch.setattr(sys.modules["__main__"], "__file__", str(folder / project["program"]), raising=False)


def test_a_task_has_the_level_of_its_project(muster_world: World, tmp_path: Path) -> None:
    levels = {}
    for number, case in enumerate(CASES["found"]):
        with pytest.MonkeyPatch.context() as monkeypatch:
            enter(tmp_path / str(number), monkeypatch, case)
            agent = Agent("worker", defaults=case.get("option"))

            @agent.capability
            def work() -> str:
                return "done"

            with agent:
                task = muster_world.client.submit("work")
                muster_world.client.result(task)
            levels[case["name"]] = muster_world.client.task(task).get("defaults", "0.2")
    assert levels == {case["name"]: case["level"] for case in CASES["found"]}


def test_an_invalid_level_is_refused(muster_world: World, tmp_path: Path) -> None:
    for number, case in enumerate(CASES["refused"]):
        folder = tmp_path / str(number)
        with pytest.MonkeyPatch.context() as monkeypatch:
            enter(folder, monkeypatch, {"manifests": {"": case["manifest"]}})
            with pytest.raises(InvalidConfig, match=f"{re.escape(str(folder))}/package.json .*{case['cause']}.*Next: "):
                muster_world.start(Agent("worker"))


def test_only_a_chosen_level_is_registered(
    muster_world: World, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    enter(tmp_path, monkeypatch, {"manifests": {}})
    with Agent("chosen", defaults="0.2"), Agent("unaware"):
        agents = httpx.get(f"{muster_world.url}/agents", trust_env=False).json()["items"]
    levels = {agent["agent_id"]: agent.get("defaults") for agent in agents}
    assert levels == {"chosen": "0.2", "unaware": None}
