"""LangGraph graphs as durable capabilities. See docs/integrations/python-langgraph.md."""

try:
    from ._capability import graph_capability
    from ._embeddings import MeteredEmbeddings
    from ._host import ask, ask_sync, sync_task_context, task_context
    from ._node_cache import TenantCache
    from ._saver import MusterSaver
    from ._tenant_store import TenantStore
except ImportError as error:
    if not (error.name or "").startswith(("langgraph", "langchain_core")):
        raise
    raise ImportError(
        "muster.langgraph needs LangGraph 1.3.7 or newer. Next: install Muster with its extra, as muster[langgraph]. "
        "If a newer LangGraph is installed, upgrade Muster."
    ) from error

__all__ = [
    "MeteredEmbeddings",
    "MusterSaver",
    "TenantCache",
    "TenantStore",
    "ask",
    "ask_sync",
    "graph_capability",
    "sync_task_context",
    "task_context",
]
