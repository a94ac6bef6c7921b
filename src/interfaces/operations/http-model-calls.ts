// The operations with which HTTP agents charge their model calls at Muster's prices; see docs/guides/models.md.

import { z } from 'zod';
import { agentName, limitKey, name, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { statedScope } from '../../core/access/rules.js';
import { untrusted } from '../../core/queue/task/untrusted/contract.js';
import { isInScope } from '../../core/tasks/scope.js';
import { begin, begun, end, ended } from '../../integrations/ai/remote-contract.js';
import { beginCall, callingAttempt, callingRequest, endCall } from '../http-agents/model-calls.js';
import { fence, report } from './http-agents.js';
import { type Caller, operation } from './operation.js';
import { OF_AGENT } from './scoping.js';

const grant = gives('ModelCallGrant', begun);
const charge = gives('ModelCallCharge', ended);

const ofAttempt = fence.extend({
  outlasts_attempt: z.boolean().optional().meta({
    description:
      "For a request in a provider's batch: `key` names it within the task, and its reservation lasts until any attempt ends the call. Send it in both requests.",
  }),
});

const serving = z.strictObject({
  instance: z.string().min(1).max(200).meta({ description: 'From the registration.' }),
  request: z.strictObject({
    action: name,
    tenant: limitKey.optional().meta({ description: 'From the claim.' }),
    payer: taskId.optional().meta({ description: 'From the claim.' }),
    untrusted: untrusted.optional().meta({ description: 'From the request.' }),
    deadline: z.int().min(0).max(Date.UTC(9999, 0)).meta({ description: 'When the request times out, in Unix ms.' }),
  }),
});

type Serving = z.output<typeof serving>;

/** Nothing proves that a task has sent the request, so credentials with a stated scope can charge only the tasks of their scope. */
async function callerOf({ client: { instance }, origin }: Caller, { instance: holder, request }: Serving) {
  const { payer } = request;
  const scope = statedScope(origin?.scope);
  const mayCharge = !payer || !scope || (await isInScope(instance.ports.tasks, scope, payer));
  return callingRequest(instance, holder, mayCharge ? request : { ...request, payer: undefined });
}

const OF_REQUEST = {
  role: 'agent',
  scope: { ...OF_AGENT, calls: ({ request }: Serving) => [request.action] },
  params: z.strictObject({ agent_id: agentName }),
  ofAgent: ({ agent_id: id }: { readonly agent_id: string }): string => id,
} as const;

export const operations = [
  report(
    'begin-model-call',
    'beginModelCall',
    'Estimate the cost of a model call and reserve it, waiting if necessary',
    takes('ModelCallStart', ofAttempt.extend(begin.shape)),
    async (_, attempt, call, signal, instance) =>
      beginCall(instance, await callingAttempt(instance, attempt, true, call.outlasts_attempt), call, signal),
    {
      output: grant,
      answer: 'Whether the call may be made.',
      errors: ['BUDGET_SPENT', 'PRICE_UNKNOWN', 'SUSPENDED'],
    },
  ),
  report(
    'end-model-call',
    'endModelCall',
    'Charge the usage of a model call, and release its reservation',
    takes('ModelCallEnd', ofAttempt.extend(end.shape)),
    async (_, attempt, call, __, instance) =>
      endCall(instance, await callingAttempt(instance, attempt, false, call.outlasts_attempt), call),
    { output: charge, answer: 'What was charged.' },
  ),
  operation({
    ...OF_REQUEST,
    id: 'beginModelCallOfRequest',
    path: 'POST /agents/{agent_id}/requests/begin-model-call',
    summary: 'Estimate and reserve the cost of a model call for a request, waiting if necessary',
    input: takes('RequestModelCallStart', serving.extend(begin.shape)),
    output: grant,
    answer: 'Whether the call may be made.',
    errors: ['BUDGET_SPENT', 'PRICE_UNKNOWN'],
    run: async (caller, call) => beginCall(caller.client.instance, await callerOf(caller, call), call, caller.signal),
  }),
  operation({
    ...OF_REQUEST,
    id: 'endModelCallOfRequest',
    path: 'POST /agents/{agent_id}/requests/end-model-call',
    summary: 'Charge the usage of a model call for a request, and release its reservation',
    input: takes('RequestModelCallEnd', serving.extend(end.shape)),
    output: charge,
    answer: 'What was charged.',
    run: async (caller, call) => endCall(caller.client.instance, await callerOf(caller, call), call),
  }),
];
