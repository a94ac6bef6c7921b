// Operations on queues: list them, pause and resume a capability.

import { z } from 'zod';
import { name } from '../../base/names.js';
import { pageByKey, pageQuery } from '../../base/paging.js';
import { gives, page } from '../../base/validation/named-schemas.js';
import { pauseRecord } from '../../core/registry/contract.js';
import { queues, setPaused } from '../../core/tasks/views/queues.js';
import { listCaps, removeCap, setCap } from './caps.js';
import { sdkOperation } from './definition.js';
import type { Change } from './journaled.js';

const queue = gives(
  'Queue',
  z.strictObject({
    capability: z.string(),
    paused: z.boolean(),
    pause: pauseRecord.optional().meta({ description: 'The reason, author and start time of the pause, if known.' }),
    agents: z.int().meta({ description: 'The number of online agents that offer the capability.' }),
    counts_are_approximate: z
      .literal(true)
      .optional()
      .meta({ description: 'Set until a manager has indexed the waiting tasks.' }),
    classes: z.array(
      z.strictObject({
        priority: z.enum(['P0', 'P1', 'P2', 'P3']),
        ready: z.int().meta({ description: 'The number of ready tasks in Redis.' }),
        is_more: z
          .literal(true)
          .optional()
          .meta({ description: 'Not all ready tasks were counted, so `ready` is a lower bound.' }),
        limited: z.int().optional().meta({
          description: 'The number of tasks that wait at limits or locks. Absent if there are none.',
        }),
        limited_is_more: z.literal(true).optional().meta({ description: 'Set if `limited` is a lower bound.' }),
        in_broker: z.int().nullable().meta({
          description: 'The number of messages in the RabbitMQ queue, or null if the queue does not exist yet.',
        }),
        consumers: z.int().nullable(),
      }),
    ),
  }),
);
const pausing = gives(
  'QueuePause',
  z.strictObject({
    capability: name,
    paused: z.boolean(),
    agents: z.int().meta({
      description:
        'The number of agents that offer the capability, including offline ones. The setting also applies to agents that join later.',
    }),
  }),
);

const params = z.strictObject({ capability: name });

const changed = (action: string, capability: string, reason?: string): Change => ({
  action,
  object: capability,
  ...(reason === undefined ? {} : { reason }),
  state: async ({ agents }) => ({ paused: (await agents.paused()).includes(capability) }),
});

export const listQueues = sdkOperation({
  id: 'listQueues',
  path: 'GET /api/v1/queues',
  command: 'queue list',
  role: 'viewer',
  summary: 'Count waiting tasks in Redis and RabbitMQ, by capability and priority',
  input: z.strictObject(pageQuery),
  output: page('QueuePage', queue),
  answer: 'A page of queues, sorted by capability.',
  errors: ['BROKER_UNAVAILABLE'],
  run: async ({ client }, at) => pageByKey('queues', await queues(client.instance), ({ capability }) => capability, at),
});

export const pauseQueue = sdkOperation({
  id: 'pauseQueue',
  path: 'POST /api/v1/queues/{capability}/pause',
  command: 'queue pause',
  role: 'operator',
  summary: 'Pause a capability: agents finish its running tasks and start no new ones',
  params,
  input: z.strictObject({
    reason: z.string().trim().min(1).max(500).optional().meta({
      description:
        'The reason for the pause. `queue list`, `task why` and `status` show it until the capability is resumed.',
    }),
  }),
  output: pausing,
  answer: 'The capability is paused.',
  changes: ({ capability, reason }) => changed('queue.pause', capability, reason),
  run: async ({ client, actor: by }, { capability, reason }) => ({
    capability,
    paused: true,
    agents: await setPaused(client.instance, capability, true, { by, ...(reason === undefined ? {} : { reason }) }),
  }),
});

export const resumeQueue = sdkOperation({
  id: 'resumeQueue',
  path: 'POST /api/v1/queues/{capability}/resume',
  command: 'queue resume',
  role: 'operator',
  summary: 'Resume a paused capability',
  params,
  output: pausing,
  answer: 'The capability is not paused.',
  changes: ({ capability }) => changed('queue.resume', capability),
  run: async ({ client }, { capability }) => ({
    capability,
    paused: false,
    agents: await setPaused(client.instance, capability, false),
  }),
});

export const operations = [listQueues, pauseQueue, resumeQueue, listCaps, setCap, removeCap];
