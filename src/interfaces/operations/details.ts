// The operations that return everything about one task or step in a single response.

import { z } from 'zod';
import type { StoreReader } from '../../app/stores.js';
import { taskId } from '../../base/names.js';
import { listArtifacts } from '../../core/data/artifacts/client.js';
import { VALUE_ERRORS } from '../../core/data/values/errors.js';
import { MAX_SHOWN_BYTES } from '../../core/data/values/rules.js';
import { readBudget } from '../../core/policies/budgets/tasks/client.js';
import { questionsOf } from '../../core/tasks/approvals/questions.js';
import { entryNumber } from '../../core/workflows/histories/contract.js';
import { EntryNotFound } from '../../core/workflows/histories/errors.js';
import { findWorkflow, viewWorkflow } from '../../core/workflows/histories/view.js';
import { stepDetails, type TaskDetails, taskDetails } from '../../modules/views/details/contract.js';
import { readAskingConversation, readStepDetails } from '../../modules/views/details/step.js';
import { keyLabelsOf } from '../../modules/views/overview/key-labels.js';
import { storeQuery } from './operation.js';
import { OF_TASK } from './scoping.js';
import { showTask, whyTask } from './tasks.js';
import { listMessages, listThreads } from './threads.js';

const params = z.strictObject({ task_id: taskId });

const showTaskDetails = storeQuery({
  id: 'showTaskDetails',
  path: 'GET /api/v1/tasks/{task_id}/details',
  role: 'viewer',
  scope: OF_TASK,
  summary: 'Get a task with its explanation, open questions, artifacts, budget and trace',
  params,
  output: taskDetails,
  answer: 'The details.',
  errors: ['TASK_NOT_FOUND', ...VALUE_ERRORS],
  async run(stores, { task_id: id }): Promise<TaskDetails> {
    const task = await showTask.run(stores, { task_id: id, max_bytes: MAX_SHOWN_BYTES });
    const [why, workflow, questions, artifacts, budget, threads] = await Promise.all([
      whyTask.run(stores, { task_id: id }),
      findWorkflow(stores.workflows, id),
      stores.now().then((now) => questionsOf(stores.tasks, task, now)),
      listArtifacts(stores.tasks, id),
      task.budgeted === true ? readBudget(stores, id) : undefined,
      threadsOf(stores, id),
    ]);
    const tool = questions.find(({ kind }) => kind === 'tool');
    const conversation = tool === undefined ? [] : await readAskingConversation(stores, id, tool.key);
    const trace = task.traceparent?.split('-')[1];
    const url = trace && stores.config.MUSTER_TRACE_URL?.replaceAll('{trace_id}', trace);
    return {
      task,
      why,
      ...(workflow && { workflow: viewWorkflow(workflow, task) }),
      questions,
      ...(conversation.length > 0 && { conversation }),
      artifacts,
      ...(budget && { budget }),
      ...(trace && { trace: { id: trace, ...(url && { url }) } }),
      threads,
    };
  },
});

async function threadsOf(stores: StoreReader, task: string): Promise<TaskDetails['threads']> {
  const { items } = await listThreads.run(stores, { task, limit: 5 });
  return Promise.all(
    items.map(async ({ id, subject }) => {
      const page = await listMessages.run(stores, { id, limit: 100 });
      return { id, subject, messages: page.items.map(({ from, text, sent_at }) => ({ from, text, sent_at })) };
    }),
  );
}

const showStepDetails = storeQuery({
  id: 'showStepDetails',
  path: 'GET /api/v1/tasks/{task_id}/steps/{number}',
  role: 'viewer',
  scope: OF_TASK,
  summary: 'Get a step of a workflow, graph or handler, with the conversation of a model call',
  params: params.extend({ number: entryNumber.meta({ description: 'The `step` of a node of the execution.' }) }),
  output: stepDetails,
  answer: 'The details.',
  errors: ['STEP_NOT_FOUND', ...VALUE_ERRORS],
  async run(stores, { task_id: id, number }) {
    const details = await readStepDetails(stores, id, number);
    if (details === undefined) throw EntryNotFound(id, number);
    const [label] = (await keyLabelsOf(stores.overviews, [details.step?.decision?.by])).values();
    return { ...details, ...(label && { by_label: label }) };
  },
});

export const operations = [showTaskDetails, showStepDetails];
