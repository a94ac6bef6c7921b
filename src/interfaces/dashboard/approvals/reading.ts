// Tracks whether the user has seen the questions on the screen. Pure functions.
//
// Invariant: questions can be decided only if they are the first that the user's own navigation has shown, or if the
// user has acknowledged them since they last changed. A change of any one counts for all, since it moves their buttons.
import type { Request } from './answer.js';

/** What the user has seen of the questions in one place. */
export interface Reading {
  /** What the user has opened, such as a task or a step. */
  readonly place: string;
  /** The questions that are shown there. '' until there are any. */
  readonly shown: string;
  /** answered: the user has decided one of them, and the screen does not show that yet. */
  readonly state: 'read' | 'changed' | 'answered';
}

/** Everything that a decision rests on. */
function contentOf(request: Request): unknown[] {
  if (request.kind === 'action') return [request];
  const { task, key, question, risk, schema, rejected } = request;
  return [task, key, question, risk, schema, rejected];
}

/** The reading once the screen shows these requests. */
export function readingOf(before: Reading | undefined, place: string, requests: readonly Request[]): Reading {
  const shown = JSON.stringify(requests.map(contentOf));
  if (before?.place !== place || before.shown === '')
    return { place, shown: requests.length === 0 ? '' : shown, state: 'read' };
  return shown === before.shown ? before : { place, shown, state: 'changed' };
}

/** Whether a decision that was made after `seen` can be sent again. The same question may have been asked anew. */
export const mayRepeat = (seen: Reading | undefined, now: Reading | undefined): boolean =>
  now !== undefined && (now === seen || (now.place === seen?.place && now.shown === '[]'));
