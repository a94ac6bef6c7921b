"""Adds the end of a failed command's output to its error, as the SDK does in command-output.ts."""

import re
import subprocess

_MAX_MESSAGE = 2000
_MAX_READ = 65_536
_COLOUR = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
# The API redacts the message, but would not recognize the end of a key.
_PRIVATE_KEY = re.compile(r"-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$)", re.DOTALL)


def with_output(message: str, chain: list[BaseException]) -> str:
    """`chain`: an exception and its causes."""
    kinds = subprocess.CalledProcessError | subprocess.TimeoutExpired
    if (failed := next((each for each in chain if isinstance(each, kinds)), None)) is None:
        return message
    streams = {"stdout": _text_of(failed.stdout), "stderr": _text_of(failed.stderr)}
    if not (printed := {name: text for name, text in streams.items() if text}):
        return message
    head = message[: _MAX_MESSAGE // 4]
    share = (_MAX_MESSAGE - len(head)) // len(printed) - len("\nstdout:\n")
    return head + "".join(f"\n{name}:\n{_last_lines(text, share)}" for name, text in printed.items())


def _text_of(stream: object) -> str:
    text = stream.decode(errors="replace") if isinstance(stream, bytes) else stream
    return text.rstrip() if isinstance(text, str) else ""


def _last_lines(text: str, length: int) -> str:
    """Keeps the start of each line, since a secret is recognized by what precedes it."""
    start = text.rfind("\n", 0, max(0, len(text) - _MAX_READ)) + 1
    *lines, last = _PRIVATE_KEY.sub("[redacted]", _COLOUR.sub("", text[start:])).splitlines() or [""]
    kept = last[:length]
    while lines and len(kept) + len(lines[-1]) < length:
        kept = f"{lines.pop()}\n{kept}"
    return kept
