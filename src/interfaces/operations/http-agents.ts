// The operations with which HTTP agents report on their tasks; see docs/integrations/http-agents.md. Registration is in
// operations/registry.ts, and claiming in api/routes/claim.ts.

import { z } from 'zod';
import type { Instance } from '../../app/instance.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { httpAdviceFields, reportedAdvice } from '../../base/errors/reported-advice.js';
import { innerErrors, reportedError } from '../../base/errors/schema.js';
import { json } from '../../base/json/value.js';
import { agentName, taskId } from '../../base/names.js';
import { isoTime } from '../../base/time/clock.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { logLevel } from '../../core/data/output/logs/contract.js';
import { VALUE_ERRORS } from '../../core/data/values/errors.js';
import { amounts } from '../../core/policies/budgets/contract.js';
import { modelName } from '../../core/policies/costs/contract.js';
import { MAX_AWAITED } from '../../core/policies/limits/store.js';
import { lockMode, lockName } from '../../core/policies/locks/contract.js';
import { untrusted } from '../../core/queue/task/untrusted/contract.js';
import { addedByHandler, skipReason } from '../../core/tasks/contract.js';
import { outcomeOptions, recentOutcome } from '../../core/worker/outcomes/contract.js';
import { deferral, suspensionTerms } from '../../integrations/ai/remote-contract.js';
import { type AttemptRef, type HttpAgents, httpAgentsOf } from '../http-agents/agents.js';
import { deferralIn } from '../http-agents/budget.js';
import { resident } from '../http-agents/steps/contract.js';
import { type Operation, operation } from './operation.js';
import { OF_AGENT } from './scoping.js';

const params = z.strictObject({ agent_id: agentName, task_id: taskId });

export const instance = z.string().max(128).optional().meta({
  description:
    'The instance id from the registration. If given, the request fails once another process has registered as this agent.',
});
export const token = z
  .int()
  .min(0)
  .meta({ description: 'The token from the claim. A request with an older token is rejected.' });
const dependencies = gives('DependencyResults', z.record(z.string(), json));

