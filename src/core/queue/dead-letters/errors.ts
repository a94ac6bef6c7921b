// Dead-letter errors.
import { defineError } from '../../../base/errors/muster-error.js';

export const LetterNotFound = defineError(
  'LETTER_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Dead letter '${id}' was not found. It was replayed or discarded, never existed, or waits for a manager to index it; 'muster dlq list' shows all dead letters, and 'muster dlq show' also takes a source id.`,
);
export const LetterBusy = defineError(
  'LETTER_BUSY',
  { status: 409, retryable: true },
  (id: string) =>
    `The message of dead letter '${id}' is not currently in its queue; another consumer may be holding it. Nothing was changed; try again.`,
);
export const LetterChanged = defineError(
  'LETTER_CHANGED',
  { status: 409, retryable: false },
  (id: string) =>
    `Dead letter '${id}' has been edited since you read it. Your edit was not stored; read the dead letter again and repeat the edit.`,
);
export const ReplayNotFound = defineError(
  'REPLAY_NOT_FOUND',
  { status: 404, retryable: false },
  (id: string) =>
    `Background replay '${id}' was not found. It finished more than 7 days ago, or never existed; 'muster journal --action letter.replay' lists earlier replays.`,
);
