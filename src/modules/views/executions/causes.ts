// Reduces an error to one line, and recognises an error that only passes on another. Pure functions.
import { redactText } from '../../../base/telemetry/redact.js';

export interface Cause {
  readonly code: string;
  /** The first line of the innermost cause. */
  readonly message: string;
}

interface Thrown {
  readonly code?: unknown;
  readonly message?: unknown;
  readonly cause?: unknown;
}

const MAX_DEPTH = 10;
const MAX_LENGTH = 300;
/** Redaction needs the whole of a secret that begins within MAX_LENGTH. */
const MAX_REDACTED = 5000;

export function causeOf(error: Thrown): Cause {
  let inner = error;
  // Other programs may send anything as a cause.
  for (let depth = 0; depth < MAX_DEPTH; depth++) {
    const next = inner.cause as Thrown | null | undefined;
    if (typeof next?.message !== 'string' || next.message.trim() === '') break;
    inner = next;
  }
  const line = redactText(String(inner.message).trim().slice(0, MAX_REDACTED)).split('\n', 1)[0]!;
  return {
    code: String(inner.code ?? error.code),
    message: line.length <= MAX_LENGTH ? line : `${line.slice(0, MAX_LENGTH - 1)}…`,
  };
}

/** Code that catches an error and throws another usually keeps it as the cause, or quotes its message. */
export const passesOn = (outer: Cause, inner: Cause): boolean =>
  outer.message === inner.message || (inner.message !== '' && outer.message.includes(inner.message));
