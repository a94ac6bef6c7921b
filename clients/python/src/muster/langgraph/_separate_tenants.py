"""Keeps the tenants of a graph capability apart in what LangGraph shares between all runs of a graph."""

from typing import Any

from langgraph.pregel import Pregel

from ._node_cache import TenantCache
from ._tenant_store import GraphStore, TenantStore


def separate_tenants(graph: Pregel[Any, Any, Any, Any]) -> None:
    """Replaces the cache and the store of the graph and of its subgraphs."""
    for each in (graph, *(subgraph for _, subgraph in graph.get_subgraphs(recurse=True))):
        if not isinstance(each, Pregel):
            continue
        if each.cache is not None and not isinstance(each.cache, TenantCache):
            each.cache = TenantCache(each.cache)
        if each.store is not None and not isinstance(each.store, TenantStore):
            each.store = GraphStore(each.store)
