"""Each run of a node has its own writes, which take effect once although the node restarts."""

from typing import TypedDict

from langgraph.graph import END, START, StateGraph
from langgraph.types import interrupt

from muster import Agent
from muster.langgraph import graph_capability, task_context
from muster.testing import World


class State(TypedDict):
    rounds: int


async def remind(state: State) -> State:
    await task_context().client.submit("mail", "reminder")
    interrupt(f"Continue after round {state['rounds']}?")
    return {"rounds": state["rounds"] + 1}


def test_a_loop_sends_one_equal_mail_in_each_round(muster_world: World) -> None:
    graph = StateGraph(State).add_node(remind).add_edge(START, "remind")
    graph.add_conditional_edges("remind", lambda state: END if state["rounds"] == 2 else "remind")
    agent = Agent("desk")
    graph_capability(agent, "remind", graph)
    muster_world.start(agent)
    client = muster_world.client
    task = client.submit("remind", {"rounds": 0})
    for _ in range(2):
        client.approve(task, key=muster_world.approval(task).key)
    assert muster_world.result(task) == {"rounds": 2}
    assert len(client.tasks(capability="mail")) == 2
