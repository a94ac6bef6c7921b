// Redis keys and task fields of suspects.

import { number, text } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

/** Its fields of a task. */
export const suspectFields = {
  lost_alone: number('la', 'for a suspect: lost attempts in which it was the only suspect of its process'),
  lost_beside: text('lab', 'suspects that were lost with it before it became one, once for each loss'),
  alone_in: number('lai', 'attempt in which it has been the only suspect of its process'),
  seat: text('las', 'for a suspect: the process and instance where it runs or is expected, and ms since when'),
};

export const suspectKeys = {
  // Named like `waiters`, so that existing Redis users may access it.
  seats: key(
    'waiters:#seats',
    'hash; process -> ids of the suspects that run there or are on their way; until a manager finds that they have left',
  ),
};
