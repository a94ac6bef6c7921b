// Routes for live events; see docs/integrations/http.md. websocket-server.ts serves the WebSocket itself.

import { UpgradeRequired } from '../../../base/errors/http-errors.js';
import { UNBUFFERED } from '../../../base/net/sse.js';
import { validate } from '../../../base/validation/validate.js';
import { workOf } from '../../operations/scoping.js';
import { eventQuery, socketQuery, sseStream } from '../live-events.js';
import { resumeAfter } from '../output-stream.js';
import { type Route, route } from '../route.js';

const COMMON = {
  method: 'GET',
  tag: 'events',
  role: 'viewer',
  // live.selector() applies the scope to each event.
  scope: { work: ({ root }: { readonly root?: string | undefined }) => [workOf(root)] },
  query: eventQuery,
} as const;

export const eventRoutes: readonly Route[] = [
  route({
    ...COMMON,
    path: '/api/v1/events',
    id: 'streamEvents',
    summary: 'Stream events as they happen (server-sent events)',
    description:
      'Each event has an `id`. A client that reconnects with the last id, as browsers do, resumes where it left off. If events were lost, the stream sends `event: gap`. If the credentials expire or are revoked, it ends with `event: ended`.',
    headers: { 'last-event-id': 'The id of the last event received. Overrides `after`.' },
    responses: { 200: { description: 'An unbounded event stream.', content: 'text/event-stream' } },
    errors: ['OVERLOADED', 'NOT_SUPPORTED'],
    async handle({ services: { live }, query, headers, address, principal, signal }) {
      const { after, ...filter } = validate(
        eventQuery,
        { ...query, after: resumeAfter({ headers }, query.after) },
        'The last-event-id header',
      );
      const caller = { principal, credentials: { headers, address } };
      const allowed = live.open('sse', caller, signal);
      const [place, select] = await Promise.all([live.place(after), live.selector(filter, caller)]);
      return { status: 200, headers: UNBUFFERED, body: sseStream(live, place, select, allowed) };
    },
  }),
  route({
    ...COMMON,
    query: socketQuery,
    path: '/api/v1/events/ws',
    id: 'socketOfEvents',
    summary: 'Stream events over a WebSocket',
    description:
      'Requires the WebSocket upgrade headers. Each message is a JSON document; see docs/integrations/http.md.',
    responses: { 101: { description: 'The connection was upgraded to a WebSocket.' } },
    errors: ['UPGRADE_REQUIRED'],
    async handle() {
      throw UpgradeRequired('/api/v1/events/ws');
    },
  }),
];
