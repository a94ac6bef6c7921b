// Resources are released when a caller disconnects before the response. Runs in memory.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import type { Authenticator } from '../../../src/core/access/store.js';
import { type Client, connect } from '../../../src/index.js';
import { longPoll } from '../../../src/interfaces/api/long-poll.js';
import { type Caller, serving } from '../../support/http.js';

const STREAMS = 3;
const ASKING = 'GET /api/v1/events HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n';

let client: Client;
let http: Caller;
const arrived: Socket[] = [];
/** Called when a caller's credentials are checked. Its result admits the caller. */
let look: () => Promise<void>;

beforeEach(async () => {
  arrived.length = 0;
  look = async () => undefined;
  client = await connect({
    memory: true,
    settings: {
      MUSTER_PREFIX: `t-${randomBytes(6).toString('hex')}`,
      MUSTER_LOG_LEVEL: 'silent',
      MUSTER_API_STREAMS: STREAMS,
    },
  });
  const authenticator: Authenticator = {
    async authenticate() {
      await look();
      return { id: 'ann', kind: 'key', roles: ['viewer'] };
    },
  };
  http = await serving(client, { authenticator });
  http.api.app.server.on('connection', (socket: Socket) => void arrived.push(socket));
});
afterEach(async () => {
  await http.stop();
  await client.close();
});

function dial(text: string): Socket {
  const socket = connectTcp(Number(new URL(http.api.url).port), '127.0.0.1');
  socket.write(text);
  return socket;
}

/** Opens one more stream and closes it immediately. */
async function statusOfStream(): Promise<number> {
  const leaving = new AbortController();
  const { status } = await fetch(`${http.api.url}/api/v1/events`, { signal: leaving.signal });
  leaving.abort();
  return status;
}

it('holds no stream for callers that disconnected during authentication', async () => {
  let [asked, letIn] = [0, (): void => undefined];
  const lookedUp = new Promise<void>((resolve) => {
    letIn = resolve;
  });
  let allAsk = (): void => undefined;
  const all = new Promise<void>((resolve) => {
    allAsk = resolve;
  });
  look = async () => {
    asked += 1;
    if (asked === STREAMS) allAsk();
    await lookedUp;
  };
  const callers = Array.from({ length: STREAMS }, () => dial(ASKING));
  await all;
  const gone = arrived.map((socket) => once(socket, 'close'));
  for (const caller of callers) caller.destroy();
  await Promise.all(gone);
  letIn();
  expect(await statusOfStream()).toBe(200);
});

it('holds no stream for requests that were pipelined behind another response', async () => {
  let asked = 0;
  let allAsk = (): void => undefined;
  const all = new Promise<void>((resolve) => {
    allAsk = resolve;
  });
  look = async () => {
    asked += 1;
    if (asked === STREAMS + 1) allAsk();
  };
  const { id } = await client.submit('mill');
  const caller = dial(ASKING.replace('events', `tasks/${id}/result?wait=50`) + ASKING.repeat(STREAMS));
  await all;
  const gone = once(arrived[0]!, 'close');
  caller.destroy();
  await gone;
  expect(await statusOfStream()).toBe(200);
});

it('does not start a wait for a caller that has already disconnected', async () => {
  const { id } = await client.submit('mill');
  const call = { client, signal: AbortSignal.abort() };
  expect(await longPoll(call, 50, (signal) => client.outcome(id, signal))).toBeUndefined();
});
