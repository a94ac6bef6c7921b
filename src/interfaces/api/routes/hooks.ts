// The endpoint of webhook triggers. The signature of a delivery replaces credentials.

import { z } from 'zod';
import { measureJson } from '../../../base/json/parse.js';
import { COST_OF_READ_BYTE, COST_OF_READ_NODE } from '../../../base/process/memory-budget.js';
import { extrasIn } from '../../../base/telemetry/trace-extras.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { triggerDelivery, triggerName } from '../../../modules/automation/triggers/contract.js';
import { receiveWebhook } from '../../../modules/automation/triggers/webhook.js';
import { ANY_TYPE, type RawBody } from '../body-parsers.js';
import { route } from '../route.js';

const received = gives(
  'WebhookOutcome',
  triggerDelivery.pick({ outcome: true, reason: true, task: true }).extend({
    challenge: z.string().optional().meta({ description: "The response to Slack's check of the URL." }),
  }),
);

export const receiveHook = route({
  method: 'POST',
  path: '/hooks/{name}',
  id: 'receiveWebhook',
  tag: 'triggers',
  summary: 'Deliver a signed webhook to a trigger',
  description:
    'The signature replaces credentials. The response is sent after the delivery or its work is stored, and a repeated delivery starts nothing.',
  role: 'anyone',
  params: z.strictObject({ name: triggerName }),
  bodyType: ANY_TYPE,
  headers: {
    'x-hub-signature-256': "GitHub's signature of the body.",
    'x-github-delivery': "GitHub's id of the delivery.",
    'x-github-event': "GitHub's event type.",
    'webhook-signature': 'The signatures of a standard webhook.',
    'webhook-id': 'The id of a standard webhook.',
    'webhook-timestamp': 'When a standard webhook was signed, in seconds since 1970.',
    'x-gitlab-token': "GitLab's secret token.",
    'stripe-signature': "Stripe's timestamp and signatures.",
    'x-slack-signature': "Slack's signature.",
    'x-slack-request-timestamp': 'When Slack signed the body, in seconds since 1970.',
  },
  responses: {
    200: { description: 'The delivery is a duplicate, or the trigger ignores it.', schema: received },
    202: { description: 'The work is stored, or the delivery is stored to be processed later.', schema: received },
  },
  errors: [
    'TRIGGER_NOT_FOUND',
    'DELIVERY_REFUSED',
    'DELIVERY_FAILED',
    'UNREADABLE_REQUEST',
    'RATE_LIMITED',
    'SECRET_UNAVAILABLE',
    'STORE_UNAVAILABLE',
    'BROKER_UNAVAILABLE',
    'THROTTLED',
  ],
  async handle({ client, params, headers, body, traceparent }) {
    const { chunks = [], account } = (body as RawBody | undefined) ?? {};
    const delivered = await receiveWebhook(client.instance, params.name, {
      header: (name) => [headers[name]].flat()[0] || undefined,
      body: chunks,
      traceparent,
      traceExtras: extrasIn(headers),
      async beforeDecoding(bytes) {
        await account?.identify(`webhook ${params.name}`);
        account?.charge(Math.ceil(bytes * COST_OF_READ_BYTE));
      },
      beforeParsing: (json) => account?.charge(measureJson(json).nodes * COST_OF_READ_NODE),
    }).finally(() => account?.release());
    return {
      status: delivered.outcome === 'ignored' || delivered.outcome === 'duplicate' ? 200 : 202,
      body: delivered,
    };
  },
});
