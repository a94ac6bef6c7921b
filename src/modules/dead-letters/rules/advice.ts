// What to advise for dead letters that a plain replay would refuse.
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';

/** These messages are valid, and were refused for lack of room. */
const NO_ROOM: readonly string[] = ['BACKLOG_FULL', 'ORDER_KEY_FULL'];

type Judged = Pick<DeadLetter, 'reason' | 'error' | 'death' | 'subscription'>;

/** Whether the message itself is at fault, so that it would be refused again. A subscriber also rejects valid events. */
export const needsEdit = ({ reason, error, death, subscription }: Judged): boolean =>
  death === 0 &&
  (reason === 'malformed' || (reason === 'rejected' && subscription === undefined) || error.code === 'MALFORMED') &&
  !NO_ROOM.includes(error.code);

/** The command that corrects a group of `count` dead letters. `sample`: the id of one of them. */
export const editCommand = (sample: string, fingerprint: string, count: number): string =>
  count === 1
    ? `muster dlq edit ${sample} --replay`
    : `muster dlq edit --fingerprint ${fingerprint} --patch PATCH --replay --dry-run`;
