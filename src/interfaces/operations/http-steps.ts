// The operations with which HTTP agents run durable steps; see docs/reference/http-workflows.md.

import { z } from 'zod';
import { agentName, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { VALUE_ERRORS } from '../../core/data/values/errors.js';
import { handoffTerms } from '../../core/ports/handoffs/contract.js';
import { httpAgentsOf } from '../http-agents/agents.js';
import {
  handOffResponse,
  onceFields,
  onceResponse,
  outlineResponse,
  resident,
  resumeFields,
  resumeResponse,
  turnFields,
  turnResponse,
  undoFields,
  undoResponse,
} from '../http-agents/steps/contract.js';
import type { HostRequest } from '../http-agents/steps/host.js';
import { instance, token } from './http-agents.js';
import { type Caller, operation } from './operation.js';
import { OF_AGENT } from './scoping.js';

const params = z.strictObject({ agent_id: agentName, task_id: taskId });
export const fence = z.strictObject({ token, instance });
type Given = z.output<typeof params> & z.output<typeof fence>;

export const ofAttempt = {
  role: 'agent',
  scope: OF_AGENT,
  params,
  carriesValues: true,
  errors: ['TASK_NOT_FOUND', 'LEASE_LOST'],
  ofAgent: ({ agent_id: agent }: Given): string => agent,
} as const;

/** A body lists many steps, and the engine applies the limits of their values to each. */
const STEP_LIST_BYTES = 16 * 1024 * 1024;

export const requestOf = ({ client, origin, signal }: Caller, given: Given): HostRequest => ({
  client,
  origin,
  signal,
  attempt: { agent: given.agent_id, task: given.task_id, token: given.token, instance: given.instance },
});

// The engine is loaded on first use, since most API processes never need it.
const turns = () => require('../http-agents/steps/turn.js') as typeof import('../http-agents/steps/turn.js');
const compensation = () => require('../http-agents/steps/undo.js') as typeof import('../http-agents/steps/undo.js');
const outlines = () => require('../http-agents/steps/outline.js') as typeof import('../http-agents/steps/outline.js');
const cached = () => require('../http-agents/steps/resume.js') as typeof import('../http-agents/steps/resume.js');
const effects = () => require('../http-agents/steps/effects.js') as typeof import('../http-agents/steps/effects.js');

const takeTurn = operation({
  ...ofAttempt,
  id: 'takeTurn',
  extraBytes: STEP_LIST_BYTES,
  path: 'POST /agents/{agent_id}/tasks/{task_id}/steps',
  summary: 'Begin, report and wait for the durable steps of an attempt',
  description: 'The first request of an attempt has no steps. A workflow sends `versions` in every request.',
  input: takes('Turn', fence.extend(turnFields)),
  output: gives('TurnResult', turnResponse),
  answer: 'What the code must do next.',
  errors: [...ofAttempt.errors, 'GUARD_ASKS'],
  run: (caller, given) => turns().takeTurn(requestOf(caller, given), given),
});

const resumeWorkflow = operation({
  ...ofAttempt,
  id: 'resumeCachedWorkflow',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/resume',
  summary: 'Resume or drop a suspended task whose code the agent has kept',
  description: 'Call it when a heartbeat lists the task in `recalled`.',
  input: takes('CachedResumption', fence.extend(resumeFields)),
  output: gives('CachedResumptionResult', resumeResponse),
  answer: 'Whether the code continues.',
  run: (caller, given) => cached().resume(requestOf(caller, given), given),
});

const awaitGuard = operation({
  ...ofAttempt,
  id: 'awaitGuard',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/guard',
  summary: 'Let a resident handler wait for the approval to read untrusted data',
  description: 'Call it when a request has failed with `GUARD_ASKS`, and then repeat that request.',
  input: takes('GuardWait', fence.extend({ resident: z.literal(true) })),
  output: gives('GuardWaitResult', z.strictObject({ resident: z.literal(true).optional() })),
  answer: 'With `resident`, the task is suspended. Otherwise the guard has decided.',
  async run(caller, given) {
    const isSuspended = await httpAgentsOf(caller.client.instance).awaitGuard(requestOf(caller, given).attempt);
    return isSuspended ? { resident: true } : {};
  },
});

const continueUndo = operation({
  ...ofAttempt,
  id: 'continueUndo',
  extraBytes: STEP_LIST_BYTES,
  path: 'POST /agents/{agent_id}/tasks/{task_id}/undo',
  summary: 'Get the next action of a task that compensates for a workflow',
  input: takes('UndoReport', fence.extend(undoFields)),
  output: gives('UndoAction', undoResponse),
  answer: 'What the code must do next.',
  run: (caller, given) => compensation().continueUndo(requestOf(caller, given), given),
});

const outlineSteps = operation({
  ...ofAttempt,
  id: 'outlineSteps',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/outline',
  summary: 'List the recorded steps of an attempt, without their results',
  input: takes('OutlineRequest', fence.extend({})),
  output: gives('Outline', outlineResponse),
  answer: 'The steps that have ended or are waiting, in the order of the history.',
  run: (caller, given) => outlines().outline(requestOf(caller, given)),
});

const recordEffect = operation({
  ...ofAttempt,
  id: 'recordEffect',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/once',
  summary: 'Look up or record the result of a side effect',
  input: takes('Effect', fence.extend(onceFields)),
  output: gives('RecordedEffect', onceResponse),
  answer: 'The first result that was recorded under the key, if any.',
  errors: [...ofAttempt.errors, 'BUDGET_SPENT', 'NOT_SUPPORTED', ...VALUE_ERRORS],
  run: (caller, given) => effects().once(requestOf(caller, given), given),
});

const handOffAttempt = operation({
  ...ofAttempt,
  id: 'handOffAttempt',
  path: 'POST /agents/{agent_id}/tasks/{task_id}/hand-off',
  scope: { ...OF_AGENT, calls: ({ capability }) => [capability] },
  summary: 'Hand off a task, or learn that its handoff was declined',
  description: 'A handler that runs again repeats the request, and gets the response to the first one.',
  input: takes(
    'DurableHandoff',
    fence.extend({
      ...handoffTerms.shape,
      ask: z.boolean().default(false).meta({ description: 'True if the receiver must accept the handoff.' }),
      expires_seconds: z
        .number()
        .positive()
        .max(366 * 86_400)
        .default(300),
      resident,
      call: z.int().min(1).default(1).meta({ description: "Counts the attempt's handoffs to this receiver." }),
    }),
  ),
  output: gives('DurableHandoffResult', handOffResponse),
  answer: 'The attempt has ended, or the handoff was declined.',
  errors: [...ofAttempt.errors, 'GUARD_ASKS'],
  run(caller, given) {
    const { capability, agent, reason, context, ask, expires_seconds } = given;
    const options = { agent, reason, context, ask, expiresMs: expires_seconds * 1000 };
    return effects().handOff(requestOf(caller, given), capability, options, given);
  },
});

export const operations = [
  takeTurn,
  resumeWorkflow,
  awaitGuard,
  continueUndo,
  outlineSteps,
  recordEffect,
  handOffAttempt,
];
