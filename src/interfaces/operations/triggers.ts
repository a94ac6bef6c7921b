// Operations on triggers: set, list, show, test, resume and remove them.
import { z } from 'zod';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page, takes } from '../../base/validation/named-schemas.js';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import {
  type EventTrigger,
  plan,
  sampleEvent,
  trigger,
  triggerName,
  triggerSpec,
} from '../../modules/automation/triggers/contract.js';
import { TriggerNotFound } from '../../modules/automation/triggers/errors.js';
import { isWatched } from '../../modules/automation/triggers/rules.js';
import { findTrigger, tryTrigger, viewsOf } from '../../modules/automation/triggers/views.js';
import type { Change } from './journaled.js';
import { operation, storeQuery } from './operation.js';

const stored = gives('Trigger', trigger);
const params = z.strictObject({ name: triggerName });

const changed = (action: string, name: string): Change => ({
  action,
  object: name,
  async state({ triggers }) {
    const found = await triggers.find(name);
    if (found === undefined) return undefined;
    const { when, task } = found.spec;
    const { capability } = task;
    if (isWatched(found))
      return { when, capability, most_per_hour: found.spec.most_per_hour, stopped: found.stoppedAt !== undefined };
    const { trusted = false, most_per_minute } = found.spec as EventTrigger;
    return { when, capability, trusted, most_per_minute };
  },
});

export const setTrigger = operation({
  id: 'setTrigger',
  path: 'PUT /api/v1/triggers/{name}',
  command: 'trigger set',
  role: 'operator',
  summary: 'Start work on failures, webhooks, events or messages; replaces the trigger with this name',
  description:
    'A trigger on a webhook, a topic or a queue starts work once for each matching delivery. A trigger on failures watches either a URL for consecutive failures, or the failure rate of a capability. It submits no task while its previous task is unfinished. After `most_per_hour` tasks in an hour it stops until a person resumes it.',
  params,
  input: takes('TriggerSpec', triggerSpec),
  output: stored,
  answer: 'The stored trigger.',
  errors: ['PAYLOAD_TOO_LARGE', 'PATTERN_NOT_FOUND'],
  changes: ({ name }) => changed('trigger.set', name),
  capabilities: ({ task }) => [task.capability ?? RUN_PATTERN],
  run: ({ client, actor }, given) => client.triggers.set(given, actor),
});

export const listTriggers = storeQuery({
  id: 'listTriggers',
  path: 'GET /api/v1/triggers',
  command: 'trigger list',
  role: 'viewer',
  summary: 'Triggers, in the order of their names',
  input: z.strictObject(pageQuery),
  output: page('TriggerPage', stored),
  answer: 'A page of triggers.',
  async run(stores, at) {
    const stored = pageByKey('triggers', await stores.triggers.list(), ({ spec }) => spec.name, at);
    return { ...stored, items: await viewsOf(stores, stored.items) };
  },
});

export const showTrigger = storeQuery({
  id: 'showTrigger',
  path: 'GET /api/v1/triggers/{name}',
  command: 'trigger show',
  role: 'viewer',
  summary: 'A trigger, and its latest activity',
  params,
  output: stored,
  answer: 'The trigger.',
  errors: ['TRIGGER_NOT_FOUND'],
  async run(stores, { name }) {
    const found = await findTrigger(stores, name);
    if (found === undefined) throw TriggerNotFound(name);
    return found;
  },
});

export const testTrigger = storeQuery({
  id: 'testTrigger',
  path: 'POST /api/v1/triggers/{name}/test',
  command: 'trigger test',
  role: 'operator',
  summary: 'Show what a trigger would do with a webhook, event or message, and start nothing',
  params,
  input: takes('SampleEvent', sampleEvent),
  output: gives('TriggerPlan', plan),
  answer: 'The task that it would start, what it would send, or why it would ignore the event.',
  errors: ['TRIGGER_NOT_FOUND'],
  run: (stores, { name, ...sample }) => tryTrigger(stores, name, sample),
});

const resumeTrigger = operation({
  id: 'resumeTrigger',
  path: 'POST /api/v1/triggers/{name}/resume',
  command: 'trigger resume',
  role: 'operator',
  summary: 'Resume a stopped trigger',
  params,
  output: stored,
  answer: 'The trigger.',
  errors: ['TRIGGER_NOT_FOUND'],
  changes: ({ name }) => changed('trigger.resume', name),
  run: ({ client, actor }, { name }) => client.triggers.resume(name, actor),
});

const removeTrigger = operation({
  id: 'removeTrigger',
  path: 'DELETE /api/v1/triggers/{name}',
  command: 'trigger remove',
  role: 'operator',
  summary: 'Remove a trigger; the tasks it submitted stay',
  params,
  answer: 'The trigger was removed.',
  errors: ['TRIGGER_NOT_FOUND'],
  changes: ({ name }) => changed('trigger.remove', name),
  run: ({ client, actor }, { name }) => client.triggers.remove(name, actor),
});

export const operations = [setTrigger, listTriggers, showTrigger, testTrigger, resumeTrigger, removeTrigger];
