"""With a TenantStore, each tenant sees what it would see in a store of its own."""

import random
import uuid
from typing import Any, TypedDict

import pytest
from langgraph.graph import START, StateGraph
from langgraph.runtime import Runtime
from langgraph.store.base import BaseStore
from langgraph.store.memory import InMemoryStore

from muster import Agent, Client
from muster.langgraph import TenantStore, graph_capability

TENANTS = [None, "acme", "acme2", "Acme", "acme.eu", "acme:eu"]


def perform(store: BaseStore, tenant: str | None, seed: float) -> Any:
    chance = random.Random(seed)

    def path(labels: str) -> tuple[str, ...]:
        return tuple(chance.choices(labels, k=chance.randint(1, 3)))

    verb, namespace = chance.choice(["put", "put", "delete", "get", "search", "list"]), path("ab")
    if verb == "put":
        store.put(namespace, "key", {"tenant": tenant})
    elif verb == "delete":
        store.delete(namespace, "key")
    elif verb == "list":
        prefix, suffix = chance.choice([None, path("a*")]), chance.choice([None, path("b*")])
        return store.list_namespaces(prefix=prefix, suffix=suffix, max_depth=chance.choice([None, 1, 2]))
    items = store.search(namespace[1:]) if verb == "search" else [store.get(namespace, "key")]
    return [item and (item.namespace, item.value) for item in items]


def test_it_behaves_like_one_store_per_tenant() -> None:
    chance, shared = random.Random(1), InMemoryStore()
    own = {tenant: InMemoryStore() for tenant in TENANTS}
    for _ in range(500):
        tenant, seed = chance.choice(TENANTS), chance.random()
        assert perform(TenantStore(shared, tenant=tenant), tenant, seed) == perform(own[tenant], tenant, seed)


class Notes(TypedDict):
    words: list[str]


@pytest.mark.parametrize("is_wrapped", [True, False])
def test_it_uses_the_tenant_of_the_task_that_runs_the_graph(is_wrapped: bool) -> None:
    def remember(state: Notes, runtime: Runtime[None]) -> Notes:
        assert runtime.store is not None
        runtime.store.put(("notes",), state["words"][0], {})
        return {"words": [item.key for item in runtime.store.search(())]}

    name, shared = f"notes-{uuid.uuid4().hex[:8]}", InMemoryStore()
    store = TenantStore(shared) if is_wrapped else shared
    graph = StateGraph(Notes).add_node(remember).add_edge(START, "remember").compile(store=store)
    agent = Agent(name)
    graph_capability(agent, name, graph)
    with agent, Client() as client:
        calls = [("Ann.1", "a"), ("bob", "b"), ("Ann.1", "c")]
        seen = [client.result(client.submit(name, {"words": [word]}, tenant=tenant)) for tenant, word in calls]
        seen.append(client.result(client.submit(name, {"words": ["d"]})))
    assert [each["words"] for each in seen] == [["a"], ["b"], ["a", "c"], ["d"]]
    # TypeScript stores the same labels.
    other = "tenant()" if is_wrapped else "notes"
    assert shared.list_namespaces(max_depth=1) == [(other,), ("tenant(bob)",), ("tenant(~41nn~2e1)",)]