/** The fields of every report. They protect a task from an agent that no longer holds it. */
export const fence = z.strictObject({ token, instance });
const progress = takes(
  'Progress',
  fence.extend({ fraction: z.number().min(0).max(1), note: z.string().max(500).optional() }),
);
const labels = takes('AddedLabels', fence.extend({ labels: addedByHandler }));
const warning = takes('Warning', fence.extend({ warning: z.string().min(1).max(2000) }));
const outage = takes(
  'OutageReport',
  fence.extend({
    error: z.string().max(2000).optional().meta({
      description: 'The last error, which `muster task why` shows for 40 s. Omit it when the wait has ended.',
    }),
    waited_ms: z.int().min(0).default(0),
  }),
);
const output = takes(
  'OutputBatch',
  fence.extend({
    batch: z.int().min(1).max(1_000_000_000).meta({
      description:
        'Numbers the requests of this attempt, from 1. Send them one at a time: a number that is not above the last one is ignored as a repeat.',
    }),
    chunks: z.array(json).max(1000).default([]).meta({ description: "Appended to the task's stream." }),
    step: z
      .strictObject({
        kind: z.enum(['step', 'once', 'node']),
        name: z.string().min(1).max(200),
        id: z.string().min(1).max(200).optional().meta({
          description: "Identifies the step if `name` does not. The failure of 'a' also discards 'a/1', and so on.",
        }),
        run: z.int().min(1).max(1_000_000_000).meta({ description: 'Numbers the runs of steps in this attempt.' }),
        state: z.enum(['running', 'done', 'failed']).default('running'),
      })
      .optional()
      .meta({ description: "The step that emitted the chunks. They outlast the attempt once its state is 'done'." }),
    passage: z
      .strictObject({
        run: z.int().min(1).max(1_000_000_000).meta({ description: 'Numbered together with the runs of steps.' }),
        count: z.int().min(1).meta({ description: 'The number of its chunks, including those of this batch.' }),
        crc: z.int().min(0).meta({ description: 'The CRC-32 of these chunks as lines of JSON.' }),
        keep: z.boolean().default(false).meta({ description: 'True if the chunks outlast the attempt.' }),
      })
      .optional()
      .meta({ description: 'For chunks outside steps that a later attempt may repeat. Ignored if `step` is set.' }),
    discard: z
      .array(z.string().regex(/^[0-9a-z]{1,16}\.[0-9a-z]{1,16}$/))
      .max(1000)
      .optional()
      .meta({ description: 'Segments of earlier attempts to discard first.' }),
    logs: z
      .array(
        z.strictObject({
          level: logLevel.default('info'),
          message: z.string(),
          fields: z.record(z.string(), json).optional(),
        }),
      )
      .max(250)
      .default([])
      .meta({ description: "Appended to the task's log." }),
  }),
);
const extension = takes(
  'Extension',
  fence.extend({
    seconds: z
      .number()
      .positive()
      .max(604_800)
      .meta({ description: 'The new time limit, counted from now. It is capped at the deadline of the task.' }),
  }),
);
const loan = takes(
  'SlotLoan',
  fence.extend({
    lend: z.boolean().meta({ description: 'True when a wait begins, and false when the last wait has ended.' }),
    awaited: z.array(taskId).max(MAX_AWAITED).default([]).meta({
      description: 'The tasks that the handler waits for. To add more, repeat the request with their ids.',
    }),
  }),
);
const loanState = gives(
  'SlotLoanState',
  z.strictObject({
    done: z.boolean().meta({
      description: 'False if the slots cannot be taken back yet: repeat the request after about 100 ms.',
    }),
  }),
);
const marking = takes('UntrustedMark', fence.extend({ ...untrusted.shape, resident }));
const completion = takes('Completion', fence.extend({ output: json.default(null) }));
const skipping = takes('Skip', fence.extend({ reason: skipReason }));
const failure = takes(
  'Failure',
  fence.extend({
    error: reportedError.extend(innerErrors),
    retryable: z.boolean().default(true).meta({ description: 'Set to false to fail the task without a retry.' }),
    ...httpAdviceFields,
  }),
);
const release = takes('Release', fence.extend({}));
const lockTicket = z.string().min(1).max(300);
const lock = takes(
  'LockWish',
  fence.extend({
    lock: lockName,
    mode: lockMode
      .default('exclusive')
      .meta({ description: 'A shared lock can have several holders, if all of them request shared mode.' }),
    wait_seconds: z
      .number()
      .min(0)
      .max(55)
      .default(30)
      .meta({ description: 'How long to wait for the lock. With 0, it is acquired only if it is free.' }),
    hold_seconds: z.number().min(1).max(3600).default(60).meta({
      description: 'The lock expires after this time. Repeat the request before then to renew it.',
    }),
    ticket: lockTicket.optional().meta({
      description:
        'Names this acquisition within the attempt. Acquisitions with different tickets exclude each other. Default: the attempt has one acquisition per lock and mode.',
    }),
    within: z.array(lockTicket).max(100).optional().meta({
      description: 'With `ticket`: the tickets of the acquisitions and lock steps that enclose this one.',
    }),
  }),
);
const taken = gives(
  'TakenLock',
  z.strictObject({
    fencing_token: z.int().optional().meta({
      description:
        'Increases with every grant. Send it with each write made under the lock. Absent if the lock is held by others: repeat the request, which keeps its position in the wait queue.',
    }),
    ends_at: z.string().optional(),
  }),
);
const unlock = takes(
  'LockRelease',
  fence.extend({
    lock: lockName,
    ticket: lockTicket.optional().meta({ description: 'The acquisition to end. Default: all of the attempt.' }),
  }),
);
const spending = takes(
  'Spending',
  fence.extend({
    used: amounts.meta({ description: 'Amounts by unit, such as { "tokens": 1200, "usd": 0.03 }.' }),
    model: modelName.optional(),
    key: z.string().min(1).max(100).optional().meta({
      description: 'Identifies this report within the attempt. If it is repeated within 15 minutes, it counts once.',
    }),
    step: z.string().min(1).max(200).optional().meta({
      description: 'The workflow step whose code reports. A budget that asks for more lets each running step finish.',
    }),
    ...suspensionTerms,
  }),
);
const reservationKey = z.string().min(1).max(100).meta({
  description: 'Names the reservation within the attempt. Use a new key for each reservation.',
});
const reservation = takes(
  'ReservationWish',
  fence.extend({
    key: reservationKey,
    amounts: amounts.meta({ description: 'The most that the call may cost, by unit.' }),
    ...suspensionTerms,
    wait_seconds: z
      .number()
      .min(0)
      .max(55)
      .default(30)
      .meta({ description: 'How long to wait for other reservations.' }),
  }),
);
const reserved = gives(
  'Reserved',
  z.strictObject({
    granted: z.boolean().meta({ description: 'False if other reservations are still in the way: repeat the request.' }),
    ...deferral,
  }),
);
const settlement = takes(
  'ReservationSettlement',
  fence.extend({
    key: reservationKey,
    estimated: z.boolean().optional().meta({ description: 'The call ended without reporting its usage.' }),
    used: amounts.meta({ description: 'The actual usage, by unit.' }),
    model: modelName.optional(),
  }),
);
const unreserve = takes('ReservationRelease', fence.extend({ key: reservationKey }));
const left = gives(
  'BudgetLeft',
  z.strictObject({
    left: z.record(z.string(), z.number()).meta({ description: 'The remaining budget, by unit.' }),
    ...deferral,
  }),
);

