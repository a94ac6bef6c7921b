"""Measures a backlog of tasks from the first start to the last end. Both sides of the comparison use it."""

import json
import os
import time

TASKS, SLOTS = int(os.environ["TASKS"]), int(os.environ["SLOTS"])
SECONDS = float(os.environ["TASK_SECONDS"])

_spans: list[tuple[float, float]] = []


def record(began: float) -> None:
    _spans.append((began, time.monotonic()))
    if len(_spans) == TASKS:
        elapsed = _spans[-1][1] - min(start for start, _ in _spans)
        busy = sum(end - start for start, end in _spans) / (SLOTS * elapsed)
        os.write(1, json.dumps({"rate": TASKS / elapsed, "busy": 100 * busy}).encode() + b"\n")
