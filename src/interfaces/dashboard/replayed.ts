// Checks the response to the replay of one dead letter.
import type { replayDeadLetters } from '../operations/dead-letter-changes.js';
import type { ResponseOf } from './types.js';

/** Throws an Error with the reason if nothing was replayed. */
export function requireReplayed({ redriven, refused, why }: ResponseOf<typeof replayDeadLetters>): void {
  if (redriven > 0) return;
  throw new Error(
    refused[0]?.why ?? why ?? 'Nothing was replayed: this dead letter was already replayed or discarded.',
  );
}
