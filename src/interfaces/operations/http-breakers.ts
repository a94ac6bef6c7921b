// The operations with which HTTP agents call services under the fleet's circuit breakers; see docs/guides/breakers.md.
// The agent describes the call in both requests, so they may reach different API processes.

import { z } from 'zod';
import { propertyOf } from '../../base/errors/record.js';
import { reportedError } from '../../base/errors/schema.js';
import { agentName, name, taskId } from '../../base/names.js';
import { gives, takes } from '../../base/validation/named-schemas.js';
import { breakerRulesWith, limitsOf } from '../../core/policies/breakers/capability.js';
import { briefError } from '../../core/policies/breakers/circuit.js';
import { recordedLimits } from '../../core/policies/breakers/contract.js';
import { operation } from './operation.js';
import { OF_AGENT } from './scoping.js';

const OF_BREAKER = {
  role: 'agent',
  scope: OF_AGENT,
  params: z.strictObject({ agent_id: agentName, breaker: name }),
  ofAgent: ({ agent_id: id }: { readonly agent_id: string }): string => id,
} as const;

const admission = z.strictObject({
  probe: z.string().optional().meta({ description: 'Set if the call is the probe. Send it back with the result.' }),
  refusal: z.string().optional().meta({
    description: 'Set if the breaker is open: do not make the call, and fail with CIRCUIT_OPEN and this message.',
  }),
  retry_after_seconds: z.number().optional().meta({ description: 'With `refusal`: the time until the next probe.' }),
});

const ended = z.strictObject({
  result: z.enum(['succeeded', 'failed', 'released']).meta({
    description: 'released: the call was cancelled, and says nothing about the service.',
  }),
  error: reportedError.optional().meta({ description: 'The error of a failed call.' }),
  is_rejected: z
    .boolean()
    .default(false)
    .meta({ description: 'The service has refused the call, for example with a 4xx status.' }),
  seconds: z.number().min(0).max(604_800).default(0).meta({ description: 'How long the call took.' }),
  probe: z.string().max(300).optional().meta({ description: 'From the admission.' }),
  task: z
    .strictObject({ id: taskId, attempt: z.int().min(1) })
    .optional()
    .meta({ description: 'The attempt that has made the call. The retries of one task cannot open a breaker.' }),
  rules: z.strictObject(recordedLimits).default({}).meta({ description: 'Overrides the circuit breaker settings.' }),
});

const UNKNOWN_ERROR = { code: 'THROWN', message: 'no message' };

export const operations = [
  operation({
    ...OF_BREAKER,
    id: 'beginBreakerCall',
    path: 'POST /agents/{agent_id}/breakers/{breaker}/begin-call',
    summary: 'Ask whether a circuit breaker allows a call to its service',
    output: gives('BreakerAdmission', admission),
    answer: 'Whether the call may be made.',
    async run({ client }, { agent_id: by, breaker }) {
      const { breakers, id } = client.instance;
      await breakers.start();
      const probe = await breakers.admit(breaker, { by: `${by}@${id}` });
      if (!(probe instanceof Error)) return { probe: probe?.holder };
      const ms = propertyOf(propertyOf(probe, 'details'), 'retry_after_ms');
      return { refusal: probe.message, retry_after_seconds: typeof ms === 'number' ? ms / 1000 : undefined };
    },
  }),
  operation({
    ...OF_BREAKER,
    id: 'endBreakerCall',
    path: 'POST /agents/{agent_id}/breakers/{breaker}/end-call',
    summary: 'Report the result of a call to its circuit breaker',
    input: takes('BreakerCallEnd', ended),
    answer: 'Done.',
    async run({ client }, { breaker, result, probe, task: caller, is_rejected: isRejected, ...call }) {
      const { breakers } = client.instance;
      await breakers.start();
      const error = result === 'failed' ? briefError(call.error ?? UNKNOWN_ERROR) : undefined;
      if (probe !== undefined) return breakers.probed(breaker, probe, result, error);
      const rules = breakerRulesWith(breakers.rules, limitsOf({ breaker: call.rules }) || {});
      const ms = call.seconds * 1000;
      await breakers.countCall(breakers.circuit(breaker, { rules }), { result, error, ms, isRejected, caller });
    },
  }),
];
