"""Reads the lists that the API returns in pages."""

from typing import Any

from ._json import present
from ._untrusted import MarkedTransport

_PAGE = 100


async def list_all(transport: MarkedTransport, path: str, at_most: int | None = None, /, **query: Any) -> list[Any]:
    """Follows the cursors to the end, or until there are `at_most` items. Parameters that are None are omitted."""
    items: list[Any] = []
    cursor = None
    while at_most is None or len(items) < at_most:
        limit = _PAGE if at_most is None else min(_PAGE, at_most - len(items))
        page = await transport.call("GET", path, query=present(**query, limit=limit, cursor=cursor))
        items += page["items"]
        if (cursor := page.get("next")) is None:
            break
    return items
