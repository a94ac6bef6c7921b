// Redis keys of costs. They start with 'budget:' because the script of a budget writes them.
import { key } from '../../../base/redis/keys.js';

export const costKeys = {
  taskCosts: key(
    (root: string) => `budget:costs:{${root}}`,
    'hash per root; task id -> JSON of its usage by day, capability, step, model and labels, and "<task id> <step>" -> the part of one step of its handler; expires 30 days after the last charge',
  ),
  spenders: key(
    (root: string) => `budget:spenders:{${root}}`,
    'list per root; the ids of the tasks that reported usage; expires 30 days after the last charge',
  ),
  spendingSteps: key(
    (root: string) => `budget:steps:{${root}}`,
    'list per root; "<task id> <step>" of the steps that reported usage; expires 30 days after the last charge',
  ),
  dayCosts: key(
    (day: string) => `budget:day:${day}`,
    'hash per day, without PostgreSQL; JSON of capability, step, model, tenant and labels -> JSON of the usage; expires 91 days after the last charge',
  ),
  dayValues: key(
    (day: string) => `budget:day-values:${day}`,
    'hash per day; the step names, models and label values of the day, and their number by dimension; expires 2 days after the last new row',
  ),
  daySplits: key(
    (day: string) => `budget:day-split:${day}`,
    'hash per crowded day; digest of a row and the name of a dimension that it omits -> JSON of the usage whose value is in a bucket; expires 91 days after the last charge',
  ),
  daySplitBucket: key(
    (day: string, bucket: number, dimension: string) => `budget:day-split:${day}:${bucket}:${dimension}`,
    'hash per crowded day, bucket from 0 to 63 and omitted dimension; up to 1,024 values -> JSON of their usage by digest of the row; expires 91 days after the last charge',
  ),
  charge: key(
    (charge: string) => `budget:charge:${charge}`,
    'string per report of usage, so that a repeated report counts once; 1, or JSON of an estimate that a late report replaces; expires after 15 minutes, which for a model call begin when its step is recorded (30 days at most)',
  ),
};