const ERRORS = ['TASK_NOT_FOUND', 'LEASE_LOST'];

const dependencyResults = operation({
  id: 'dependencyResults',
  path: 'GET /agents/{agent_id}/tasks/{task_id}/dependencies',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'Get the results of the dependencies of a claimed task',
  params,
  input: z.strictObject({
    token: z.coerce.number().int().min(0),
    key: z.string().max(256).optional().meta({ description: 'Only this dependency, which must have completed.' }),
    resident: z.enum(['true', 'false']).optional().meta({ description: resident.description }),
  }),
  output: dependencies,
  answer: 'The results of the completed dependencies, by key.',
  errors: [...ERRORS, 'NO_DEPENDENCY_RESULT', 'GUARD_ASKS', ...VALUE_ERRORS],
  ofAgent: ({ agent_id: id }) => id,
  run: ({ client }, given) =>
    httpAgentsOf(client.instance).dependencies(attemptOf({ ...given, resident: given.resident === 'true' }), given.key),
});

const ofTask = { task_id: taskId };
const results = takes(
  'ResultBatch',
  z.strictObject({
    results: z
      .array(
        z.discriminatedUnion('end', [
          completion.extend({ end: z.literal('complete'), ...ofTask }),
          skipping.extend({ end: z.literal('skip'), ...ofTask }),
          failure.extend({ end: z.literal('fail'), ...ofTask }),
          release.extend({ end: z.literal('release'), ...ofTask }),
          fence.extend({
            end: z.literal('timeout'),
            ...ofTask,
            ...failure.pick({ error: true, breaker_call: true }).shape,
          }),
        ]),
      )
      .max(100),
  }),
);
const refusals = gives(
  'RefusedResults',
  z.strictObject({
    refused: z.array(z.strictObject({ index: z.int(), code: z.string(), message: z.string(), retryable: z.boolean() })),
  }),
);

