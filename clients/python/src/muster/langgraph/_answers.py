"""Converts the questions of interrupt() to approvals, and decisions to the values that interrupt() returns."""

import hashlib
import json
import re
from collections.abc import Mapping
from typing import Any

from langgraph.types import Interrupt

from .._json import plain

_MAX_TEXT = 80
_NOTE_TYPES = {"boolean": bool, "string": str}


class Misfit(Exception):
    """The decision is no answer to its question."""


def text_of(question: Interrupt) -> str:
    if isinstance(question.value, str):
        return question.value
    try:
        return json.dumps(plain(question.value), ensure_ascii=False, separators=(",", ":"))
    except TypeError, ValueError:
        return repr(question.value)


def digest_of(question: Interrupt) -> str:
    """Depends on the position and the text of the question."""
    return hashlib.sha256(f"{question.id}{text_of(question)}".encode(errors="replace")).hexdigest()[:24]


def key_of(question: Interrupt) -> str:
    """The start of the question's text and of its digest, since a graph may ask the same question again."""
    units = re.sub(r"[\s\x00-\x1f\x7f-\x9f]+", " ", text_of(question)).strip().encode("utf-16-le", "replace")
    short = units if len(units) <= 2 * _MAX_TEXT else units[: 2 * _MAX_TEXT - 2] + "…".encode("utf-16-le")
    return f"{short.decode('utf-16-le', 'ignore')} ({digest_of(question)[:8]})".strip()


def data_schema_of(question: Interrupt) -> Mapping[str, Any] | None:
    """The schema that the API enforces. It requires data, so there is none if an approval without data can answer."""
    schema = question.response_schema
    if not isinstance(schema, dict) or _note_type_of(question) or _is_tool_approval(question.value):
        return None
    return schema


def answer_of(question: Interrupt, decision: Mapping[str, Any]) -> Any:
    """Raises Misfit."""
    is_approved, comment, value = decision["outcome"] == "approved", decision.get("comment"), question.value
    has_data = is_approved and "data" in decision
    reason = comment or ("Nobody decided in time." if decision["outcome"] == "expired" else None)
    verdict = {"type": "approve"} if is_approved else {"type": "reject", **({"message": reason} if reason else {})}
    if _is_tool_approval(value):
        return _without_ignored_edit(decision["data"]) if has_data else verdict
    if _is_tool_batch(value):
        reviews = value["review_configs"]
        return _checked(decision["data"] if has_data else {"decisions": [verdict for _ in reviews]}, reviews)
    if not is_approved:
        if isinstance(question.response_schema, dict) and not _allows_false(question.response_schema):
            raise Misfit("its response_schema does not allow False")
        return False
    kind = _note_type_of(question)
    note = {"true": True, "false": False}.get(str(comment).strip(), True) if kind is bool else comment
    answer = decision["data"] if has_data else True if note is None else note
    if kind is not None and not isinstance(answer, kind):
        raise Misfit(f"it needs a {kind.__name__}")
    return answer


def is_refusal(question: Interrupt, decision: Mapping[str, Any]) -> bool:
    """Whether a decision must not resume the node. Only a question with a schema expects the answer False."""
    if decision["outcome"] != "approved":
        return not _expects_refusal(question)
    return decision.get("data") is False and question.response_schema is None


def _expects_refusal(question: Interrupt) -> bool:
    """Whether a refusal may resume the node. It could skip its question, and only a tool call can then be stopped."""
    if _is_tool_batch(question.value):
        return all("reject" in review["allowed_decisions"] for review in question.value["review_configs"])
    return _is_tool_approval(question.value)


def is_about_tools(question: Interrupt) -> bool:
    return _is_tool_approval(question.value) or _is_tool_batch(question.value)


def is_consent(question: Interrupt, answer: Any) -> bool:
    """Whether the answer says nothing but yes."""
    if not is_about_tools(question) or not isinstance(answer, dict):
        return answer is True
    verdicts = answer["decisions"] if _is_tool_batch(question.value) else [answer]
    return all(verdict.get("type") == "approve" for verdict in verdicts)


def declines(question: Interrupt, answer: Any) -> bool:
    """Whether an answer forbids what was proposed. The data or note of an approval can."""
    return not is_consent(question, answer) if is_about_tools(question) else answer is False


def _is_tool_batch(value: object) -> bool:
    return isinstance(value, dict) and value.keys() == {"action_requests", "review_configs"}


def _note_type_of(question: Interrupt) -> type | None:
    schema = question.response_schema
    is_plain = isinstance(schema, dict) and schema.keys() <= {"type", "title", "description"}
    return _NOTE_TYPES.get(str(schema.get("type"))) if isinstance(schema, dict) and is_plain else None


def _allows_false(schema: Mapping[str, Any]) -> bool:
    if options := schema.get("anyOf") or schema.get("oneOf"):
        return any(_allows_false(option) for option in options)
    if "const" in schema or "enum" in schema:
        return any(value is False for value in schema.get("enum") or [schema["const"]])
    return "$ref" not in schema and "boolean" in schema.get("type", "boolean")


def _is_tool_approval(value: object) -> bool:
    """HumanInTheLoopMiddleware asks this about one tool call, and LangGraph validates the answer."""
    return isinstance(value, dict) and value.get("type") == "tool_approval" and "tool_call_id" in value


def _without_ignored_edit(verdict: Any) -> Any:
    """The middleware would run the original call."""
    is_approval = isinstance(verdict, dict) and verdict.get("type") == "approve"
    if is_approval and (verdict.get("args") or verdict.get("edited_action")):
        raise Misfit("only the type 'edit' changes a call")
    return verdict


def _checked(answer: Any, reviews: list[Mapping[str, Any]]) -> Any:
    """HumanInTheLoopMiddleware would fail on other answers, and so would every retry."""
    decisions = answer.get("decisions") if isinstance(answer, dict) else None
    if not isinstance(decisions, list) or len(decisions) != len(reviews):
        raise Misfit(f"it needs a list of {len(reviews)} in `decisions`")
    for decision, review in zip(decisions, reviews, strict=True):
        if not isinstance(decision, dict) or decision.get("type") not in review["allowed_decisions"]:
            raise Misfit(f"'{review['action_name']}' allows only {', '.join(review['allowed_decisions'])}")
        edited = _without_ignored_edit(decision).get("edited_action")
        is_action = isinstance(edited, dict) and "name" in edited and isinstance(edited.get("args"), dict)
        if decision["type"] == "edit" and not is_action:
            raise Misfit("an edit needs `edited_action`, with `name` and `args`")
        if decision["type"] == "respond" and not isinstance(decision.get("message"), str):
            raise Misfit("a response needs `message`")
    return answer
