"""Limits `changed_prompt='reuse'`, by which code declares that a changed run is the one recorded at its position.

This never selects a record. It only holds a task whose runs contradict that declaration. src/ai/subject.ts has the same
rule.
"""

import re
from collections.abc import Iterable

_WORD = re.compile(r"(?:[^\W_]|(?<=\d)[-:.](?=\d))+")
"""A date or a time is one word."""


def has_other_subject(request: str, key: str, record: str, others: Iterable[str]) -> bool:
    """Whether a request names a word of its key that the record lacks, or has lost what distinguishes the record."""
    words, recorded = _words_of(request), _words_of(record)
    return bool((_words_of(key) - recorded) & words) or any(
        _is_nearer(words, recorded - other, other - recorded) for other in map(_words_of, others)
    )


def _is_nearer(words: set[str], own: set[str], foreign: set[str]) -> bool:
    # The two records differ only in values that vary, such as the time.
    if all(re.search(r"\d", word) and word not in words for word in own | foreign):
        return False
    if not own:
        return foreign <= words
    return len(own & words) / len(own) <= len(foreign & words) / max(1, len(foreign))


def _words_of(text: str) -> set[str]:
    return set(_WORD.findall(text.lower()))