const endAttempts = operation({
  id: 'endAttempts',
  path: 'POST /agents/{agent_id}/results',
  role: 'agent',
  scope: OF_AGENT,
  summary: 'End several attempts',
  description:
    'Each entry acts like the route that its `end` names, independently of the others. `timeout` reports that the agent has enforced a time limit.',
  params: params.pick({ agent_id: true }),
  input: results,
  carriesValues: true,
  output: refusals,
  answer: 'The entries that were not stored, by their index, with the error of each.',
  ofAgent: ({ agent_id: id }) => id,
  async run({ client }, { agent_id, results }) {
    const agents = httpAgentsOf(client.instance);
    const end = (result: (typeof results)[number]): Promise<void> => {
      const attempt = attemptOf({ agent_id, ...result });
      if (result.end === 'complete') return agents.complete(attempt, result.output);
      if (result.end === 'skip') return agents.skip(attempt, result.reason);
      if (result.end === 'fail') return agents.fail(attempt, result.error, reportedAdvice(result));
      if (result.end === 'timeout') return agents.timeOut(attempt, result.error, reportedAdvice(result).breakerCall);
      return agents.release(attempt);
    };
    const refused = (await Promise.allSettled(results.map(end))).flatMap((outcome, index) => {
      if (outcome.status === 'fulfilled') return [];
      if (!(outcome.reason instanceof MusterError)) throw outcome.reason;
      const { code, message, retryable } = outcome.reason;
      return [{ index, code, message, retryable }];
    });
    return { refused };
  },
});

const recentOutcomes: Operation = {
  ...report(
    'outcomes',
    'readRecentOutcomes',
    'Read the recent failures, refusals and approval comments that a claimed task may learn from',
    takes('OutcomeQuery', fence.extend({ ...outcomeOptions.shape, resident })),
    async (agents, attempt, options) => ({ outcomes: await agents.recentOutcomes(attempt, options) }),
    {
      output: gives('RecentOutcomes', z.strictObject({ outcomes: z.array(recentOutcome) })),
      answer: 'Newest first. The list is not recorded, so read it in a step if a replay needs the same one.',
      errors: ['SUSPENDED', 'GUARD_ASKS'],
    },
  ),
  scope: { ...OF_AGENT, calls: ({ capabilities = [] }: z.output<typeof outcomeOptions>) => capabilities },
};

