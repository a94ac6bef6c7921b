// The operation that tells what has happened to a task, a run, a workflow or the work with a label.

import { defineError } from '../../base/errors/muster-error.js';
import { TASK_ID_PATTERN } from '../../base/names.js';
import { formatDuration } from '../../base/time/duration.js';
import { runIdOfKey } from '../../core/queue/submit/prepare.js';
import { TaskNotFound } from '../../core/queue/task/errors.js';
import { taskErased } from '../../core/tasks/refusals.js';
import { history, historyQuery } from '../../modules/views/history/contract.js';
import { readHistory } from '../../modules/views/history/read.js';
import { storeQuery } from './operation.js';

const NoHistory = defineError(
  TaskNotFound.code,
  TaskNotFound.traits,
  (id: string, kept: string) =>
    `No task or run '${id}' is stored. It was never accepted, or its record has expired: finished work is kept for ${kept}, which MUSTER_RETENTION_MS sets. If a published message has an 'id' in its body, use that id instead of its message id.`,
);

export const showHistory = storeQuery({
  id: 'showHistory',
  path: 'GET /api/v1/history',
  command: 'history',
  role: 'viewer',
  // The query itself leaves out the tasks that are outside the scope.
  scope: { work: ({ id }) => [id === undefined ? undefined : { id, orRefusal: true, orSourceId: true }] },
  summary: 'Tell what has happened to a task, run, workflow or label, and what is still open',
  description:
    'Lists submissions, failed attempts, deaths, waits, steps, decisions, edits and replays, oldest first. Who acted, their reasons and edited values need the role `operator`.',
  input: historyQuery,
  output: history,
  answer: 'The history.',
  errors: ['TASK_NOT_FOUND', 'ID_AMBIGUOUS'],
  async run(stores, query) {
    const found = await readHistory(stores, query);
    if (found !== undefined) return found;
    const word = query.id!;
    // An erased id is in nobody's scope.
    for (const id of stores.scope === undefined ? [word, runIdOfKey(word)] : [])
      if (TASK_ID_PATTERN.test(id) && (await stores.tasks.wasErased(id))) throw taskErased(word);
    throw NoHistory(word, formatDuration((await stores.retention.policy()).tasksMs));
  },
});

export const operations = [showHistory];
