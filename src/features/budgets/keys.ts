// Redis keys of budgets.
import { key } from '../../base/redis/keys.js';

export const budgetKeys = {
  budget: key(
    (root: string) => `budget:{${root}}`,
    'hash per root; tasks -> number of descendants; most:<unit>, spent:<unit> and reserved:<unit> -> amounts; recorded:<unit> -> the part of spent that is stored in PostgreSQL; since -> ms when its limits were set; ended -> number of ended reservations; asks -> 1 if a spent budget asks for more; round -> number of raises and refusals; asker and asked -> the task that asks in this round, and in the previous one; offers -> JSON of its question; refused -> who refused and why; expires 30 days after the last use; with PostgreSQL, it is deleted with its tree',
  ),
  budgetReservations: key(
    (root: string) => `budget:reserved:{${root}}`,
    'hash per root; id -> JSON of an open reservation: its attempt and amounts; until the last one ends, or 60 days after the last request for one',
  ),
};
