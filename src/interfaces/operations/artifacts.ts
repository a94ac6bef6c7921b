// The operation that lists the artifacts of a task. Downloads and uploads are in api/routes/artifacts.ts.

import { z } from 'zod';
import { taskId } from '../../base/names.js';
import { gives } from '../../base/validation/named-schemas.js';
import { listArtifacts } from '../../core/data/artifacts/client.js';
import { artifact } from '../../core/data/artifacts/contract.js';
import { storeQuery } from './operation.js';
import { OF_TASK } from './scoping.js';

const list = storeQuery({
  id: 'listArtifacts',
  path: 'GET /api/v1/tasks/{task_id}/artifacts',
  command: 'task artifacts',
  role: 'viewer',
  scope: OF_TASK,
  summary: 'List the artifacts of a task',
  params: z.strictObject({ task_id: taskId }),
  output: gives('ArtifactList', z.strictObject({ artifacts: z.array(artifact) })),
  answer: 'The latest artifact of each name.',
  errors: ['TASK_NOT_FOUND'],
  run: async ({ tasks }, { task_id: id }) => ({ artifacts: await listArtifacts(tasks, id) }),
});

export const operations = [list];
