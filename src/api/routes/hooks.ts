// The endpoint of webhook triggers. The signature of a delivery replaces credentials.
import { z } from 'zod';
import { gives } from '../../base/validation/named-schemas.js';
import { triggerDelivery, triggerName } from '../../features/triggers/contract.js';
import { DeliveryFailed, DeliveryLimited } from '../../features/triggers/errors.js';
import { receiveWebhook } from '../../features/triggers/webhook.js';
import { ANY_TYPE } from '../body-parsers.js';
import { route } from '../route.js';

const received = gives('WebhookOutcome', triggerDelivery.pick({ outcome: true, reason: true, task: true }));

export const receiveHook = route({
  method: 'POST',
  path: '/hooks/{name}',
  id: 'receiveWebhook',
  tag: 'triggers',
  summary: 'Deliver a signed webhook to a trigger',
  description:
    'The signature replaces credentials. The response is sent after the work is stored, and a repeated delivery starts nothing.',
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
  },
  responses: {
    200: { description: 'The delivery is a duplicate, or the trigger ignores it.', schema: received },
    202: { description: 'The work is stored.', schema: received },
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
    const { retryInMs, ...delivered } = await receiveWebhook(client.instance, params.name, {
      header: (name) => [headers[name]].flat()[0] || undefined,
      body: (body as AsyncIterable<Buffer> | undefined) ?? [],
      traceparent,
    });
    const { outcome, reason = '' } = delivered;
    if (outcome === 'failed') throw DeliveryFailed(reason);
    if (retryInMs !== undefined) {
      const seconds = Math.ceil(retryInMs / 1000);
      throw DeliveryLimited(reason, seconds, { details: { retry_after_seconds: seconds } });
    }
    return { status: outcome === 'started' || outcome === 'sent' ? 202 : 200, body: delivered };
  },
});
