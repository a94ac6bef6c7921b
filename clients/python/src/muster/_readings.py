"""Keeps the readings of a task: those of a workflow in its history, and those of a handler among its effects."""

import asyncio
import copy
import hashlib
import json
from collections.abc import Awaitable, Callable, Mapping
from typing import Any

from ._attempt import Attempt
from ._generated import generated_in, with_generated
from ._reading import MAX_CHARACTERS, read_stored, reading_of
from ._schema import Schema, schema_of
from ._step_code import Placeholder
from .errors import InvalidInput

Json = dict[str, Any]


class Readings:
    """The readings of a workflow. They travel with its turns, so each is stored before the next step starts."""

    _outlasts_edits = True

    def __init__(self, attempt: Attempt) -> None:
        self._attempt = attempt
        self._known: Json = {}
        self._unrecorded: Json = {}

    def reader(self, hint: Any, name: str) -> Callable[[Any], Awaitable[Any]]:
        """For the data of an event, a message or a decision. Raises TypeError for a type that JSON lacks."""
        schema = schema_of(hint)

        async def read(data: Any) -> Any:
            if isinstance(data, Placeholder):
                return data
            return await self.read(schema, json.loads(json.dumps(data)), f"The result of step '{name}'")

        return read

    async def read(self, schema: Schema, stored: Any, what: str, *, is_input: bool = False) -> Any:
        """Raises InvalidInput, with a message that starts with `what`."""
        if schema.variation is None or self._attempt.requester is not None:
            return schema.parse(stored, what)
        # The key includes the value, so an edited dead letter is read again.
        key = hashlib.sha256(json.dumps([what, stored], sort_keys=True).encode()).hexdigest()[:24]
        first = await self._find(key)
        edited = self._read_edited(schema, stored, what) if first is None and is_input else None
        value, reading = read_stored(schema, stored, what, first or edited)
        if is_input and reading and self._outlasts_edits and (generated := generated_in(value, stored)):
            reading = {**reading, "generated": (first or {}).get("generated", generated)}
        if reading != first:
            self._known[key] = self._unrecorded[key] = reading
            if schema.variation == "generates":
                await self.save()
        return value

    def _read_edited(self, schema: Schema, edited: Any, what: str) -> Any:
        """None if the input was not read before the edit, or the type does not accept its own defaults as input."""
        filled = edited
        for earlier in self._known.values():
            filled = with_generated(filled, earlier.get("generated", {}))
        try:
            return None if filled == edited else reading_of(schema, schema.parse(copy.deepcopy(filled), what), edited)
        except InvalidInput:
            return None  # If the edit itself is invalid, read_stored() reports that.

    async def _find(self, key: str) -> Any:
        return self._known.get(key)

    async def save(self) -> None:
        """Stores the readings that no turn carries."""

    def report(self) -> Json:
        """The fields of the next turn."""
        readings: Json = {}
        room = MAX_CHARACTERS
        for key, reading in self._unrecorded.items():
            if (room := room - len(json.dumps(reading))) < 0:
                break
            readings[key] = reading
        return {"readings": readings} if readings else {}

    def accept(self, report: Mapping[str, Any], answer: Mapping[str, Any]) -> None:
        """The API has served a turn with the fields of report()."""
        for key in report.get("readings", ()):
            self._unrecorded.pop(key, None)
        self._known = {**answer["readings"], **self._known} if "readings" in answer else self._known


class HandlerReadings(Readings):
    """Most handlers complete in their first attempt, so a reading without generated defaults waits for save()."""

    _outlasts_edits = False

    def __init__(self, attempt: Attempt) -> None:
        super().__init__(attempt)
        self._counts: dict[str, int] = {}
        """An effect cannot be replaced, so the readings of one key are numbered."""
        self._saving = asyncio.Lock()

    async def _find(self, key: str) -> Any:
        while self._attempt.task["attempt"] > 1 and (found := await self._once(key)) is not None:
            self._known[key] = found
        return self._known.get(key)

    async def save(self) -> None:
        while self._unrecorded:
            async with self._saving:
                for key, reading in list(self._unrecorded.items()):
                    await self._once(key, output=reading)
                    del self._unrecorded[key]

    def report(self) -> Json:
        return {}

    def accept(self, report: Mapping[str, Any], answer: Mapping[str, Any]) -> None:
        """No turn carries them."""

    async def _once(self, key: str, **fields: Any) -> Any:
        """Looks up or stores the next reading of a key."""
        number = self._counts.get(key, 0) + 1
        answer = await kept_reading(self._attempt, f"{key} {number}", **fields)
        if "output" in answer:
            self._counts[key] = number
        return answer.get("output")


async def kept_reading(attempt: Attempt, key: str, **fields: Any) -> Json:
    """Stores `output` among the task's effects, unless the key has a value. The answer has the one that counts."""
    answer: Json = await attempt.call("once", {"key": key, "is_reading": True, **fields})
    return answer
