"""LangGraph graphs as durable capabilities. See docs/integrations/python-langgraph.md."""

try:
    from ._capability import graph_capability
    from ._embeddings import MeteredEmbeddings
    from ._host import ask, ask_sync, sync_task_context, task_context
    from ._saver import MusterSaver
except ImportError as error:
    if not (error.name or "").startswith(("langgraph", "langchain_core")):
        raise
    raise ImportError(
        "muster.langgraph needs LangGraph 1.3.6 or newer. Next: install Muster with its extra, as muster[langgraph]. "
        "If a newer LangGraph is installed, upgrade Muster."
    ) from error

__all__ = [
    "MeteredEmbeddings",
    "MusterSaver",
    "ask",
    "ask_sync",
    "graph_capability",
    "sync_task_context",
    "task_context",
]
