"""LangGraph checkpointers that keep their threads in Muster's store."""

import asyncio
import json
from collections.abc import AsyncIterator, Collection, Coroutine, Iterator, Mapping, Sequence
from concurrent.futures import Future
from typing import Any, NamedTuple

from langchain_core.runnables import RunnableConfig
from langgraph.checkpoint.base import (
    WRITES_IDX_MAP,
    BaseCheckpointSaver,
    ChannelVersions,
    Checkpoint,
    CheckpointMetadata,
    CheckpointTuple,
    PendingWrite,
    get_serializable_checkpoint_metadata,
)
from langgraph.checkpoint.serde.types import ERROR

from .._attempt import current_attempt
from .._json import present
from .._settings import find_endpoint
from .._step_code import not_supported
from .._time import Duration, seconds
from .._untrusted import MarkedTransport, ambient_headers
from ._link import start, transport_to
from ._values import Layout, Values, join, split

Json = dict[str, Any]
_Channels = dict[str, tuple[Any, Layout | None]]
"""The version and the value of each channel of a checkpoint."""

_PIECE = "#piece "
"""Precedes the name of a piece that is stored as a pending write of its own."""
_REQUEST_BYTES = 128 * 1024
_REMEMBERED = 256
_MAX_HEADS = 40_000


class Place(NamedTuple):
    thread: str
    namespace: str
    id: str | None

    @classmethod
    def of(cls, config: RunnableConfig) -> Place:
        given = config["configurable"]
        return cls(str(given["thread_id"]), given.get("checkpoint_ns") or "", given.get("checkpoint_id"))

    @property
    def config(self) -> RunnableConfig:
        return {"configurable": {"thread_id": self.thread, "checkpoint_ns": self.namespace, "checkpoint_id": self.id}}


