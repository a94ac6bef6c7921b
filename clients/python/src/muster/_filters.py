"""The filters that tell the work of one user or tenant from that of another."""

from typing import Any

from .errors import InvalidInput


class _Omitted:
    def __repr__(self) -> str:
        return "ALL"


ALL: Any = _Omitted()
"""The default of such a filter."""


def filter_of(name: str, value: Any) -> Any:
    """None if the filter is omitted. Raises InvalidInput for None, which would match everything."""
    if value is None:
        raise InvalidInput(f"The filter '{name}' is None. Next: give it a value, or omit it to match everything.")
    return None if value is ALL else value
