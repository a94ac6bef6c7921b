"""client.threads: stored conversations between agents and people."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from datetime import datetime
from typing import Any

from ._blocking import Blocking, blocking
from ._json import present
from ._paging import list_all
from ._transport import idempotent, segment
from ._untrusted import MarkedTransport

_PATH = "/api/v1/collaboration"


@dataclass(frozen=True)
class Message:
    id: str
    thread: str
    sender: str
    to: str | None
    """None if the message is for all participants."""
    type: str
    text: str
    metadata: dict[str, Any]
    sent_at: datetime
    read_by: list[str]


def message_of(record: Mapping[str, Any]) -> Message:
    return Message(
        id=record["id"],
        thread=record["thread"],
        sender=record["from"],
        to=record.get("to"),
        type=record["type"],
        text=record["text"],
        metadata=record.get("metadata", {}),
        sent_at=datetime.fromisoformat(record["sent_at"]),
        read_by=[receipt["by"] for receipt in record["read_by"]],
    )


class Threads:
    def __init__(self, transport: MarkedTransport) -> None:
        self._transport = transport

    async def open(
        self,
        subject: str,
        *,
        participants: Sequence[str] = (),
        task: str | None = None,
        ticket: str | None = None,
        idempotency_key: str | None = None,
    ) -> str:
        """Opens a thread between the caller and `participants`, and returns its id."""
        body = {**present(subject=subject, task=task, ticket=ticket), "with": participants}
        return str((await self._create("threads", body, idempotency_key))["id"])

    async def send(
        self,
        thread: str,
        text: str,
        *,
        to: str | None = None,
        type: str = "message",
        metadata: Mapping[str, Any] | None = None,
        idempotency_key: str | None = None,
    ) -> Message:
        """Sends a message to one participant, or to all."""
        body = present(thread=thread, text=text, to=to, type=type, metadata=metadata)
        return message_of(await self._create("messages", body, idempotency_key))

    async def messages(self, thread: str) -> list[Message]:
        """The messages of a thread, oldest first."""
        return await self._list(f"threads/{segment(thread)}/messages")

    async def unread(self) -> list[Message]:
        """The caller's unread messages in all threads."""
        return await self._list("messages")

    async def read(self, message: Message | str) -> None:
        """Marks a message as read by the caller."""
        id = message if isinstance(message, str) else message.id
        await self._transport.call("POST", f"{_PATH}/messages/{segment(id)}/read")

    async def close(self, thread: str) -> None:
        """Closes a thread, so that it accepts no more messages."""
        await self._transport.call("POST", f"{_PATH}/threads/{segment(thread)}/close")

    async def _create(self, path: str, body: Mapping[str, Any], key: str | None) -> Any:
        headers = idempotent(key)
        return await self._transport.call("POST", f"{_PATH}/{path}", body, headers=headers)

    async def _list(self, path: str) -> list[Message]:
        return [message_of(record) for record in await list_all(self._transport, f"{_PATH}/{path}")]


class SyncThreads(Blocking[Threads]):
    open = blocking(Threads.open)
    send = blocking(Threads.send)
    messages = blocking(Threads.messages)
    unread = blocking(Threads.unread)
    read = blocking(Threads.read)
    close = blocking(Threads.close)