export const operations = [
  endAttempts,
  dependencyResults,
  recentOutcomes,
  report(
    'progress',
    'reportProgress',
    'Report the progress of an attempt',
    progress,
    (agents, attempt, { fraction, note }) => agents.progress(attempt, fraction, note),
  ),
  report('labels', 'addLabels', 'Add labels to a task', labels, (agents, attempt, body) =>
    agents.addLabels(attempt, body.labels),
  ),
  report('warn', 'reportWarning', 'Add a warning about its code to a task', warning, (agents, attempt, body) =>
    agents.warn(attempt, body.warning),
  ),
  report(
    'outage',
    'reportOutage',
    'Report that an attempt waits for a server',
    outage,
    (agents, attempt, { error, waited_ms }) => agents.outage(attempt, error, waited_ms),
  ),
  report(
    'output',
    'writeOutput',
    'Append chunks and log lines to a task',
    output,
    (agents, attempt, given) => agents.output(attempt, given),
    { errors: ['OUTPUT_TOO_LARGE'] },
  ),
  report(
    'untrusted',
    'markUntrusted',
    'Mark a task as untrusted, because its handler reads text from outside the fleet',
    marking,
    (agents, attempt, given) => agents.markPosted(attempt, untrusted.parse(given)),
    { errors: ['SUSPENDED', 'GUARD_ASKS'] },
  ),
  report('extend', 'extendAttempt', 'Extend the time limit of an attempt', extension, (agents, attempt, given) =>
    agents.extend(attempt, given.seconds * 1000),
  ),
  report(
    'lend',
    'lendSlots',
    'Lend the limit slots of an attempt while it waits for other tasks, or take them back',
    loan,
    async (agents, attempt, { lend, awaited }) => ({ done: await agents.changeLoan(attempt, lend, awaited) }),
    { output: loanState, answer: 'Whether the change has taken effect.' },
  ),
  report(
    'complete',
    'completeTask',
    'Complete a task with its result',
    completion,
    (agents, attempt, { output }) => agents.complete(attempt, output),
    { carriesValues: true },
  ),
  report(
    'skip',
    'skipBranch',
    'Skip a task and its dependents, without failing its run',
    skipping,
    (agents, attempt, given) => agents.skip(attempt, given.reason),
  ),
  report(
    'fail',
    'failTask',
    'Report a failed attempt; the retry policy decides what happens next',
    failure,
    (agents, attempt, reported) => agents.fail(attempt, reported.error, reportedAdvice(reported)),
  ),
  report(
    'release',
    'releaseTask',
    'Return a task to its queue; the attempt does not count',
    release,
    (agents, attempt) => agents.release(attempt),
  ),
  report(
    'lock',
    'takeLock',
    'Acquire a lock for an attempt, waiting if necessary',
    lock,
    async (agents, attempt, { lock, mode, ticket, within, wait_seconds: wait, hold_seconds: hold }, signal) => {
      const options = { lock, mode, ticket, within, waitMs: wait * 1000, holdMs: hold * 1000 };
      const held = await agents.lock(attempt, options, signal);
      return held === undefined ? {} : { fencing_token: held.token, ends_at: isoTime(held.endsAt!) };
    },
    {
      output: taken,
      answer: 'The lock, or an empty object if it is held by others.',
      errors: ['DEADLOCK', 'LOCK_LOST'],
    },
  ),
  report('unlock', 'releaseLock', 'Release a lock before the attempt ends', unlock, (agents, attempt, given) =>
    agents.unlock(attempt, given.lock, given.ticket),
  ),
  report(
    'spend',
    'reportSpending',
    'Report the budget usage of an attempt',
    spending,
    (agents, attempt, { used, model, step, key, ...terms }) => agents.spend(attempt, { used, model, step }, key, terms),
    { output: left, answer: 'The remaining budget.', errors: ['BUDGET_SPENT', 'SUSPENDED'] },
  ),
  report(
    'reserve',
    'reserveBudget',
    'Reserve part of the budget before a call, waiting if necessary',
    reservation,
    async (agents, attempt, { key, amounts, wait_seconds: wait, ...terms }, signal) => {
      const request = { key, amounts, waitMs: wait * 1000, terms };
      try {
        return { granted: await agents.reserve(attempt, request, signal) };
      } catch (error) {
        return { granted: false, ...deferralIn(error) };
      }
    },
    { output: reserved, answer: 'Whether the amounts are reserved.', errors: ['BUDGET_SPENT', 'SUSPENDED'] },
  ),
  report(
    'settle',
    'settleReservation',
    'Replace a reservation with the actual usage',
    settlement,
    async (agents, attempt, { key, used, model, estimated }) => ({
      left: await agents.settleReservation(attempt, key, { used, model, isEstimated: estimated }),
    }),
    { output: left, answer: 'The remaining budget.' },
  ),
  report('unreserve', 'releaseReservation', 'Give a reservation back', unreserve, (agents, attempt, { key }) =>
    agents.releaseReservation(attempt, key),
  ),
];

type Fence = z.output<typeof fence>;

/** An operation with which an agent reports on an attempt that it holds. */
export function report<B extends z.ZodType<Fence>>(
  verb: string,
  id: string,
  summary: string,
  input: B,
  handle: (
    agents: HttpAgents,
    attempt: AttemptRef,
    given: z.output<B>,
    signal: AbortSignal | undefined,
    instance: Instance,
  ) => Promise<unknown>,
  { errors = [], ...more }: Partial<Pick<Operation, 'output' | 'answer' | 'errors' | 'carriesValues'>> = {},
): Operation {
  return {
    id,
    path: `POST /agents/{agent_id}/tasks/{task_id}/${verb}`,
    role: 'agent',
    scope: OF_AGENT,
    summary,
    params,
    input,
    answer: 'Done.',
    ...more,
    errors: [...ERRORS, ...errors],
    ofAgent: ({ agent_id: agent }: z.output<typeof params>) => agent,
    needs: 'client',
    run: ({ client, signal }, given: z.output<typeof params> & z.output<B>) =>
      handle(httpAgentsOf(client.instance), attemptOf(given), given, signal, client.instance),
  };
}

function attemptOf(given: z.output<typeof params> & Fence & Pick<AttemptRef, 'resident'>): AttemptRef {
  const { agent_id: agent, task_id: task, token, instance, resident } = given;
  return { agent, task, token, instance, resident };
}
