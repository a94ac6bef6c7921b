// API shutdown, in memory: it never waits for idle connections, and waits a bounded time for the rest.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import { z } from 'zod';
import { agent } from '../../../src/app/agent/define.js';
import { type Client, capability, connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

/** Longer than any test, so that waiting for it fails the test. */
const NEVER_MS = 86_400_000;

let client: Client;
let http: Caller;
const opened: Socket[] = [];

async function open(drainMs = NEVER_MS): Promise<void> {
  const settings = {
    MUSTER_PREFIX: `t-${randomBytes(6).toString('hex')}`,
    MUSTER_LOG_LEVEL: 'silent',
    MUSTER_DRAIN_MS: drainMs,
  };
  client = await connect({ memory: true, settings });
  http = await serving(client);
}
afterEach(async () => {
  for (const socket of opened.splice(0)) socket.destroy();
  await http.stop();
  await client.close();
});

interface Dialed {
  heard(): string;
  /** Everything received, once the connection is closed. */
  readonly whole: Promise<string>;
}
/** An HTTP/1.1 keep-alive connection. */
async function dial(text = ''): Promise<Dialed> {
  const arrived = once(http.api.app.server, 'connection');
  const socket = connectTcp(Number(new URL(http.api.url).port), '127.0.0.1');
  opened.push(socket);
  let heard = '';
  socket.on('data', (data: Buffer) => {
    heard += data.toString('latin1');
  });
  socket.on('error', () => undefined);
  const closed = new Promise((resolve) => socket.once('close', resolve));
  await arrived;
  socket.write(text);
  return { heard: () => heard, whole: closed.then(() => heard) };
}
const asking = (path: string): string => `GET /api/v1/${path} HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n`;
/** Resolves once a request for this route has reached its handler. */
function underway(reached: (route: string | undefined) => boolean): Promise<void> {
  return new Promise((resolve) => {
    http.api.app.server.on('request', ({ url }) => {
      if (reached(url)) resolve();
    });
  });
}

it('responds to waiting callers, and closes their connections', async () => {
  await open();
  const { id } = await client.submit('mill');
  const asked = underway((url) => url?.includes('/result') === true);
  const { whole } = await dial(asking(`tasks/${id}/result?wait=50`));
  await asked;
  await http.stop();
  expect(await whole).toMatch(/^HTTP\/1.1 202 .*\r\nconnection: close\r\n/is);
});

it('responds with the open vote to a caller that waits for its result', async () => {
  await open();
  const votes = '/api/v1/collaboration/votes';
  const { body: vote } = await http.ask(`POST ${votes}`, { body: { question: 'Ship?', voters: ['ann'] } });
  const asked = underway((url) => url?.includes('/result') === true);
  const response = http.ask(`GET ${votes}/${vote.id}/result`);
  await asked;
  await http.stop();
  expect(await response).toMatchObject({ status: 200, body: vote });
});

it('closes a connection after ending its event stream', async () => {
  await open();
  const { heard, whole } = await dial(asking('events'));
  await eventually(heard, (seen) => seen.includes('listening'));
  await http.stop();
  expect(await whole).toContain('the API is stopping');
});

it('does not wait for a connection that has sent no request', async () => {
  await open();
  const { whole } = await dial();
  await http.stop();
  expect(await whole).toBe('');
});

it("reports an unknown outcome to a caller that waits for an agent's response", async () => {
  await open();
  let isAsked = (): void => undefined;
  const asked = new Promise<void>((resolve) => {
    isAsked = resolve;
  });
  const over = new AbortController();
  const mill = capability('mill', { input: z.unknown(), output: z.unknown() }).handle(async () => {
    isAsked();
    await once(over.signal, 'abort');
  });
  const ann = await agent('ann', mill).start(client);
  const answer = http.ask('POST /api/v1/requests', { body: { target: 'ann', action: 'mill', timeout_seconds: 3600 } });
  await asked;
  await http.stop();
  expect(await answer).toMatchObject({ status: 502, body: { code: 'REQUEST_FAILED', details: { code: 'CLOSED' } } });
  expect((await answer).body.detail).toContain('the API is stopping');
  over.abort();
  await ann.stop();
});

it('disconnects a caller that outlasts the drain', async () => {
  await open(50);
  const asked = underway((url) => url?.endsWith('/import') === true);
  const upload = 'content-type: application/x-ndjson\r\ncontent-length: 1000\r\n\r\n{';
  const { whole } = await dial(
    asking('dead-letters/import').replace('GET', 'POST').replace('\r\n\r\n', `\r\n${upload}`),
  );
  await asked;
  await http.stop();
  expect(await whole).toBe('');
});
