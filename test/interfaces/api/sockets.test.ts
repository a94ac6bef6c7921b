// Live event WebSockets, in memory: limits on listeners, and which requests are upgraded.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp, type Socket } from 'node:net';
import type { Authenticator } from '../../../src/core/access/store.js';
import { type Client, connect } from '../../../src/index.js';
import { dial, type Opened } from '../../support/event-socket.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

let client: Client;
let http: Caller;
const sockets: Opened[] = [];
const raws: Socket[] = [];

async function open(options: Parameters<typeof serving>[1] = {}, settings: object = {}): Promise<void> {
  const prefix = `t-${randomBytes(6).toString('hex')}`;
  client = await connect({
    memory: true,
    settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent', ...settings },
  });
  http = await serving(client, options);
}
afterEach(async () => {
  for (const { socket } of sockets.splice(0)) socket.terminate();
  for (const raw of raws.splice(0)) raw.destroy();
  await http.stop();
  await client.close();
});

async function listen(query = ''): Promise<Opened> {
  const opened = await dial(http.api.url, query);
  sockets.push(opened);
  return opened;
}
/** A raw connection and the data received on it. */
function raw(): { readonly socket: Socket; heard(): string } {
  const socket = connectTcp(Number(new URL(http.api.url).port), '127.0.0.1');
  raws.push(socket);
  socket.on('error', () => undefined);
  let heard = '';
  socket.on('data', (data: Buffer) => {
    heard += data.toString('latin1');
  });
  return { socket, heard: () => heard };
}
const HANDSHAKE = [
  'GET /api/v1/events/ws HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: websocket',
  'sec-websocket-version: 13\r\nsec-websocket-key: AAAAAAAAAAAAAAAAAAAAAA==\r\n\r\n',
].join('\r\n');

describe('a flood of subscriptions', () => {
  const subscribe = (pattern: string): string => JSON.stringify({ type: 'subscribe', pattern });
  /** Resolves once everything sent so far has been processed. */
  const dealtWith = async ({ socket }: Opened): Promise<void> => {
    socket.ping();
    await once(socket, 'pong');
  };

  it('is rejected with an error beyond a limit, while the last accepted subscription is served', async () => {
    await open();
    const opened = await listen('?pattern=none');
    for (let i = 0; i < 59; i++) opened.socket.send(subscribe(`my.p${i}`));
    opened.socket.send(subscribe('my.*'));
    for (let i = 0; i < 5; i++) opened.socket.send(subscribe('your.*'));
    await dealtWith(opened);
    expect(opened.said).toHaveLength(5);
    for (const { event, data } of opened.said) {
      expect([event, data]).toEqual(['error', { code: 'RATE_LIMITED', message: expect.stringMatching(/retry in/) }]);
    }
    await client.publish('my.topic', { i: 1 });
    await eventually(
      () => opened.said.at(-1)?.event,
      (event) => event === 'my.topic',
    );
  });

  it('closes the socket if it continues', async () => {
    await open();
    const { socket, closed } = await listen('?pattern=none');
    for (let i = 0; i < 121; i++) socket.send(subscribe('my.*'));
    expect(await closed).toEqual({ code: 4429, reason: expect.stringMatching(/^RATE_LIMITED: /) });
  });

  it('causes one store read at a time, and none for superseded subscriptions', async () => {
    await open();
    const { feed } = client.instance.ports;
    const opened = await listen('?pattern=none');
    await dealtWith(opened);
    let letGo = (): void => undefined;
    const held = new Promise<void>((resolve) => {
      letGo = resolve;
    });
    const place = feed.place.bind(feed);
    const asked: string[] = [];
    const slow = jest.spyOn(feed, 'place').mockImplementation(async (seen) => {
      if (seen !== 'now') asked.push(seen);
      await held;
      return place(seen);
    });
    const ask = (after: number): void => opened.socket.send(JSON.stringify({ type: 'subscribe', after: `${after}` }));
    ask(1);
    await eventually(
      () => asked,
      (seen) => seen.length > 0,
    );
    for (let i = 2; i <= 50; i++) ask(i);
    await dealtWith(opened);
    expect(asked).toEqual(['1']);
    letGo();
    await eventually(
      () => asked,
      (seen) => seen.length > 1,
    );
    expect(asked).toEqual(['1', '50']);
    slow.mockRestore();
  });
});

