// The long-polling route through which HTTP agents claim requests. See docs/integrations/http-agents.md.

import { z } from 'zod';
import { agentName } from '../../../base/names.js';
import { gives, takes } from '../../../base/validation/named-schemas.js';
import { allowedCapabilities } from '../../../core/access/rules.js';
import { requestEvent } from '../../../core/messaging/requests/contract.js';
import { traceExtras } from '../../../core/tasks/contract.js';
import { httpAgentsOf } from '../../http-agents/agents.js';
import { instance } from '../../operations/http-agents.js';
import { pollFields } from '../../operations/http-messages.js';
import { OF_AGENT } from '../../operations/scoping.js';
import { ok, route } from '../route.js';

const claim = takes(
  'RequestClaim',
  z.strictObject({
    instance,
    ...pollFields,
    validate_input: z.boolean().default(true).meta({
      description:
        "A request that does not match the capability's `parameters` fails instead of being returned. Set to false if the agent validates inputs itself.",
    }),
    ack_broadcasts: z.boolean().default(false).meta({
      description:
        'Each broadcast has a `receipt`, and is delivered again unless the agent sends that to `events/ack` within 10 s.',
    }),
  }),
);
const claimed = gives(
  'ClaimedRequests',
  z.strictObject({
    requests: z.array(
      z.strictObject({
        request: requestEvent,
        reply_to: z.string().meta({ description: 'Send it with the response.' }),
        traceparent: z.string().meta({ description: 'Send it as this header with calls made for the request.' }),
        trace_extras: traceExtras.optional(),
        tenant: z
          .string()
          .optional()
          .meta({ description: 'Send it as `muster-tenant` with the calls for this request.' }),
        payer: z
          .string()
          .optional()
          .meta({ description: 'The task for which it was sent. Send it as `muster-payer`.' }),
        hold_seconds: z.number().optional().meta({
          description:
            'The caller waits for a free slot. A full agent may hold the request this long before it declines.',
        }),
        waited_seconds: z.number().optional().meta({ description: 'How long the caller has waited for a slot.' }),
        attempt: z.int().optional().meta({ description: 'Set if the caller retries failures.' }),
        call_id: z.string().optional().meta({ description: 'With `attempt`: the same in all attempts.' }),
        receipt: z.string().optional().meta({ description: 'With `ack_broadcasts`: acknowledge it on arrival.' }),
        may_repeat: z.boolean().optional().meta({ description: 'The agent may have received this broadcast before.' }),
        chain: z.string().meta({
          description:
            'Send it as the header `muster-chain` with such calls, so that MUSTER_MAX_HOPS ends cycles and an untrusted request marks them.',
        }),
      }),
    ),
  }),
);

export const claimRequests = route({
  method: 'POST',
  path: '/agents/{agent_id}/requests/claim',
  id: 'claimRequests',
  tag: 'agents',
  scope: OF_AGENT,
  summary: 'Claim requests, or wait for one',
  description: "For an agent that registered with `request_delivery: 'claim'`. A request is delivered at most once.",
  role: 'agent',
  params: z.strictObject({ agent_id: agentName }),
  body: claim,
  ofAgent: ({ params }) => params.agent_id,
  responses: { 200: { description: 'The requests, or none if the wait timed out.', schema: claimed } },
  errors: ['AGENT_NOT_FOUND', 'AGENT_REPLACED', 'BROKER_UNAVAILABLE', 'TOPOLOGY_MISSING', 'OVERLOADED'],
  async handle({ client, params, body, principal, signal }) {
    const requests = await httpAgentsOf(client.instance).claimRequests(params.agent_id, body.instance, {
      max: body.max,
      waitMs: body.wait_seconds * 1000,
      validatesInput: body.validate_input,
      acksBroadcasts: body.ack_broadcasts,
      bound: allowedCapabilities(principal),
      signal,
    });
    return ok({ requests });
  },
});
