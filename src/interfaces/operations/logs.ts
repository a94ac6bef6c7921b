// The operation that reads the log of a task. src/interfaces/api/routes/logs.ts follows it as server-sent events.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { flag } from '../../base/paging.js';
import { gives } from '../../base/validation/named-schemas.js';
import { logLevel, logLine } from '../../core/data/output/logs/contract.js';
import { readLogPage } from '../../core/data/output/pages.js';
import { operation } from './operation.js';
import { OF_LOGS } from './scoping.js';

export const logQuery = {
  after: z.string().max(1000).optional().meta({ description: 'Start after the line with this cursor.' }),
  tree: flag.meta({ description: "If true, includes the lines of the task's descendants." }),
  level: logLevel.optional().meta({ description: 'Only lines of this level and above.' }),
};

const listLogs = operation({
  id: 'listLogs',
  path: 'GET /api/v1/tasks/{task_id}/logs',
  command: 'task logs',
  role: 'viewer',
  scope: OF_LOGS,
  summary: 'Get the log lines of a task, oldest first',
  params: z.strictObject({ task_id: taskId }),
  input: z.strictObject({
    ...logQuery,
    limit: z.coerce.number().int().min(1).max(1000).default(100).meta({ description: 'The maximum number of lines.' }),
    tail: flag.meta({ description: 'If true, returns the last lines instead of the first.' }),
  }),
  output: gives(
    'LogPage',
    z.strictObject({
      items: z.array(logLine),
      next: z.string().optional().meta({ description: 'The cursor to continue after. Absent before the first line.' }),
      more: z.boolean().meta({ description: 'Whether further lines are already stored.' }),
    }),
  ),
  answer: 'The lines.',
  errors: ['TASK_NOT_FOUND'],
  run: ({ client, signal }, { task_id: id, ...query }) => readLogPage(client.instance, id, { ...query, signal }),
});

export const operations = [listLogs];
