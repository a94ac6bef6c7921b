// Operations on patterns: list, show and run.

import { z } from 'zod';
import { json } from '../../base/json/value.js';
import { name, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { ownersOfParent } from '../../core/queue/submit/parent.js';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import { rootOptions } from '../../core/tasks/client.js';
import { parentTask, rootFields, tenant } from '../../core/tasks/contract.js';
import { checkPattern } from '../../modules/automation/patterns/check.js';
import { pattern } from '../../modules/automation/patterns/contract.js';
import { patternNames, patternOf } from '../../modules/automation/patterns/files.js';
import { isAgent, operation, storeQuery } from './operation.js';
import { NO_WORK, OF_PARENT } from './scoping.js';

const known = gives('Pattern', pattern);

const listPatterns = storeQuery({
  id: 'listPatterns',
  path: 'GET /api/v1/patterns',
  command: 'pattern list',
  role: 'viewer',
  scope: NO_WORK,
  summary: 'List the built-in patterns',
  output: gives('Patterns', z.strictObject({ items: z.array(known) })),
  answer: 'The patterns.',
  run: async () => ({ items: patternNames().map(patternOf) }),
});

const showPattern = storeQuery({
  id: 'showPattern',
  path: 'GET /api/v1/patterns/{pattern}',
  command: 'pattern show',
  role: 'viewer',
  scope: NO_WORK,
  summary: 'Show a built-in pattern',
  params: z.strictObject({ pattern: name }),
  output: known,
  answer: 'The pattern.',
  errors: ['PATTERN_NOT_FOUND'],
  run: async (_, { pattern: wanted }) => patternOf(wanted),
});

export const runPattern = operation({
  id: 'runPattern',
  path: 'POST /api/v1/patterns/runs',
  carriesValues: true,
  command: 'pattern run',
  role: 'agent',
  scope: OF_PARENT,
  summary: 'Run a pattern',
  description:
    'The pattern is validated, and then runs as a workflow on an agent that offers `run-pattern`, such as the orchestrator.',
  input: takes(
    'PatternRun',
    z.strictObject({
      pattern: z
        .union([name, pattern])
        .meta({ description: 'The name of a built-in pattern, or a pattern definition.' }),
      input: json.optional(),
      parent: parentTask,
      tenant,
      ...rootFields,
    }),
  ),
  output: gives('StartedPattern', z.strictObject({ workflow_id: taskId })),
  answer: 'The id of the workflow.',
  creates: { location: '/api/v1/workflows/{workflow_id}', locationMeans: 'The path of the workflow.' },
  idempotency: 'Repeating a request with the same key returns the same workflow.',
  errors: ['PATTERN_NOT_FOUND', 'IDEMPOTENCY_CONFLICT', 'TASK_NOT_FOUND'],
  owners: ownersOfParent,
  capabilities: () => [RUN_PATTERN],
  changes: ({ pattern: given }, caller) =>
    isAgent(caller) ? undefined : { action: 'pattern.run', object: typeof given === 'string' ? given : given.pattern },
  async run({ client, idempotencyKey, origin }, { pattern: given, input, parent, tenant, ...root }) {
    const checked = typeof given === 'string' ? patternOf(given) : checkPattern(given, { input });
    const from = origin === undefined ? client : client.onBehalfOf(origin);
    const task = await from.submit(
      RUN_PATTERN,
      { pattern: checked, input: input ?? {} },
      { ...rootOptions(root), parent, tenant, ...(idempotencyKey && { idempotencyKey }) },
    );
    return { workflow_id: task.id };
  },
});

export const operations = [listPatterns, showPattern, runPattern];
