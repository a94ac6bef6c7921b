// The long-polling route through which HTTP agents claim tasks. See docs/integrations/http-agents.md.

import { z } from 'zod';
import { json } from '../../../base/json/value.js';
import { agentName, name, runId, taskId } from '../../../base/names.js';
import { gives, takes } from '../../../base/validation/named-schemas.js';
import { allowedCapabilities } from '../../../core/access/rules.js';
import { task, traceExtras } from '../../../core/tasks/contract.js';
import { httpAgentsOf } from '../../http-agents/agents.js';
import { instance, token } from '../../operations/http-agents.js';
import { OF_AGENT } from '../../operations/scoping.js';
import { ok, route } from '../route.js';

const MAX_HELD = 10_000;

const holding = z.array(taskId).max(MAX_HELD);
const claimRequest = takes(
  'ClaimWish',
  z.strictObject({
    instance,
    holding: holding.meta({
      description:
        'The ids of all tasks that the agent is working on, or []. Any other task that it has claimed is returned again with the same token, on the assumption that the response was lost. An agent can therefore have only one claim request open: a second ends the first.',
    }),
    capabilities: z
      .array(name)
      .max(256)
      .optional()
      .meta({ description: 'Claim only tasks of these capabilities. Default: all that the agent offers.' }),
    needed_by: z.array(taskId).max(100).optional().meta({
      description:
        'With `capabilities`: suspended tasks. Also claim tasks of the capabilities that must run before these can end.',
    }),
    max: z.int().min(0).max(100).default(1).meta({
      description:
        'With 0, nothing is claimed, and tasks missing from `holding` are released. Send it when you stop claiming.',
    }),
    stopping: z.boolean().optional().meta({
      description:
        'With `max: 0`: this process is stopping. It then no longer counts as ready for its release and its tags.',
    }),
    validate_input: z.boolean().default(true).meta({
      description:
        "A task whose input does not match the capability's `parameters` fails instead of being returned. Set to false if the agent validates inputs itself.",
    }),
    wait_seconds: z.number().min(0).max(60).default(30).meta({ description: 'How long to wait if no task is ready.' }),
  }),
);
const claimed = gives(
  'ClaimedTasks',
  z.strictObject({
    tasks: z.array(
      z.strictObject({
        id: taskId,
        run: runId,
        key: z.string().meta({ description: 'The name of the task within its run. Empty if it is the only task.' }),
        capability: name,
        priority: z.enum(['P0', 'P1', 'P2', 'P3']),
        attempt: z.int(),
        max_attempts: z.int(),
        token,
        parameters: json,
        timeout_seconds: z.number().optional().meta({ description: 'The timeout of this attempt.' }),
        is_resumed: z.literal(true).optional().meta({ description: 'The task has waited, and has never failed.' }),
        grace_seconds: z.number().optional().meta({
          description:
            'Set if the task excludes others. At its timeout, extend the attempt by this much, and report when the handler has stopped.',
        }),
        deadline_at: z.string().optional(),
        ...task.pick({
          root: true,
          parent: true,
          step: true,
          tenant: true,
          labels: true,
          untrusted: true,
          defaults: true,
        }).shape,
        budgeted: z.boolean().optional().meta({ description: 'Set if the root of the task has a budget.' }),
        locks: z
          .array(z.string())
          .optional()
          .meta({ description: 'The locks that the task holds. Extend the attempt for as long as its handler runs.' }),
        limits: z
          .array(z.string())
          .optional()
          .meta({ description: 'The limits that the task counts towards. Lend their slots while it waits for tasks.' }),
        passages: z
          .array(z.strictObject({ segment: z.string(), count: z.int(), crc: z.int() }))
          .optional()
          .meta({ description: 'The kept chunks that earlier attempts emitted outside steps, in order.' }),
        traceparent: z.string().meta({
          description: 'Send this header with requests made for the task, to include them in its trace.',
        }),
        trace_extras: traceExtras.optional(),
      }),
    ),
  }),
);

export const claimTasks = route({
  method: 'POST',
  path: '/agents/{agent_id}/claim',
  id: 'claimTasks',
  tag: 'agents',
  scope: OF_AGENT,
  summary: 'Claim tasks, or wait for one',
  description:
    'Returns the most urgent tasks first, or an empty list if the wait times out. An open claim request also counts as a heartbeat.',
  role: 'agent',
  params: z.strictObject({ agent_id: agentName }),
  body: claimRequest,
  ofAgent: ({ params }) => params.agent_id,
  responses: { 200: { description: 'The claimed tasks.', schema: claimed } },
  errors: [
    'AGENT_NOT_FOUND',
    'AGENT_REPLACED',
    'CLAIM_REPLACED',
    'BROKER_UNAVAILABLE',
    'TOPOLOGY_MISSING',
    'OVERLOADED',
  ],
  async handle({ client, params: { agent_id }, body, principal, signal }) {
    const agents = httpAgentsOf(client.instance);
    const { wait_seconds, validate_input: validatesInput, needed_by: neededBy, ...rest } = body;
    const request = {
      ...rest,
      validatesInput,
      neededBy,
      waitMs: wait_seconds * 1000,
      bound: allowedCapabilities(principal),
    };
    const { holder, tasks } = await agents.claim(agent_id, request, signal);
    return { ...ok({ tasks }), onUndelivered: () => agents.giveBack(holder, tasks) };
  },
});
