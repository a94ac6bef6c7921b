"""Refuses an option that would otherwise have no effect, and names the one that the caller may have meant."""

import difflib
from collections.abc import Callable, Collection, Iterable

from ._hints import signature_of


def unknown_option(given: Iterable[str], known: Collection[str]) -> str | None:
    """Describes the first name in `given` that is not `known`."""
    if (name := next((each for each in given if each not in known), None)) is None:
        return None
    if nearest := difflib.get_close_matches(name, known, n=1):
        return f"Unknown option '{name}'. Did you mean '{nearest[0]}'?"
    return f"Unknown option '{name}'. The options are: {', '.join(known) or 'none'}."


def refuse_unknown(given: Iterable[str], known: Collection[str]) -> None:
    """Raises TypeError, as Python does for an unknown keyword argument."""
    if problem := unknown_option(given, known):
        raise TypeError(problem) from None


def refuse_unknown_keywords(function: Callable[..., object], given: Iterable[str]) -> None:
    """Gives the TypeError of a call the same message as that of any other unknown option."""
    parameters = signature_of(function).parameters.values()
    if not any(each.kind is each.VAR_KEYWORD for each in parameters):
        named = (each for each in parameters if each.kind in (each.KEYWORD_ONLY, each.POSITIONAL_OR_KEYWORD))
        refuse_unknown(given, [each.name for each in named if each.name != "self"])
