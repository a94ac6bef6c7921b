// A receiver of notifications on loopback, and a stored rule for tests of stores and pure functions.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';
import {
  type NotificationRuleSpec,
  notificationRuleSpec,
  type StoredRule,
} from '../../../../src/modules/automation/notifications/contract.js';
import { eventually } from '../../../support/eventually.js';

export const url_env = 'MUSTER_SECRET_TEST_URL';
export const URL_TOKEN = 'hidden-part-of-the-url';

export const storedRule = (spec: Partial<NotificationRuleSpec> = {}): StoredRule => ({
  spec: notificationRuleSpec.parse({ name: 'ops', on: ['task.dead'], url_env, ...spec }),
  setBy: 'ann',
  setAt: 0,
  isLocal: true,
  sealKey: 'key',
  revision: 0,
  since: 0,
  floor: 0,
  lastAt: {},
  outbox: [],
});

export interface Posted {
  readonly headers: Record<string, string>;
  readonly raw: string;
  readonly body: { type: string; data: { id: string; count: number; items: Record<string, unknown>[] } };
  readonly at: number;
}

/** Sets the variable `url_env` to its address. */
export async function openReceiver() {
  const posts: Posted[] = [];
  const server = createServer(async (request, response) => {
    const raw = await text(request);
    posts.push({ headers: request.headers as Posted['headers'], raw, body: JSON.parse(raw), at: Date.now() });
    receiver.respond(response);
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  process.env[url_env] = `http://127.0.0.1:${(server.address() as AddressInfo).port}/${URL_TOKEN}`;
  const count = (type: string) => posts.reduce((sum, { body }) => sum + (body.type === type ? body.data.count : 0), 0);
  const receiver = {
    posts,
    count,
    respond: (response: ServerResponse): unknown => response.end(),
    /** Waits until this many occurrences were posted. */
    got: (type: string, total: number) =>
      eventually(
        async () => count(type),
        (sum) => sum >= total,
      ),
    close() {
      delete process.env[url_env];
      server.close().closeAllConnections();
    },
  };
  return receiver;
}
export type Receiver = Awaited<ReturnType<typeof openReceiver>>;
