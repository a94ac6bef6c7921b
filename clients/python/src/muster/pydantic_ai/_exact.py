"""Finds the record of a run without guessing. src/ai/exact-matcher.ts has the same rule.

Invariant: a conversation is a step. Its identity is its key, or else its exact first request and its `deps`. A
conversation without a record is held while a recorded one has not been reached, since it could be an edit of it.
"""

import json
from collections.abc import Mapping
from typing import Any

from ._history import prompt_changed
from ._records import Past, Records, identity_step
from ._subject import has_other_subject

Identity = Mapping[str, Any]

_CONTEXT = 6
"""How many words are shown on each side of the first difference."""


def find(records: Records, series: str, identity: Identity, key: str, *, reuses: bool) -> Past | None:
    """None: the run is new, and starts only once the code has reached the recorded ones."""
    past = _recorded(records, series, identity, key, reuses)
    # Other code may have taken the place of a run that has no answer yet.
    if past is None or not (past.is_answered or past.has_acted):
        for other in sorted(records.unclaimed, key=lambda each: each.series != series):
            if not _may_skip(records, other, identity):
                doubt = prompt_changed(f"model {other.name}", _mismatch(other, series, identity))
                records.history.assume(doubt, [identity_step(other.name)])
    elif past.follows_undone and not reuses and (changed := difference(past.identity, identity)):
        records.stop(prompt_changed(f"model {past.name}", f"after compensation, {changed}"))
    return past


def _recorded(records: Records, series: str, identity: Identity, key: str, reuses: bool) -> Past | None:
    def equal(among: list[Past], *fields: str) -> list[Past]:
        return [
            past for past in among if all(past.identity.get(name, identity[name]) == identity[name] for name in fields)
        ]

    unclaimed = [past for past in records.unclaimed if past.series == series]
    keyed = [past for past in unclaimed if _have_keys(past.identity, identity)]
    # Either side may lack the key: the run has gained it, or a rollback has removed it.
    others = [past for past in unclaimed if past not in keyed]
    found = equal(keyed, "keyed", "uses") or equal(others, "all", "deps")
    if not found and reuses:
        for past in equal([each for each in records.reused if each.series == series], "all", "deps"):
            reordered = "the order of the runs has changed, so 'reuse' gave this record to another one"
            records.stop(prompt_changed(f"model {past.name}", reordered))
        found = equal(others if "keyed" in identity else equal(others, "deps"), "ordinal")
        for past in found:
            _verify_reuse(records, past, identity, key)
        records.reused.extend(found)
    return min(found, key=lambda past: abs(past.identity["repeats"] - identity["repeats"]), default=None)


def _verify_reuse(records: Records, past: Past, identity: Identity, key: str) -> None:
    step = f"model {past.name}"
    others = [each.identity for each in records.own if each is not past and each.series == past.series]
    deps = identity["deps"]
    has_foreign_deps = past.identity.get("deps", deps) != deps and any(each.get("deps") == deps for each in others)
    texts = [_text_of(each) for each in others if "shown" in each]
    # Release 0.2 recorded no text.
    is_comparable = "shown" in past.identity and not past.follows_undone
    if has_foreign_deps or (
        is_comparable and has_other_subject(_text_of(identity), key, _text_of(past.identity), texts)
    ):
        other = "'reuse' does not apply, because the new run seems to have another subject"
        records.stop(prompt_changed(step, f"{difference(past.identity, identity)}. {other}"))
    # The run that owns the record may still follow.
    records.history.assume(prompt_changed(step), [records.last or past.last])


def _text_of(identity: Identity) -> str:
    return " ".join(identity["shown"].values())


def _may_skip(records: Records, past: Past, identity: Identity) -> bool:
    """The retry of a handler may omit finished work, if the new conversation cannot repeat its tools."""
    if not past.is_answered and not past.has_acted:
        return True
    is_passed = any(each.claimed_by for each in records.own[records.own.index(past) :])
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
