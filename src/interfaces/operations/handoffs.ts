// Operations on handoffs: request, list, accept and decline.

import { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import { directCalls } from '../../base/calls.js';
import { agentName, messageId, runId, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { handoff, handoffAddress, handoffId, handoffTerms, MAX_REASON } from '../../core/ports/handoffs/contract.js';
import { Handoffs, toHandoff } from '../../modules/collaboration/handoffs/client.js';
import { httpAgentsOf } from '../http-agents/agents.js';
import { token } from './http-agents.js';
import { operation, storeQuery } from './operation.js';
import { OF_AGENT, workOf } from './scoping.js';

const params = z.strictObject({ id: handoffAddress });
const by = agentName.optional().meta({ description: 'Your agent id. Default: the agent of the credentials.' });
const handoffsOf = (client: Client, agent = client.identity): Handoffs =>
  new Handoffs(client.instance, agent, directCalls, client.callerContext);
const ERRORS = ['HANDOFF_NOT_FOUND', 'HANDOFF_OVER', 'NOT_ASKED'];

const requestHandoff = operation({
  id: 'requestHandoff',
  path: 'POST /api/v1/collaboration/handoff/request',
  role: 'agent',
  scope: { ...OF_AGENT, calls: ({ capability }) => [capability] },
  summary: 'Request a handoff of a task that you are running',
  description:
    'Your attempt ends, and the task is suspended. If the handoff is accepted, the task is queued for the accepting agent. If it is declined or expires, the task is queued again under its current capability.',
  input: takes(
    'HandoffRequest',
    handoffTerms.extend({
      task: taskId,
      token,
      from: agentName.optional().meta({ description: 'Your agent id. Default: the agent of the credentials.' }),
      expires_seconds: z
        .number()
        .positive()
        .max(604_800)
        .default(300)
        .meta({ description: 'How long to wait for a response.' }),
    }),
  ),
  output: gives('HandoffAsked', z.strictObject({ id: handoffId, thread: runId, message: messageId })),
  answer: 'The handoff, the thread about it, and the message with the reason.',
  creates: {},
  errors: ['TASK_NOT_FOUND', 'LEASE_LOST', 'TOO_MANY_HANDOFFS'],
  ofAgent: ({ from }) => from,
  async run({ client }, { task, token: of, from = client.identity, expires_seconds: seconds, ...terms }) {
    const attempt = { agent: from, task, token: of };
    const { id, thread, message } = await httpAgentsOf(client.instance).askHandoff(attempt, terms, seconds * 1000);
    return { id, thread, message };
  },
});

const listHandoffs = storeQuery({
  id: 'listHandoffs',
  path: 'GET /api/v1/collaboration/handoff',
  command: 'handoff list',
  role: 'viewer',
  scope: { work: ({ task }) => [workOf(task)] },
  summary: 'List the handoffs of a task, oldest first',
  input: z.strictObject({ task: taskId }),
  output: gives('Handoffs', z.strictObject({ items: z.array(gives('Handoff', handoff)) })),
  answer: 'All handoffs of the task.',
  run: async ({ tasks }, { task }) => ({
    items: (await tasks.handoffs(task)).map((each, i) => toHandoff(task, i + 1, each)),
  }),
});

const acceptHandoff = operation({
  id: 'acceptHandoff',
  path: 'POST /api/v1/collaboration/handoff/{id}/accept',
  command: 'handoff accept',
  role: 'agent',
  summary: 'Accept a handoff from another agent',
  description: 'The task is queued for you, with its recorded steps and effects.',
  params,
  input: takes('HandoffAcceptance', z.strictObject({ by })),
  answer: 'The task is queued for you.',
  errors: ERRORS,
  ofAgent: ({ by: agent }) => agent,
  run: ({ client }, { id, by: agent }) => handoffsOf(client, agent).accept(id),
});

const declineHandoff = operation({
  id: 'declineHandoff',
  path: 'POST /api/v1/collaboration/handoff/{id}/decline',
  command: 'handoff decline',
  role: 'agent',
  summary: 'Decline a handoff from another agent',
  params,
  input: takes('HandoffRefusal', z.strictObject({ by, reason: z.string().max(MAX_REASON).optional() })),
  answer: 'The task resumes under its current capability.',
  errors: ERRORS,
  ofAgent: ({ by: agent }) => agent,
  run: ({ client }, { id, by: agent, reason }) => handoffsOf(client, agent).decline(id, reason),
});

export const operations = [requestHandoff, listHandoffs, acceptHandoff, declineHandoff];
