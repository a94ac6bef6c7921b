// The operations that show the tree of a task.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { flag } from '../../base/paging.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { execution } from '../../modules/views/executions/contract.js';
import { readExecution } from '../../modules/views/executions/read.js';
import { taskTree } from '../../modules/views/tree/contract.js';
import { readTaskTree } from '../../modules/views/tree/read.js';
import { storeQuery } from './operation.js';
import { OF_TREE } from './scoping.js';

export const showTaskTree = storeQuery({
  id: 'showTaskTree',
  path: 'GET /api/v1/tasks/{task_id}/tree',
  command: 'task tree',
  role: 'viewer',
  scope: OF_TREE,
  summary: 'Get the tree that a task or run belongs to, with the state, duration and cost of each task',
  description: 'Large fan-outs are folded into totals. Failed tasks and the given task are listed first.',
  params: z.strictObject({ task_id: taskId }),
  input: z.strictObject({ all: flag.meta({ description: 'If true, lists every task instead of at most 200.' }) }),
  output: taskTree,
  answer: 'The tree.',
  errors: ['TASK_NOT_FOUND'],
  async run(stores, { task_id: id, all }) {
    const tree = await readTaskTree(stores, id, { fold: all !== true });
    if (tree === undefined) throw TaskNotFound(id);
    return tree;
  },
});

const showExecution = storeQuery({
  id: 'showExecution',
  path: 'GET /api/v1/tasks/{task_id}/execution',
  role: 'viewer',
  scope: OF_TREE,
  summary: 'Get the timeline of the tree that a task or run belongs to, with the steps of its handlers',
  description:
    'It has the times, dependencies, errors and costs of up to 20,000 tasks and steps, and no inputs or results.',
  params: z.strictObject({ task_id: taskId }),
  output: execution,
  answer: 'The execution.',
  errors: ['TASK_NOT_FOUND'],
  async run(stores, { task_id: id }) {
    const found = await readExecution(stores, id);
    if (found === undefined) throw TaskNotFound(id);
    return found;
  },
});

export const operations = [showTaskTree, showExecution];
