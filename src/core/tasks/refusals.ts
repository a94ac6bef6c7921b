// Answers lookups by id for a published task or run whose message became a dead letter before anything was stored.
//
// Invariant: a refusal is reported only for an id that names no stored work, and only while its dead letter exists. A
// replay or a corrected message therefore replaces it.
import { defineError, type MusterError } from '../../base/errors/muster-error.js';
import { splitTaskId } from '../../base/names.js';
import type { Scope } from '../access/contract.js';
import type { DeadLetterStore, Refusal } from '../queue/dead-letters/store.js';
import { TaskNotFound } from '../queue/task/errors.js';
import type { TaskLookup } from '../queue/task/lookup.js';
import type { TaskOutcome } from './contract.js';
import { isNotFound } from './pending.js';
import { covers } from './scope.js';

type Letters = Pick<DeadLetterStore, 'refusal'>;

const MessageNotStored = defineError(
  TaskNotFound.code,
  TaskNotFound.traits,
  (id: string, why: string) => `No task or run '${id}' is stored: ${why}`,
);

/** For an id that the store does not have. A task of a run shares the refusal of its run. */
export async function findRefusal(letters: Letters, id: string, scope: Scope = {}): Promise<Refusal | undefined> {
  const { run } = splitTaskId(id);
  const refusal = (await letters.refusal(id)) ?? (run === id ? undefined : await letters.refusal(run));
  return refusal && covers(scope, refusal.tenant, refusal.capability) ? refusal : undefined;
}

export const refusalText = ({ letter, error }: Refusal): string =>
  `its message was refused, and is the dead letter '${letter}'. ${error.message} Next: muster dlq show ${letter}`;

/** The outcome of a refused task: it is dead without an attempt. */
export function refusedOutcome(id: string, { letter, reason, error }: Refusal): TaskOutcome {
  const reasons: Readonly<Record<string, string>> = { expired: 'deadline', delivery_limit: 'delivery_limit' };
  return { id, status: 'dead', reason: reasons[reason] ?? 'invalid_input', attempt: 0, error, dead_letter: letter };
}

export const taskErased = (id: string): MusterError => MessageNotStored(id, 'it was erased.');

/** TASK_NOT_FOUND, which names the refusal or the erasure if there is one. An erased id is in nobody's scope. */
export async function taskNotFound(
  { letters, tasks }: { readonly letters: Letters; readonly tasks: Pick<TaskLookup, 'wasErased'> },
  id: string,
  scope?: Scope,
): Promise<MusterError> {
  if (scope === undefined && (await tasks.wasErased(id))) return taskErased(id);
  const refusal = await findRefusal(letters, id, scope);
  if (refusal === undefined) return TaskNotFound(id);
  return MessageNotStored(id, refusalText(refusal), { details: { dead_letter: refusal.letter, error: refusal.error } });
}

/** The refusal that explains why a lookup has failed with `error`. Otherwise rejects with that error. */
export async function refusalBehind(letters: Letters, id: string, error: unknown): Promise<Refusal> {
  const refusal = isNotFound(error) ? await findRefusal(letters, id) : undefined;
  if (refusal === undefined) throw error;
  return refusal;
}
