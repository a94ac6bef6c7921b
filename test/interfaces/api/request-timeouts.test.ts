// Requests that arrive slowly, too slowly, or are not HTTP. Runs in memory on a manual clock.
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import { RECEIVE_TIMEOUT_MS } from '../../../src/interfaces/api/request-timeouts.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { RECORDS } from '../../contracts/published/records.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

let world: ManualWorld;
let http: Caller;
let socket: Socket;
let arrived: Socket;
let heard: string;
let kept: number;

beforeEach(async () => {
  world = await ManualWorld.open();
  http = await serving(world.client);
  kept = 0;
  world.client.instance.emitter.on(({ event }) => {
    if (event === 'letter.kept') kept += 1;
  });
  heard = '';
  const arriving = once(http.api.app.server, 'connection');
  socket = connectTcp(Number(new URL(http.api.url).port), '127.0.0.1');
  socket.on('error', () => undefined);
  socket.on('data', (data: Buffer) => {
    heard += data.toString('latin1');
  });
  [arrived] = (await arriving) as [Socket];
});
afterEach(async () => {
  socket.destroy();
  await world.until(http.stop());
  await world.close();
});

const head = (path: string, type: string, bytes: number): string =>
  [
    `POST /api/v1/${path} HTTP/1.1`,
    'host: 127.0.0.1',
    `content-type: ${type}`,
    `content-length: ${bytes}`,
    '',
    '',
  ].join('\r\n');

/** Advances the clock until a response arrives. */
async function answered(): Promise<{ status: number; closes: boolean; body: Record<string, unknown> }> {
  await eventually(
    () => {
      world.clock.advance(1000);
      return heard;
    },
    (seen) => /\r\n\r\n.*\}/s.test(seen),
  );
  const [, status] = /^HTTP\/1.1 (\d+)/.exec(heard)!;
  const body = heard.slice(heard.indexOf('\r\n\r\n') + 4);
  return { status: Number(status), closes: /\r\nconnection: close/i.test(heard), body: JSON.parse(body) };
}

function aLine(n: number): string {
  const [letter] = RECORDS['dead-letter']!.examples as [object];
  const id = `pr-${n}`;
  return `${JSON.stringify({ letter: { ...letter, id: `${id}:1`, task: id, run: id }, encoding: 'utf8', body: '{}' })}\n`;
}
const keptBy = (count: number) =>
  eventually(
    () => kept,
    (seen) => seen === count,
  );

it('keeps a connection whose requests are complete', async () => {
  const { headers } = await http.ask('GET /healthz');
  expect(headers.get('connection')).toBe('keep-alive');
});

it('responds with a timeout if the body does not arrive', async () => {
  const asked = once(http.api.app.server, 'request');
  socket.write(`${head('tasks', 'application/json', 100)}{"capability":`);
  await asked;
  expect(await answered()).toMatchObject({ status: 408, closes: true, body: { code: 'REQUEST_TOO_SLOW' } });
});

it('stops waiting for a body that was rejected before it was read', async () => {
  const { clock } = world;
  const after = clock.after.bind(clock);
  const waits: boolean[] = [];
  jest.spyOn(clock, 'after').mockImplementation((ms, callback) => {
    const cancel = after(ms, callback);
    const i = ms === RECEIVE_TIMEOUT_MS ? waits.push(true) - 1 : undefined;
    return () => {
      if (i !== undefined) waits[i] = false;
      cancel();
    };
  });
  expect(await http.ask('POST /register', { body: 'x'.repeat(1_100_000) })).toMatchObject({ status: 413 });
  await eventually(
    () => waits,
    ([isWaiting]) => isWaiting === false,
  );
});

it('accepts a line-by-line upload for as long as it makes progress', async () => {
  const lines = [1, 2, 3, 4].map(aLine);
  socket.write(head('dead-letters/import', 'application/x-ndjson', lines.join('').length));
  for (const [i, line] of lines.entries()) {
    socket.write(line);
    await keptBy(i + 1);
    world.clock.advance(20_000);
  }
  expect(await answered()).toMatchObject({ status: 200, body: { imported: 4 } });
});

it('ends a stalled upload, and reports its progress', async () => {
  socket.write(`${head('dead-letters/import', 'application/x-ndjson', 5000)}${aLine(1)}{"letter":`);
  await keptBy(1);
  const { status, closes, body } = await answered();
  expect([status, closes]).toEqual([200, true]);
  expect(body).toMatchObject({ imported: 1, stopped: { line: 2, code: 'REQUEST_TOO_SLOW' } });
});

it('reports headers that are too large', async () => {
  socket.write(`GET /healthz HTTP/1.1\r\nhost: 127.0.0.1\r\nx-large: ${'x'.repeat(20_000)}\r\n\r\n`);
  expect(await answered()).toMatchObject({ status: 431, closes: true, body: { code: 'HEADERS_TOO_LARGE' } });
});

it('responds with a timeout if the headers do not arrive', async () => {
  // Node's own clock is not mocked, so emit the error that it would raise.
  const late = Object.assign(new Error('Request timeout'), { code: 'ERR_HTTP_REQUEST_TIMEOUT' });
  http.api.app.server.emit('clientError', late, arrived);
  expect(await answered()).toMatchObject({ status: 408, closes: true, body: { code: 'REQUEST_TOO_SLOW' } });
});
