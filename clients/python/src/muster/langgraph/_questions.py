"""Asks people the questions at which a graph has stopped. Each question is an approval in the history of the task.

LangGraph gives the answer to a node's first question to whichever question of that node is next. Invariant: answers are
delivered only to the questions in the note 'questions', which is cleared before a node's next question is stored.
"""

import asyncio
import contextvars
from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Any

from langgraph.types import Interrupt

from .._attempt import Stopping
from .._context import Context
from .._failure import failure_of, is_outage
from .._json import present
from .._step_errors import causes_of
from ..errors import NonRetryable, WaitTimeout
from ._answers import (
    Misfit,
    answer_of,
    data_schema_of,
    declines,
    digest_of,
    is_about_tools,
    is_consent,
    is_refusal,
    key_of,
    text_of,
)
from ._delivery import FailedNode, Seen
from ._task_saver import TaskSaver

_QUESTIONS = "questions"
_FAILED = "failed"
"""A note: the nodes that have failed the latest attempt after reading answers."""
_MAX_CHANGES = 3

Deaths = Callable[[], Awaitable[int]]
"""Reads how often the task was dead-lettered."""


def _position_of(question: Interrupt) -> str:
    return f"#graph question:{question.id}/"


class Questions:
    def __init__(self, context: Context, saver: TaskSaver, timeout: float | None) -> None:
        self.is_waiting = False
        self.seen: dict[str, Seen] = {}
        """By id: the questions of the latest answers."""
        self._steps = context._steps
        self._log = context.log
        self._saver = saver
        self._timeout = timeout
        self._given: dict[str, Any] = {}
        self._validated: list[Interrupt] = []
        """The questions whose latest answers LangGraph checks against a schema."""
        self._expired: set[str] = set()
        saver.before_next_question = self._forget

    async def ask(self, questions: Sequence[Interrupt], changed: Collection[str]) -> None:
        """`changed`: the ids of those that differ from the questions that were answered."""
        # An entrypoint repeats the question of a task that it awaits.
        await asyncio.wrap_future(self._saver.note(_QUESTIONS, list({each.id: each for each in questions}.values())))
        for question in (each for each in questions if each.id in changed):
            changes = self._saver.notes.get(f"changes {question.id}", 0) + 1
            await asyncio.wrap_future(self._saver.note(f"changes {question.id}", changes))
            advice = "compute what varies, such as a time or a model's answer, in an earlier node or in once()"
            if changes >= _MAX_CHANGES:
                what = f"The question '{key_of(question)}' has changed after each of {changes} answers"
                raise NonRetryable(f"{what}. Next: {advice}, and replay the task.", code="GRAPH_CHANGED")
            self._log.warning(
                "A question has changed, and is asked again: '%s'. If it recurs, %s.", key_of(question), advice
            )

    def show(self, questions: Sequence[Interrupt]) -> bool:
        """Opens the requests before the graph has stopped. answers() reads them. Returns whether any is new."""
        count = len(self._steps.begun)
        for question in questions:
            names = (step.command["name"] for step in self._steps.open_steps)
            # NodeInterrupt cannot receive an answer.
            if question.id != Interrupt(None).id and not any(name.startswith(_position_of(question)) for name in names):
                # The request stays open, and belongs to no node.
                contextvars.Context().run(self._begin, question).cancel()
        return len(self._steps.begun) > count

    async def on_failure(self, error: Exception, nodes: Sequence[FailedNode], deaths: Deaths) -> None:
        """An answer may have caused the error, unless that is an outage."""
        if is_outage(error) or failure_of(error).get("retry_after_seconds") is not None:
            return
        failed = [
            [
                node.task,
                node.namespace,
                node.checkpoint,
                node.first,
                {id: self._round_of(id) + 1 for id in node.questions},
            ]
            for node in nodes
            if any(node.error is cause for cause in causes_of(error))
        ]
        if failed:
            await asyncio.wrap_future(self._saver.note(_FAILED, [await deaths(), failed]))

    async def reopen(self, deaths: Deaths) -> None:
        """A retry keeps the answers of a failed node, and the replay of a dead letter asks for them again."""
        if not self._saver.notes.get(_FAILED):
            return
        before, failed = self._saver.notes[_FAILED]
        for task, namespace, checkpoint, first, rounds in failed if await deaths() > before else ():
            for id, round in rounds.items():
                await asyncio.wrap_future(self._saver.note(f"round {id}", round))
            others = [each for each in self._saver.notes.get(_QUESTIONS, []) if each.id not in rounds]
            await asyncio.wrap_future(self._saver.note(_QUESTIONS, [*others, first]))
            await asyncio.wrap_future(self._saver.forget_answers(namespace, checkpoint, task))
        await asyncio.wrap_future(self._saver.note(_FAILED, None))

    async def _forget(self) -> None:
        # A RetryPolicy would pass the answers to a subgraph again.
        self._given.clear()
        await asyncio.wrap_future(self._saver.note(_QUESTIONS, []))

    async def answers(self) -> dict[str, Any]:
        """By the ids of their questions. Waits for at least one, unless the graph has no open question."""
        questions: list[Interrupt] = self._saver.notes.get(_QUESTIONS, [])
        self._given, self.seen, self._validated = {}, {}, []
        # Any answer runs all interrupted nodes, and a refused one might no longer ask.
        for question in (each for each in questions if f"refused {each.id}" in self._saver.notes):
            for other in questions:
                # The request stays open.
                self._begin(other).cancel()
            await self._decisions([question])
        while questions and not self._given:
            decided = await self._decisions(questions)
            for question, decision in sorted(decided, key=lambda each: each[1]["outcome"] == "approved"):
                await self._accept(question, decision)
        return self._given

    async def _decisions(self, questions: list[Interrupt]) -> list[tuple[Interrupt, Any]]:
        waits = {asyncio.ensure_future(self._begin(question)): question for question in questions}
        self.is_waiting = True
        try:
            _, pending = await asyncio.wait(waits, return_when=asyncio.FIRST_COMPLETED)
            self.is_waiting = False
            # Each delivery runs all interrupted nodes again, and one whose answer is no must not run unguarded.
            while pending:
                await self._steps.poll()
                if not (answered := {each for each in pending if self._is_decided(waits[each])}):
                    break
                await asyncio.wait(answered)
                pending -= answered
            decided = [(each, self._steps.output_of(wait.result())) for wait, each in waits.items() if wait.done()]
        finally:
            for wait in waits:
                wait.cancel()
        # At defaults 0.2, a recorded refusal is the answer False.
        if not self._steps.attempt.began_at_0_2:
            await self._require_no_refusal(decided)
        return decided

    async def _require_no_refusal(self, decided: list[tuple[Interrupt, Any]]) -> None:
        """Code that expects no refusal could ignore or misread it. A replay asks again."""
        refused = [(each, it) for each, it in decided if is_refusal(each, it)]
        for question, _ in refused:
            await asyncio.wrap_future(self._saver.note(f"refused {question.id}", True))
            await self._next_round(question)
        if refused:
            question, decision = refused[0]
            reason = decision.get("comment") or ("the answer was false" if "data" in decision else decision["outcome"])
            raise NonRetryable(
                f"The question '{key_of(question)}' was not approved ({reason}), so its node was not resumed. Next: "
                "replay the task to ask again. To continue the graph with the answer no, write interrupt(question, "
                "response_schema=bool), and approve it with the data false.",
                code="QUESTION_REFUSED",
            )

    def _is_decided(self, question: Interrupt) -> bool:
        name = self._name_of(question)
        return self._steps.expects(name) or self._steps.begun[name].completion.done()

    def _name_of(self, question: Interrupt) -> str:
        return f"{_position_of(question)}{digest_of(question)}/{self._round_of(question.id)}"

    def _begin(self, question: Interrupt) -> Any:
        position = _position_of(question)
        name = self._name_of(question)
        text = text_of(question)
        requests = [step.command for step in self._steps.open_steps if step.command["name"].startswith(position)]
        if any(request["question"] != text for request in requests):
            # The next attempt withdraws the request with the earlier text.
            self._steps.attempt.abort(Stopping("A question of the graph has changed."))
            self._steps.attempt.check()
        terms = present(question=text, schema=data_schema_of(question), expires_seconds=self._timeout)
        return self._steps.begin({"kind": "approval", "name": name, "key": key_of(question), **terms})

    async def _accept(self, question: Interrupt, decision: Any) -> None:
        if decision["outcome"] == "expired":
            self._expired.add(question.id)
        try:
            answer = answer_of(question, decision)
        except Misfit as problem:
            await self._ask_again(question, problem)
            return
        # LangGraph's error for an invalid answer does not name the question, so it validates one at a time.
        # A no is never held back: its node runs too, and Delivery must guard it.
        if question.response_schema is not None:
            if self._validated and not declines(question, answer):
                return
            self._validated.append(question)
        self._given[question.id] = answer
        terms = is_consent(question, answer), is_about_tools(question)
        self.seen[question.id] = Seen(question.id, text_of(question), *terms)

    async def reject(self, problem: Exception) -> None:
        """LangGraph has refused an answer."""
        if not self._validated:
            raise problem
        for question in self._validated:
            await self._ask_again(question, problem)

    async def _ask_again(self, question: Interrupt, problem: Exception) -> None:
        key = key_of(question)
        await self._next_round(question)
        if question.id in self._expired:
            raise WaitTimeout(f"Nobody has answered '{key}' in time. Next: replay the task.", retryable=False)
        self._log.warning("An answer does not fit the question '%s', which is asked again: %s", key, problem)

    async def _next_round(self, question: Interrupt) -> None:
        await asyncio.wrap_future(self._saver.note(f"round {question.id}", self._round_of(question.id) + 1))

    def _round_of(self, id: str) -> int:
        return int(self._saver.notes.get(f"round {id}", 1))
