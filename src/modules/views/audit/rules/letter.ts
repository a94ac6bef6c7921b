// Checks that dead tasks have dead letters, and that each dead-letter queue has as many messages as the index has
// entries. The index never returns an obsolete dead letter, but its message may remain in the queue.

import type { LetterKey, LetterStatus } from '../../../../core/queue/dead-letters/store.js';
import type { TaskSnapshot } from '../store.js';
import { type Finding, RULES } from './invariants.js';

/** The key of the dead letter that a task must have. Undefined if it needs none, or publication is pending. */
export function expectedLetter({ id, record, burying }: TaskSnapshot): LetterKey | undefined {
  if (record?.state !== 'dead' || record.death === undefined || burying) return undefined;
  const { number: death, at: diedAt } = record.death;
  return { id: `${id}:${death}`, task: id, death, diedAt };
}

/** `status`: the index's reply. Only 'missing' is a violation; a discarded dead letter is 'gone'. */
export function checkLetter({ id, task = '', death }: LetterKey, status: LetterStatus): Finding[] {
  if (status !== 'missing') return [];
  const what = `it is dead, but its dead letter '${id}' is neither indexed nor about to be published (death ${death})`;
  const about = { rule: 'letter', subject: task, kind: 'task', what, harm: RULES.letter.harm } as const;
  return [{ ...about, repair: { do: 'mend', id: task, letter: true } }];
}

/** One dead-letter queue. */
export interface LetterQueueCounts {
  readonly queue: string;
  /** This queue's dead letters in the index. */
  readonly letters: number;
  /** undefined: the queue does not exist. */
  readonly messages: number | undefined;
}

/** Surplus messages are obsolete, discarded or duplicates. Missing messages were removed manually. */
export function checkLetterQueue({ queue, letters, messages = 0 }: LetterQueueCounts): Finding[] {
  if (messages === letters) return [];
  const what =
    messages > letters
      ? `it holds ${messages} messages for ${letters} dead letters: ${messages - letters} are obsolete or duplicates`
      : `it holds ${messages} messages for ${letters} dead letters: ${letters - messages} are missing`;
  const about = { rule: 'shelf', subject: queue, kind: 'queue', what, harm: RULES.shelf.harm } as const;
  return [{ ...about, repair: { do: 'sweep', queue } }];
}
