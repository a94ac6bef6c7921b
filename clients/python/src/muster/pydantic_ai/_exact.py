"""Finds the record of a run without guessing. src/integrations/ai/exact-matcher.ts has the same rule.

Invariant: a conversation is a step. Its identity is its key, or else its exact first request and its `deps`. A
conversation without a record is held while a recorded one has not been reached, since it could be an edit of it. An
identity is unique, since only their order would tell two such conversations apart. A handler may skip a run that it has
finished, and send the same request for another subject. So a finished run with tools needs a key or `deps`.
"""

import json
from collections.abc import Mapping
from typing import Any

from ._deps import deps_digest
from ._records import Mark, Past, Records, Start, identity_step, twin_step

Identity = Mapping[str, Any]

_AMBIGUOUS = (
    "another run may have the same key or request, so neither identifies this record. Name the subject of each run "
    "with tools, as in MusterDurability(key=lambda run: run.deps.customer)"
)
_CONTEXT = 6
"""How many words are shown on each side of the first difference."""


def find(records: Records, start: Start, identity: Identity) -> Past | None:
    """None: the run is new, and starts only once the code has reached the recorded ones."""
    series = start.series
    unclaimed = [past for past in records.unclaimed if past.series == series]
    if (named := records.named(start.key)) in unclaimed:
        return named
    found = _recorded(unclaimed, identity)
    past = found[0] if found else None
    if past is not None and records.is_ambiguous(past):
        records.stop(records.changed(past, _AMBIGUOUS))
    # Other code may have taken the place of a run that has no answer yet.
    if past is None or not (past.is_answered or past.has_acted):
        current = (each for each in records.unclaimed if not _is_left_behind(records, each, start))
        others = sorted(current, key=lambda each: each.series != series)
        if unreached := [other for other in others if not _may_skip(records, other, identity)]:
            first = unreached[0]
            doubt = records.changed(
                first, _AMBIGUOUS if records.is_ambiguous(first) else _mismatch(first, series, identity)
            )
            records.history.assume(doubt, [identity_step(other.name) for other in unreached])
    elif past.follows_undone and (changed := difference(past.identity, identity)):
        records.stop(records.changed(past, f"after compensation, {changed}"))
    elif records.steps.attempt.began_at_0_2:
        _require_twins(records, past, found[1:])
    return past


async def require_key(records: Records, start: Start, past: Past, mark: Mark) -> None:
    """The mark remains when the code gains keys, since these do not say whose record it is."""
    steps = records.steps
    may_be_skipped = steps.versions is None and past.has_acted and not past.expects_more
    names_subject = bool(start.key) or start.deps != deps_digest(None)
    if may_be_skipped and not names_subject and not steps.attempt.began_at_0_2:
        await mark(twin_step(past.name))
        records.stop(records.changed(past, _AMBIGUOUS))


def _require_twins(records: Records, past: Past, twins: list[Past]) -> None:
    """Defaults 0.2 recorded equal runs with tools. In the retry of a handler, their order counts if none is skipped."""
    may_skip = records.steps.versions is None and records.history.is_retry
    if may_skip and (acted := [identity_step(twin.name) for twin in twins if twin.has_acted or past.has_acted]):
        records.history.assume(records.changed(past, _AMBIGUOUS), acted)


def _is_left_behind(records: Records, past: Past, start: Start) -> bool:
    """At defaults 0.2, changed code could continue past a conversation, which no replay then reaches."""
    return any(records.history.precedes(past.last, step) for step in start.reached & records.history.steps.keys())


def _recorded(unclaimed: list[Past], identity: Identity) -> list[Past]:
    """The records with this identity, the closest in order first."""

    def equal(among: list[Past], *fields: str) -> list[Past]:
        return [
            past for past in among if all(past.identity.get(name, identity[name]) == identity[name] for name in fields)
        ]

    keyed = [past for past in unclaimed if _have_keys(past.identity, identity)]
    # Either side may lack the key: the run has gained it, or a rollback has removed it.
    others = [past for past in unclaimed if past not in keyed]
    found = equal(keyed, "keyed", "uses") or equal(others, "all", "deps")
    return sorted(found, key=lambda past: abs(past.identity["repeats"] - identity["repeats"]))


def _may_skip(records: Records, past: Past, identity: Identity) -> bool:
    """The retry of a handler may omit finished work, if the new conversation cannot repeat its tools."""
    if not past.is_answered and not past.has_acted:
        return True
    if records.is_ambiguous(past):
        return False
    is_passed = any(each.is_claimed for each in records.own[records.own.index(past) :])
    if records.steps.versions is not None or not (is_passed or records.is_handler_retry):
        return False
    if _have_keys(past.identity, identity):
        return not past.expects_more
    approvals = (step for step in records.history.steps if step.startswith("#approval "))
    return not past.has_acted and (
        is_passed or not any(records.history.precedes(past.last, step) for step in approvals)
    )


def _have_keys(one: Identity, other: Identity) -> bool:
    """Nothing but their keys can make two such conversations the same."""
    return "keyed" in one and "keyed" in other


def _mismatch(past: Past, series: str, identity: Identity) -> str:
    if past.series != series:
        return "the names of their MusterDurability differ"
    if _have_keys(past.identity, identity):
        return "their keys or the names of their agents differ"
    return difference(past.identity, identity) or "their order differs"


def difference(recorded: Identity, identity: Identity) -> str | None:
    """How the prompt or `deps` differ, for a held task and for a check."""
    if "shown" not in recorded:
        return None if recorded["all"] == identity["all"] else "the instructions, messages or settings differ"
    for part in ("messages", "instructions", "deps"):
        if recorded[part] == identity[part]:
            continue
        before, after = (each["shown"].get(part, "").split(" ") for each in (recorded, identity))
        if before == after:
            return f"the {part} differ"
        at = next(i for i in range(len(before) + 1) if before[i : i + 1] != after[i : i + 1])
        return f"the {part} were {_excerpt(before, at)} and are now {_excerpt(after, at)}"
    return None if recorded["all"] == identity["all"] else "the model, the tools or the settings differ"


def _excerpt(words: list[str], at: int) -> str:
    return json.dumps(" ".join(words[max(0, at - _CONTEXT) : at + _CONTEXT])[:150], ensure_ascii=False)
