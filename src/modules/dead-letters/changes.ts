// Lists the values that an edit has changed, and the edits of a refused message, for the history of the task.
import { isDeepStrictEqual } from 'node:util';
import { clip } from '../../base/clip.js';
import { redactPayload } from '../../base/telemetry/redact.js';
import type { EditedBody, Refusal } from '../../core/queue/dead-letters/store.js';
import { type PastRefusal, storableText, type ValueChange } from '../../core/queue/task/acts.js';

const MAX_CHANGES = 20;
const MAX_EDITS = 20;
const MAX_LENGTH = 200;

/** A value, and its redacted copy. Secrets are found before the comparison, while their fields still have names. */
interface Side {
  readonly value: unknown;
  readonly shown: unknown;
}

/** The first 20 changes. A changed secret is listed, without its values. */
export function changesBetween(before: unknown, after: unknown): ValueChange[] {
  const sideOf = (value: unknown): Side => ({ value, shown: redactPayload(value) });
  return compare([], sideOf(before), sideOf(after)).take(MAX_CHANGES).toArray();
}

export function pastRefusal({ diedAt, error }: Pick<Refusal, 'diedAt' | 'error'>, edited?: EditedBody): PastRefusal {
  const edits = (edited?.edits ?? []).slice(-MAX_EDITS).map(({ at, by, forced, after }) => ({
    at: Date.parse(at),
    by,
    reason: forced && storableText(forced),
    changes: edited?.changes?.[after],
  }));
  return { at: diedAt, error: { code: error.code, message: storableText(error.message) }, edits };
}

function* compare(path: readonly string[], before: Side, after: Side): Generator<ValueChange> {
  if (isDeepStrictEqual(before.value, after.value)) return;
  if (hasFields(before.shown) && hasFields(after.shown) && Array.isArray(before.shown) === Array.isArray(after.shown)) {
    for (const name of new Set([...Object.keys(before.shown), ...Object.keys(after.shown)]))
      yield* compare([...path, name], fieldOf(before, name), fieldOf(after, name));
  } else yield { path: clip(path.join('.'), MAX_LENGTH), before: textOf(before), after: textOf(after) };
}

const hasFields = (value: unknown): value is object => typeof value === 'object' && value !== null;

function fieldOf({ value, shown }: Side, name: string): Side {
  const of = (whole: unknown): unknown => Object.getOwnPropertyDescriptor(whole, name)?.value;
  return { value: of(value), shown: of(shown) };
}

const textOf = ({ shown }: Side): string | undefined =>
  shown === undefined ? undefined : clip(JSON.stringify(shown), MAX_LENGTH);
