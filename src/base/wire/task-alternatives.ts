// For each way to submit a task: what to use instead of an option that it does not take. The manual has the same table
// (docs/reference/input-limits.md).

import type { Alternatives } from '../validation/closest.js';

const PUBLISH_RUN = "publish a run to the exchange 'submit'";
const ON_RUN = 'set it on the run';
const USE_WORKFLOW = 'use a workflow that submits the task with this option';
const USE_CRON = "use 'cron' or 'every_ms' of the schedule";
const USE_TIMEOUT = "use 'constraints.timeout', which limits each attempt";
const USE_NAME = "the schedule's 'name' and the time identify each task";
const USE_COLUMN = 'use the column of that name';

const COMMON: Alternatives = {
  dependencies: "use 'parameters' to pass the results",
  callback_url: "wait for the result by the task's id",
};

export const HTTP_ALTERNATIVES: Alternatives = {
  ...COMMON,
  idempotency_key: "use the header 'Idempotency-Key', or 'id'",
};

export const PUBLISHED_ALTERNATIVES: Alternatives = {
  ...COMMON,
  callback_url: "set the header 'x-muster-reply'",
  after: PUBLISH_RUN,
  key: PUBLISH_RUN,
  on_failure: PUBLISH_RUN,
  idempotency_key: "use 'id': messages with the same id are one task",
};

export const RUN_TASK_ALTERNATIVES: Alternatives = {
  ...COMMON,
  id: "use 'key', which follows the run's id in the id of the task",
  dependencies: "use 'after'",
  unique: ON_RUN,
  idempotency_key: ON_RUN,
  parent: ON_RUN,
  labels: ON_RUN,
  budget: ON_RUN,
  on_budget_spent: ON_RUN,
};

export const SCHEDULE_ALTERNATIVES: Alternatives = {
  ...COMMON,
  id: USE_NAME,
  idempotency_key: USE_NAME,
  unique: "use 'overlap' of the schedule",
  delay_ms: USE_CRON,
  not_before: USE_CRON,
  deadline_ms: USE_TIMEOUT,
  deadline_at: USE_TIMEOUT,
  after: USE_WORKFLOW,
  key: USE_WORKFLOW,
  on_failure: USE_WORKFLOW,
  parent: USE_WORKFLOW,
  step: "use 'labels'",
  detached: 'omit it: a scheduled task has no parent',
};

/** For the column `options`. */
export const OUTBOX_ALTERNATIVES: Alternatives = {
  ...COMMON,
  id: USE_COLUMN,
  capability: USE_COLUMN,
  parameters: USE_COLUMN,
  order_key: USE_COLUMN,
  parent: "set it in the column 'origin'",
  idempotency_key: "use the column 'id'",
  after: USE_WORKFLOW,
};
