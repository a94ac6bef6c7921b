// The records of tasks and runs: the fields of the kernel, and those that each policy owns.

import { defineHash } from '../../base/redis/fields.js';
import { queueFields, queueRunFields } from '../queue/task/keys.js';
import { backlogFields } from './backlog/keys.js';
import { budgetRunFields, budgetTaskFields } from './budgets/keys.js';
import { limitFields } from './limits/keys.js';
import { lockFields } from './locks/keys.js';
import { releaseFields, releaseRunFields } from './releases/keys.js';
import { suspectFields } from './suspects/keys.js';

export const TASK = defineHash('TASK', {
  ...queueFields,
  ...suspectFields,
  ...limitFields,
  ...lockFields,
  ...releaseFields,
  ...budgetTaskFields,
  ...backlogFields,
});

export const RUN = defineHash('RUN', { ...queueRunFields, ...releaseRunFields, ...budgetRunFields });
