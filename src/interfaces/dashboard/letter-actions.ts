// Replays dead letters, and keeps the corrections that are not saved yet, so that no replay ignores one silently.

import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import type { replayDeadLetters } from '../operations/dead-letter-changes.js';
import { call } from './api.js';
import { confirmed } from './components.js';
import type { Draft } from './form/model.js';
import { count } from './format.js';
import { type Result, report } from './result.js';
import type { ResponseOf } from './types.js';

export interface Correction extends Pick<DeadLetter, 'id' | 'task' | 'fingerprint'> {
  readonly draft: Draft;
  /** The number of saved edits when this one began. */
  readonly editsRead: number;
}

/** By dead letter. They outlast a visit to another dead letter or screen. */
export const unsaved = new Map<string, Correction>();

/** By cause: where its form sends a replay, if that is not the original place. */
export const targets = new Map<string, { readonly capability: string } | { readonly current_release: true }>();

addEventListener('beforeunload', (event) => unsaved.size > 0 && event.preventDefault());

/** Asks whether to replay without the unsaved corrections of a dead letter, task or cause, and then drops them. */
export async function mayReplay(selected: string): Promise<boolean> {
  const ids = [...unsaved.values()].flatMap(({ id, task, fingerprint }) =>
    [id, task, fingerprint].includes(selected) ? id : [],
  );
  if (ids.length === 0) return true;
  const text = `${count(ids.length, 'correction is', 'corrections are')} not saved: ${ids.join(', ')}. A replay uses the saved input.`;
  if (!(await confirmed(text, 'Replay without saving'))) return false;
  for (const id of ids) unsaved.delete(id);
  return true;
}

/** Rejects with the reason if nothing was replayed. */
export async function replayOne(body: object, result: Result): Promise<void> {
  type Report = ResponseOf<typeof replayDeadLetters>;
  const { redriven, refused, why } = await call<Report>('POST', '/api/v1/dead-letters/replay', body);
  if (redriven > 0) return report(result);
  throw new Error(
    refused[0]?.why ?? why ?? 'Nothing was replayed: this dead letter was already replayed or discarded.',
  );
}
