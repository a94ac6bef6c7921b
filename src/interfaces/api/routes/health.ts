// Liveness and readiness probes, and metrics. A RabbitMQ or Redis outage fails readiness but not liveness: the process
// reconnects automatically, and a restart would only delay that.
import { z } from 'zod';
import { probesOf } from '../../../app/telemetry/health.js';
import { gives } from '../../../base/validation/named-schemas.js';
import { ok, type Route, route } from '../route.js';

const alive = gives('Alive', z.strictObject({ status: z.literal('ok'), instance: z.string() }));
const ready = gives(
  'Ready',
  z.strictObject({
    status: z.enum(['ready', 'not_ready', 'closed']),
    instance: z.string(),
    broker: z.string(),
    missing: z.array(z.strictObject({ what: z.enum(['broker', 'store']), why: z.string() })),
  }),
);

export const healthRoutes: readonly Route[] = [
  route({
    method: 'GET',
    path: '/healthz',
    id: 'isAlive',
    tag: 'health',
    summary: 'Check liveness',
    description: 'Does not check RabbitMQ or Redis, because restarting Muster does not help during their outages.',
    role: 'anyone',
    responses: { 200: { description: 'The process is alive.', schema: alive } },
    handle: async ({ client }) => ok(probesOf(client.instance).alive().body),
  }),
  route({
    method: 'GET',
    path: '/readyz',
    id: 'isReady',
    tag: 'health',
    summary: 'Check readiness to serve requests',
    role: 'anyone',
    // Not strict: load balancers may add their own parameters.
    query: z.object({
      needs: z.literal('store').optional().meta({
        description:
          'store: report ready while Redis is available, even if RabbitMQ is down. Most of the API still works in that case.',
      }),
    }),
    responses: {
      200: {
        description: 'The process is connected to RabbitMQ and Redis, or to the server that `needs` selects.',
        schema: ready,
      },
      503: {
        description: 'The connections listed in `missing` are down. Muster reconnects automatically.',
        schema: ready,
      },
    },
    async handle({ client, query }) {
      const { ok: isReady, body } = await probesOf(client.instance, query.needs).ready();
      return { status: isReady ? 200 : 503, body };
    },
  }),
  route({
    method: 'GET',
    path: '/metrics',
    id: 'metrics',
    tag: 'health',
    summary: 'Get fleet and process metrics for Prometheus',
    role: 'viewer',
    headers: { accept: 'Selects the format: OpenMetrics if it is listed, otherwise the older Prometheus text format.' },
    responses: { 200: { description: 'The metrics.', content: 'text/plain; version=0.0.4; charset=utf-8' } },
    async handle({ services, headers }) {
      const { contentType, text } = await services.metrics.expose(String(headers.accept ?? ''));
      return { status: 200, body: text, headers: { 'content-type': contentType, vary: 'accept' } };
    },
  }),
];
