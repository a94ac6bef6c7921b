// The canary of a replay: the first few dead letters, whose outcome decides whether the rest are replayed.

import { deferred } from '../../base/async/deferred.js';
import type { CoreInstance } from '../../core/instance.js';
import type { TopicEvent } from '../../core/messaging/events/topics.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { fingerprintOf } from '../../core/queue/dead-letters/letter.js';
import { truncateError } from '../../core/queue/dead-letters/message.js';
import type { TaskOutcome } from '../../core/tasks/contract.js';

/** A replayed dead letter. `task`: the task or run to wait for, if any. */
export interface ReplayedLetter {
  readonly letter: DeadLetter;
  readonly task: string | undefined;
  readonly isEvent?: true | undefined;
}

export interface CanaryResult {
  readonly canary: { readonly completed: number; readonly failed: number; readonly undecided: number };
  readonly stopped?: 'canary';
  readonly why?: string;
}

/** `failure`: the error of an event. */
type End = 'completed' | TaskOutcome | { readonly failure: string };

export interface CanaryEnd {
  readonly letter: DeadLetter;
  readonly how: End | 'late';
  /** A task of its work that waits for an approval. */
  readonly awaitingApproval?: string | undefined;
  /** Its capability, if it is late and no online agent offers that. */
  readonly unoffered?: string | undefined;
}

/** The outcomes of replayed events, which their subscribers publish. */
export interface EventEnds {
  of(letter: DeadLetter): Promise<End>;
  stop(): Promise<void>;
}

/** Call it before the events are replayed. */
export async function watchEventEnds(instance: CoreInstance): Promise<EventEnds> {
  const { subscribe } =
    require('../../core/messaging/subscriptions/subscribe.js') as typeof import('../../core/messaging/subscriptions/subscribe.js');
  const ends = new Map<string, ReturnType<typeof deferred<End>>>();
  const entryOf = (id: string) => ends.getOrInsertComputed(id, () => deferred<End>());
  const onEnd = ({ letter, error }: TopicEvent): void =>
    entryOf(String(letter)).resolve(error === undefined ? 'completed' : { failure: String(error) });
  const { cancel } = await subscribe(instance, ['subscription.replayed'], onEnd, {});
  return { of: ({ id }) => entryOf(id).promise, stop: cancel };
}

/** Stops the replay unless every task completed in time. */
export function judgeCanary(ends: readonly CanaryEnd[], timeoutMs: number): CanaryResult {
  const canary = { completed: 0, failed: 0, undecided: 0 };
  let why: string | undefined;
  for (const { letter, how } of ends) {
    if (how === 'late') canary.undecided += 1;
    else if (how === 'completed' || ('status' in how && how.status === 'completed')) canary.completed += 1;
    else {
      canary.failed += 1;
      why ??= 'failure' in how ? `${letter.id} failed again: ${how.failure}` : failureText(letter, how);
    }
  }
  const waiting = ends.flatMap(({ awaitingApproval }) => awaitingApproval ?? []);
  const approvals = waiting
    .map((task) => `; task '${task}' waits for an approval ('muster task why ${task}')`)
    .join('');
  const unoffered = [...new Set(ends.flatMap((end) => end.unoffered ?? []))];
  const absent = unoffered.map((capability) => `; no agent of '${capability}' is online`).join('');
  if (canary.undecided > 0)
    why ??= `${canary.undecided} of the canary tasks did not finish within ${timeoutMs} ms${approvals}${absent}`;
  return why === undefined ? { canary } : { canary, stopped: 'canary', why };
}

function failureText(letter: DeadLetter, outcome: TaskOutcome): string {
  const { id, task } = letter;
  const { status, reason, error } = outcome;
  if (task !== undefined && outcome.id !== task)
    return `${id} started '${outcome.id}', which ${status === 'dead' ? 'failed' : 'was cancelled'}${error ? `: ${error.message}` : ''}`;
  if (status === 'cancelled') return `${id} was cancelled`;
  if (error === undefined) return `${id} failed again`;
  // The stored fingerprint may be that of a version before 0.7.
  const isSame =
    fingerprintOf(reason ?? 'unknown', truncateError(error)) === fingerprintOf(letter.reason, letter.error);
  return `${id} failed again with ${isSame ? 'the same' : 'a different'} error: ${error.message}`;
}