it.each([
  ['OVERLOADED', { MUSTER_API_STREAMS: 1 }, 1013],
  ['NOT_SUPPORTED', { MUSTER_FEED_LENGTH: 0 }, 1008],
])('closes with %s, indicating whether a retry is allowed', async (code, settings, closed) => {
  await open({}, settings);
  await listen();
  expect(await (await listen()).closed).toEqual({ code: closed, reason: expect.stringMatching(`^${code}: `) });
});

/** Longer than any test, so that waiting for it fails the test. */
const NEVER = { MUSTER_DRAIN_MS: 86_400_000 };

describe('the API stops', () => {
  it('even if a listener does not acknowledge the close', async () => {
    await open({}, NEVER);
    const { socket, heard } = raw();
    socket.write(HANDSHAKE);
    await eventually(heard, (seen) => seen.includes('101 Switching'));
    await http.stop();
    expect(heard()).toContain('the API is stopping');
  });

  it('even if a listener is being authenticated', async () => {
    let letIn = (): void => undefined;
    const held = new Promise<void>((resolve) => {
      letIn = resolve;
    });
    let asked = false;
    const authenticator: Authenticator = {
      async authenticate() {
        asked = true;
        await held;
        return { id: 'k', kind: 'key', roles: ['viewer'] };
      },
    };
    await open({ authenticator }, NEVER);
    const dialing = dial(http.api.url);
    await eventually(
      () => asked,
      (seen) => seen,
    );
    const stopping = http.stop();
    letIn();
    expect((await (await dialing).closed).code).toBe(1001);
    await stopping;
  });
});

it('a stopping API drops a client whose authentication outlasts the drain', async () => {
  let isAsked = (): void => undefined;
  const asked = new Promise<void>((resolve) => {
    isAsked = resolve;
  });
  const authenticator: Authenticator = {
    authenticate() {
      isAsked();
      return new Promise(() => undefined);
    },
  };
  await open({ authenticator }, { MUSTER_DRAIN_MS: 50 });
  raw().socket.write(HANDSHAKE);
  await asked;
  await http.stop();
});

describe('a request to upgrade to another protocol', () => {
  const WISH = 'host: 127.0.0.1\r\nconnection: Upgrade, HTTP2-Settings\r\nupgrade: h2c\r\nhttp2-settings: AAMAAABk\r\n';
  const answers = (heard: string): string[] => [...heard.matchAll(/HTTP\/1.1 (\d+)/g)].map(([, status]) => status!);

  it('is served without the upgrade, including its body, every time', async () => {
    await open();
    const { socket, heard } = raw();
    const body = JSON.stringify({ capability: 'mill', parameters: { of: 'oats' } });
    const wanted: string[] = [];
    const say = async (text: string, ...statuses: string[]): Promise<void> => {
      socket.write(text);
      wanted.push(...statuses);
      await eventually(
        () => answers(heard()),
        (seen) => seen.length === wanted.length,
      );
    };
    for (let i = 0; i < 12; i++) await say(`GET /healthz HTTP/1.1\r\n${WISH}\r\n`, '200');
    const head = `POST /api/v1/tasks HTTP/1.1\r\n${WISH}content-type: application/json\r\n`;
    await say(`${head}content-length: ${body.length}\r\n\r\n${body}`, '201');
    await say('GET /healthz HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n', '200');
    expect(answers(heard())).toEqual(wanted);
  });

  it.each([
    ['GET /nothing', 'websocket', '404'],
    ['GET /healthz', 'websocket', '200'],
    ['POST /api/v1/events/ws', 'websocket', '405'],
    ['GET /api/v1/events/ws', 'h2c', '426'],
    ['GET /api/v1/events/ws', 'h2c, websocket', '426'],
  ])('gets an ordinary response: %s to %s', async (what, protocol, status) => {
    await open();
    const { socket, heard } = raw();
    socket.write(`${what} HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: ${protocol}\r\n\r\n`);
    await eventually(
      () => answers(heard()),
      (seen) => seen.length > 0,
    );
    expect(answers(heard())).toEqual([status]);
  });
});
