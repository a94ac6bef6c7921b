// Redis keys of budgets.
import { flag } from '../../../base/redis/fields.js';
import { key } from '../../../base/redis/keys.js';

export const budgetKeys = {
  budget: key(
    (root: string) => `budget:{${root}}`,
    'hash per root; tasks -> number of descendants; most:<unit>, spent:<unit> and reserved:<unit> -> amounts; recorded:<unit> -> the part of spent that is stored in PostgreSQL; since -> ms when its limits were set; ended -> number of ended reservations; asks -> 1 if a spent budget asks for more; round -> number of raises and refusals; asker and asked -> the task that asks in this round, and in the previous one; offers -> JSON of its question; refused -> who refused and why; expires 30 days after the last use; with PostgreSQL, it is deleted with its tree. For the root #tenant:<name>: used:<day or month>:<unit> -> amounts, instead of most and spent; stopped -> ms when the period ends in which it has stopped a task; checked -> run_id of the Redis process in which the usage was compared with the charges; 35 days',
  ),
  stoppedTenants: key(
    'budget:tenants:stopped',
    'zset; tenant whose budget has stopped a task -> ms when its period ends; until then, or until its budget changes',
  ),
  tenantsRequired: key(
    'budget:tenants:required',
    'string; ms from which a submitted task needs a created tenant, if any has a budget; permanent',
  ),
  budgetReservations: key(
    (root: string) => `budget:reserved:{${root}}`,
    'hash per root; id -> JSON of an open reservation: its attempt and amounts; until the last one ends, or 60 days after the last request for one',
  ),
};

/** Its fields of a task. */
export const budgetTaskFields = {
  budgeted: flag('bg', '1: its root has a budget'),
  awaits_budget: flag('ab', '1: it is suspended until its budget is raised, and then counts towards its rates again'),
};

/** Its fields of a run. */
export const budgetRunFields = { budgeted: flag('bg', '1: it was submitted with a budget') };
