"""Gives each tenant its own namespaces in a LangGraph store."""

import copy
import re
from collections.abc import Iterable
from typing import Any

from langgraph.store.base import BaseStore, Item, ListNamespacesOp, MatchCondition, Op, Result, SearchOp

from .._untrusted import current_work
from ..errors import InvalidInput

_NO_TENANT = "tenant()"


class TenantStore(BaseStore):
    """Wraps a store, so that a task reaches only the entries of its own tenant. Work without a tenant has its own too.

    `tenant` selects a tenant outside a task. The tasks of other tenants are refused.
    """

    def __init__(self, shared: BaseStore, *, tenant: str | None = None) -> None:
        self._shared = shared
        self._tenant = tenant
        self.supports_ttl = shared.supports_ttl
        self.ttl_config = shared.ttl_config

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        """Called by LangGraph for all reads and writes."""
        label = self._label()
        return [_without_label(each) for each in self._shared.batch([_within(label, op) for op in ops])]

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        """The asynchronous form of batch()."""
        label = self._label()
        return [_without_label(each) for each in await self._shared.abatch([_within(label, op) for op in ops])]

    def _label(self) -> str:
        """The same as in tenant-store.ts, which explains the escapes."""
        work = current_work.get()
        tenant = (work and work.headers.get("muster-tenant")) or self._tenant
        if self._tenant is not None and tenant != self._tenant:
            raise InvalidInput(f"A task of the tenant '{tenant}' cannot use the store of the tenant '{self._tenant}'.")
        escaped = re.sub(r"[^a-z0-9-]", lambda char: f"~{ord(char[0]):x}", tenant or "")
        return f"tenant({escaped})"


class GraphStore(TenantStore):
    """The store of a graph capability. Work without a tenant keeps its namespaces, and finds no entry of a tenant."""

    def batch(self, ops: Iterable[Op]) -> list[Result]:
        if self._label() != _NO_TENANT:
            return super().batch(ops)
        return [_without_tenants(each) for each in self._shared.batch(_outside_tenants(ops))]

    async def abatch(self, ops: Iterable[Op]) -> list[Result]:
        if self._label() != _NO_TENANT:
            return await super().abatch(ops)
        return [_without_tenants(each) for each in await self._shared.abatch(_outside_tenants(ops))]


def _is_of_tenant(namespace: tuple[str, ...]) -> bool:
    return bool(namespace and re.match(r"(?i)tenant\(.+\)", namespace[0]))


def _outside_tenants(ops: Iterable[Op]) -> list[Op]:
    given = list(ops)
    if any(_is_of_tenant(getattr(op, "namespace", ())) for op in given):
        raise InvalidInput("The namespace belongs to a tenant. Next: use a TenantStore.")
    return given


def _without_tenants(result: Any) -> Any:
    if not isinstance(result, list):
        return result
    return [each for each in result if not _is_of_tenant(each if isinstance(each, tuple) else each.namespace)]


def _within(label: str, op: Op) -> Op:
    if isinstance(op, SearchOp):
        return op._replace(namespace_prefix=(label, *op.namespace_prefix))
    if not isinstance(op, ListNamespacesOp):
        return op._replace(namespace=(label, *op.namespace))
    suffixes = [each for each in op.match_conditions or () if each.match_type == "suffix"]
    paths = [each.path for each in op.match_conditions or () if each.match_type == "prefix"]
    # A wildcard of a suffix must not match the label.
    paths += [("*",) * len(each.path) for each in suffixes if each.path[:1] == ("*",)]
    prefixes = [MatchCondition("prefix", (label, *path)) for path in paths or [()]]
    depth = None if op.max_depth is None else op.max_depth + 1
    return op._replace(match_conditions=(*prefixes, *suffixes), max_depth=depth)


def _without_label(result: Any) -> Any:
    """A result is an item, a list of items or of namespaces, or None."""
    if isinstance(result, list):
        return [_without_label(each) for each in result]
    if not isinstance(result, Item):
        return result and result[1:]
    item = copy.copy(result)
    item.namespace = result.namespace[1:]
    return item