class Saver(BaseCheckpointSaver[int]):
    """Every call runs on the loop of _link.py, so a saver works from any thread and any event loop.

    A checkpoint or a node's output becomes visible with the last of its requests, after all its pieces are stored.
    """

    def __init__(self, values: Values) -> None:
        super().__init__()
        self._values = values
        self._known: dict[tuple[object, Place], _Channels] = {}
        """The checkpoints that were last read or stored. Their children send only what has changed."""

    async def _post(self, verb: str, thread: str, body: Json) -> Any:
        raise NotImplementedError

    def _owner(self) -> object:
        """Distinguishes the callers for whom one name means different threads."""
        return None

    def _follows(self, parent: Place, child: Place, metadata: CheckpointMetadata) -> str | None:
        """The id that must be the newest of the thread when the child is stored, if any."""
        return None

    def _start[T](self, call: Coroutine[Any, Any, T]) -> Future[T]:
        return start(call)

    def _wait[T](self, call: Coroutine[Any, Any, T]) -> T:
        return self._start(call).result()

    async def _await[T](self, call: Coroutine[Any, Any, T]) -> T:
        return await asyncio.wrap_future(self._start(call))

    def with_allowlist(self, extra_allowlist: Collection[tuple[str, ...]]) -> Saver:
        """There is nothing to allow: reading neither imports a module nor calls a constructor."""
        return self

    def get_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return self._wait(self._get(Place.of(config)))

    async def aget_tuple(self, config: RunnableConfig) -> CheckpointTuple | None:
        return await self._await(self._get(Place.of(config)))

    def put(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return self._wait(self._put(config, checkpoint, metadata, new_versions))

    async def aput(
        self,
        config: RunnableConfig,
        checkpoint: Checkpoint,
        metadata: CheckpointMetadata,
        new_versions: ChannelVersions,
    ) -> RunnableConfig:
        return await self._await(self._put(config, checkpoint, metadata, new_versions))

    def put_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        self._wait(self._write(Place.of(config), writes, task_id, task_path))

    async def aput_writes(
        self, config: RunnableConfig, writes: Sequence[tuple[str, Any]], task_id: str, task_path: str = ""
    ) -> None:
        await self._await(self._write(Place.of(config), writes, task_id, task_path))

    async def _get(self, place: Place) -> CheckpointTuple | None:
        found = await self._find(place.thread, present(namespace=place.namespace, id=place.id))
        return None if found is None else self._tuple_of(place.thread, found)

    async def _find(self, thread: str, query: Json) -> Json | None:
        found: Json | None = (await self._post("find", thread, query)).get("checkpoint")
        return found

    def _tuple_of(self, thread: str, found: Json) -> CheckpointTuple:
        place, stored = Place(thread, found["namespace"], found["id"]), json.loads(found["text"])
        channels = self._remember(place, stored["channels"])
        checkpoint, metadata = self._values.loads(stored["about"], "The checkpoint")
        checkpoint["channel_versions"] = {name: version for name, (version, _) in channels.items()}
        checkpoint["channel_values"] = {
            name: self._load(layout, found["values"], f"The state of '{name}'")
            for name, (_, layout) in channels.items()
            if layout is not None
        }
        parent = place._replace(id=stored["parent"]).config if stored["parent"] else None
        return CheckpointTuple(place.config, checkpoint, metadata, parent, self._writes_of(found["writes"]))

    def _writes_of(self, stored: Sequence[Json]) -> list[PendingWrite]:
        pieces = {row["task"].removeprefix(_PIECE): row["text"] for row in stored if row["task"].startswith(_PIECE)}
        rows = [(*json.loads(row["text"]), row["task"], row["number"]) for row in stored if _PIECE not in row["task"]]
        rows.sort(key=lambda row: (row[1], row[3], row[4]))
        return [(task, name, self._load(layout, pieces, f"A write to '{name}'")) for name, _, layout, task, _ in rows]

    def _load(self, layout: Layout, pieces: Mapping[str, str], what: str) -> Any:
        return self._values.loads(join(layout, pieces, what), what)

    def _remember(self, place: Place, channels: _Channels) -> _Channels:
        self._known[self._owner(), place] = channels
        if len(self._known) > _REMEMBERED:
            del self._known[next(iter(self._known))]
        return channels

    async def _channels_of(self, place: Place) -> _Channels:
        if place.id is None:
            return {}
        if (known := self._known.pop((self._owner(), place), None)) is not None:
            return known
        found = await self._find(place.thread, {"namespace": place.namespace, "id": place.id})
        return {} if found is None else dict(json.loads(found["text"])["channels"])

    async def _put(
        self, config: RunnableConfig, checkpoint: Checkpoint, metadata: CheckpointMetadata, changed: ChannelVersions
    ) -> RunnableConfig:
        parent = Place.of(config)
        place, before = parent._replace(id=checkpoint["id"]), await self._channels_of(parent)
        follows = self._follows(parent, place, metadata)
        state, pieces = checkpoint["channel_values"], dict[str, str]()
        channels: _Channels = {}
        for name, version in checkpoint["channel_versions"].items():
            if name not in changed and name in before and before[name][0] == version:
                channels[name] = before[name]
            elif name in state:
                channels[name] = (version, split(self._values.dumps(state[name], f"The state of '{name}'"), pieces))
            else:
                channels[name] = (version, None)
        for name in _names_in(before):
            pieces.pop(name, None)
        rest = {name: part for name, part in checkpoint.items() if name not in ("channel_values", "channel_versions")}
        about = self._values.dumps([rest, get_serializable_checkpoint_metadata(config, metadata)], "The checkpoint")
        text = json.dumps({"about": about, "parent": parent.id, "channels": channels}, separators=(",", ":"))
        *earlier, last = _batches([{"name": name, "text": piece} for name, piece in pieces.items()])
        for batch in earlier:
            await self._save(place, {"values": {each["name"]: each["text"] for each in batch}})
        stored = {"text": text, "uses": sorted(_names_in(channels)), **present(follows=follows)}
        await self._save(place, {"values": {each["name"]: each["text"] for each in last}, "checkpoint": stored})
        self._remember(place, channels)
        return place.config

    def _write(
        self, place: Place, writes: Sequence[tuple[str, Any]], task: str, path: str, number: int | None = None
    ) -> Coroutine[Any, Any, None]:
        """Encodes before it returns, since the code that has received a value may change it."""
        # LangGraph's own savers also keep only the text of a node's exception.
        kept = [(name, repr(it) if name == ERROR and isinstance(it, BaseException) else it) for name, it in writes]
        texts = [self._values.dumps(value, f"A write to '{name}'") for name, value in kept]
        pieces = dict[str, str]()
        is_large = sum(map(len, texts)) > _REQUEST_BYTES
        rows = [
            {
                "task": task,
                "number": number or WRITES_IDX_MAP.get(name, index),
                "text": json.dumps([name, path, split(text, pieces) if is_large else text], separators=(",", ":")),
            }
            for index, ((name, _), text) in enumerate(zip(writes, texts, strict=True))
        ]
        return self._save_writes(place, [{"task": _PIECE + k, "number": 0, "text": v} for k, v in pieces.items()], rows)

    async def _save_writes(self, place: Place, pieces: Sequence[Json], rows: Sequence[Json]) -> None:
        for batch in filter(None, [*_batches(pieces), rows]):
            await self._save(place, {"writes": batch})

    async def _save(self, place: Place, change: Json) -> None:
        await self._post("save", place.thread, {"namespace": place.namespace, "id": place.id, **change})


class MusterSaver(Saver):
    """A checkpointer for graphs that you invoke yourself, with or without asyncio.

    `tenant` or the API key selects a tenant's threads. In the task of a tenant, pass `tenant=context.tenant`.
    The other options are those of Client.
    """

    def __init__(
        self, url: str | None = None, *, api_key: str | None = None, tenant: str | None = None, retry_for: Duration = 30
    ) -> None:
        super().__init__(Values())
        self._given = (url, api_key)
        self._tenant = tenant
        self._retry_for = seconds(retry_for)
        self._heads: dict[tuple[object, Place], None] = {}
        """The checkpoints that a call has taken for the newest of their threads. A child of one must not hide the
        work of a concurrent call. One that is read by its id is not among them, because its reader wants to branch."""

    async def _get(self, place: Place) -> CheckpointTuple | None:
        found = await super()._get(place)
        if place.id is not None:
            self._heads.pop((self._owner(), place), None)
        elif not place.namespace:
            self._add_head(place if found is None else Place.of(found.config))
        return found

    def _add_head(self, place: Place) -> None:
        self._heads[self._owner(), place] = None
        if len(self._heads) > _MAX_HEADS:
            del self._heads[next(iter(self._heads))]

    def _follows(self, parent: Place, child: Place, metadata: CheckpointMetadata) -> str | None:
        if metadata.get("source") == "fork" or (self._owner(), parent) not in self._heads:
            return None
        # LangGraph stores the next checkpoint even if this one is refused.
        self._add_head(child)
        return parent.id or ""

    def _owner(self) -> object:
        return self._calling_task(), ambient_headers().get("muster-tenant")

    def _calling_task(self) -> str | None:
        attempt = current_attempt.get()
        return None if attempt is None or attempt.requester is not None else attempt.id

    async def _post(self, verb: str, thread: str, body: Json) -> Any:
        attempt = current_attempt.get()
        is_ambient = attempt is not None and self._given == (None, None)
        endpoint = attempt.session.transport.endpoint if attempt and is_ambient else find_endpoint(*self._given)
        named = {**body, **present(thread=thread, tenant=self._tenant, task=self._calling_task())}
        transport = MarkedTransport(transport_to(endpoint, self._retry_for))
        return await transport.call("POST", f"/api/v1/checkpoints/{verb}", named)

    def delete_thread(self, thread_id: str) -> None:
        self._wait(self._delete(str(thread_id)))

    async def adelete_thread(self, thread_id: str) -> None:
        await self._await(self._delete(str(thread_id)))

    async def _delete(self, thread: str) -> None:
        self._known = {key: channels for key, channels in self._known.items() if key[1].thread != thread}
        await self._post("delete", thread, {})

    def list(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> Iterator[CheckpointTuple]:
        found, count = None, 0
        while (limit is None or count < limit) and (found := self._wait(self._next(config, filter, before, found))):
            count += 1
            yield found

    async def alist(
        self,
        config: RunnableConfig | None,
        *,
        filter: dict[str, Any] | None = None,
        before: RunnableConfig | None = None,
        limit: int | None = None,
    ) -> AsyncIterator[CheckpointTuple]:
        found, count = None, 0
        while (limit is None or count < limit) and (
            found := await self._await(self._next(config, filter, before, found))
        ):
            count += 1
            yield found

    async def _next(
        self,
        config: RunnableConfig | None,
        wanted: Json | None,
        before: RunnableConfig | None,
        last: CheckpointTuple | None,
    ) -> CheckpointTuple | None:
        given = (config or {}).get("configurable", {})
        if config is None or "thread_id" not in given:
            raise not_supported("MusterSaver cannot list the checkpoints of all threads", "pass a thread_id")
        thread, _, id = Place.of(config)
        query = present(namespace=given.get("checkpoint_ns"), before=before and before["configurable"]["checkpoint_id"])
        after = Place.of(last.config) if last else None
        if id is not None and query.keys() == {"namespace"}:
            query["id"] = id
        while not (after and "id" in query):
            position = present(after=after and {"namespace": after.namespace, "id": after.id})
            if (found := await self._find(thread, {**query, **position})) is None:
                break
            after = Place(thread, found["namespace"], found["id"])
            one = self._tuple_of(thread, found)
            if id in (None, after.id) and all(one.metadata.get(key) == value for key, value in (wanted or {}).items()):
                return one
        return None


def _names_in(channels: _Channels) -> set[str]:
    return {name for _, layout in channels.values() if isinstance(layout, list) for name in layout}


def _batches(items: Sequence[Json]) -> list[list[Json]]:
    """At least one."""
    batches: list[list[Json]] = [[]]
    size = 0
    for item in items:
        size += len(item["text"])
        if size > _REQUEST_BYTES:
            batches.append([])
            size = len(item["text"])
        batches[-1].append(item)
    return batches
