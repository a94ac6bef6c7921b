// Live events over HTTP, in memory: stream content, resumption, filtering and access.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { connect as connectTcp } from 'node:net';
import type { WebSocket } from 'ws';
import { Unauthenticated } from '../../../src/core/access/errors.js';
import type { Authenticator } from '../../../src/core/access/store.js';
import { type Client, connect } from '../../../src/index.js';
import { type Dialing, dial as dialAt, type Opened } from '../../support/event-socket.js';
import { EventReader } from '../../support/event-source.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

let client: Client;
let http: Caller;
const readers: EventReader[] = [];
const sockets: WebSocket[] = [];

async function open(settings: object = {}, options: Parameters<typeof serving>[1] = {}): Promise<void> {
  const prefix = `t-${randomBytes(6).toString('hex')}`;
  client = await connect({
    memory: true,
    settings: { MUSTER_PREFIX: prefix, MUSTER_LOG_LEVEL: 'silent', ...settings },
  });
  http = await serving(client, options);
}
afterEach(async () => {
  for (const reader of readers.splice(0)) reader.stop();
  for (const socket of sockets.splice(0)) socket.terminate();
  await http.stop();
  await client.close();
});

const read = (query = '', url = http.api.url): EventReader => {
  const reader = new EventReader(() => `${url}/api/v1/events${query}`);
  readers.push(reader);
  return reader;
};
const publish = (topic: string, data: unknown = null) => client.publish(topic, data);
/** Resolves once all previously published events are stored. */
async function kept(count: number): Promise<void> {
  await eventually(
    () => client.instance.ports.feed.read('0', 10_000),
    (entries) => entries !== 'lost' && entries.filter(({ event }) => event.startsWith('my.')).length === count,
  );
}
const mine = ({ received }: EventReader) => received.filter(({ event }) => event.startsWith('my.'));

describe('a stream of server-sent events', () => {
  it('sends each event with its id, name and data, in order', async () => {
    await open();
    const reader = read('?after=0');
    for (let i = 0; i < 50; i++) await publish('my.topic', { i, text: 'a\nb\r\u2028' });
    await reader.until(() => mine(reader).length === 50);
    const events = mine(reader);
    expect(events.map(({ data }) => JSON.parse(data).data.i)).toEqual(events.map((_, i) => i));
    expect(JSON.parse(events[0]!.data)).toMatchObject({ event: 'my.topic', data: { text: 'a\nb\r\u2028' } });
    const seqs = reader.received.map(({ id }) => Number(id.split('-')[0]));
    expect(seqs).toEqual(seqs.map((_, i) => seqs[0]! + i));
    expect(reader.comments[0]).toBe('listening');
  });

  it('resumes after the id given by header or query', async () => {
    await open();
    for (let i = 0; i < 5; i++) await publish('my.topic', { i });
    await kept(5);
    const all = read('?after=0&pattern=my.*');
    await all.until(() => all.received.length === 5);
    const { id } = all.received[1]!;
    const byQuery = read(`?pattern=my.*&after=${id}`);
    const byNumber = read(`?pattern=my.*&after=${id.split('-')[0]}`);
    const byHeader = read('?pattern=my.*&after=0');
    byHeader.lastId = id;
    for (const reader of [byQuery, byNumber]) {
      await reader.until(() => reader.received.length === 3);
      expect(reader.received).toEqual(all.received.slice(2));
    }
    const response = await fetch(`${http.api.url}/api/v1/events?pattern=my.*&after=0`, {
      headers: { 'last-event-id': id },
    });
    const text = response.body!.pipeThrough(new TextDecoderStream()).getReader();
    let seen = '';
    while (!seen.includes(`id: ${all.received[4]!.id}`)) seen += (await text.read()).value;
    expect(seen).not.toContain(`id: ${id}\nevent`);
    expect(seen).toContain(`id: ${all.received[2]!.id}\nevent: my.topic\ndata: {`);
    await text.cancel();
  });

  it('sends only new events if no id is given', async () => {
    await open();
    await publish('my.old');
    await kept(1);
    const reader = read();
    await reader.until(() => reader.comments.includes('listening'));
    await publish('my.new');
    await reader.until(() => mine(reader).length > 0);
    expect(mine(reader).map(({ event }) => event)).toEqual(['my.new']);
  });

  it.each([0, 1])(
    'sends its position immediately, so that a reader disconnected before the first of %i or more events misses none',
    async (before) => {
      await open();
      for (let i = 0; i < before; i++) await publish('my.old');
      await kept(before);
      const reader = read('?pattern=my.*');
      await reader.until(() => reader.lastId !== '');
      const from = reader.lastId;
      reader.stop();
      await publish('my.new');
      await kept(before + 1);
      // As a browser does with the header Last-Event-ID.
      const again = read(`?pattern=my.*&after=${from}`);
      await again.until(() => again.received.length > 0);
      expect(again.received.map(({ event }) => event)).toEqual(['my.new']);
    },
  );

  it('omits events that do not match the filter', async () => {
    await open();
    const task = await client.submit('mill', {});
    const other = await client.submit('bake', {});
    const byTask = read(`?after=0&task=${task.id}`);
    const byCapability = read('?after=0&capability=bake&pattern=task.%23');
    await byTask.until(() => byTask.received.some(({ event }) => event === 'task.dispatched'));
    await byCapability.until(() => byCapability.received.some(({ event }) => event === 'task.dispatched'));
    expect(byTask.received.every(({ data }) => JSON.parse(data).task === task.id)).toBe(true);
    expect(byCapability.received.every(({ data }) => JSON.parse(data).task === other.id)).toBe(true);
  });

  it('reports trimmed events, and events lost before they were stored', async () => {
    await open();
    await publish('my.topic');
    await kept(1);
    const { feed } = client.instance.ports;
    const ahead = read('?after=900-1700000000000');
    await ahead.until(() => ahead.received.length > 0);
    expect(ahead.received[0]!.event).toBe('gap');
    const gap = JSON.parse(ahead.received[0]!.data);
    expect(gap).toEqual({ event: 'gap', reason: 'rewound', to: expect.any(Number) });
    expect(ahead.received[0]!.id.split('-')[0]).toBe(String(gap.to));
    await publish('my.next');
    await ahead.until(() => mine(ahead).length > 0);
    await feed.append([
      { event: 'my.own', text: '{"event":"my.own"}', source: 'x', number: 1, redelivered: false },
      { event: 'my.own', text: '{"event":"my.own"}', source: 'x', number: 4, redelivered: false },
    ]);
    await ahead.until(() => mine(ahead).length === 3);
    const lost = ahead.received.filter(({ event }) => event === 'gap')[1];
    expect(JSON.parse(lost!.data)).toEqual({ event: 'gap', reason: 'lost', source: 'x', lost: 2 });
  });

  it('is limited in number, and is released when its reader disconnects', async () => {
    await open({ MUSTER_API_STREAMS: 2 });
    const [one, two] = [read(), read()];
    await one.until(() => one.comments.includes('listening'));
    await two.until(() => two.comments.includes('listening'));
    expect((await http.ask('GET /api/v1/events')).body).toMatchObject({ status: 503, code: 'OVERLOADED' });
    const gauges = async () => (await http.ask('GET /metrics')).text.match(/^muster_streams.*$/gm);
    const open2 = ['muster_streams_open{kind="sse"} 2', 'muster_streams_open{kind="websocket"} 0'];
    expect(await gauges()).toEqual(['muster_streams_allowed 2', ...open2]);
    one.stop();
    const three = read();
    await three.until(() => three.comments.includes('listening'));
  });

  it.each([
    ['?after=x', 'INVALID_INPUT'],
    ['?after=1-', 'INVALID_INPUT'],
    [`?after=${'9'.repeat(30)}`, 'INVALID_INPUT'],
    ['?pattern=a..b', 'INVALID_INPUT'],
    ['?pattern=%23%2A', 'INVALID_INPUT'],
    [`?pattern=${'%23.'.repeat(120)}%23`, 'INVALID_INPUT'],
    ['?pattern=(a%2B)%2B%24', 'INVALID_INPUT'],
    ['?task=a.b.c', 'INVALID_INPUT'],
    ['?what=1', 'INVALID_INPUT'],
  ])('rejects %s', async (query, code) => {
    await open();
    expect((await http.ask(`GET /api/v1/events${query}`)).body).toMatchObject({ code });
  });

  it('serves a pathological pattern like any other', async () => {
    await open();
    const reader = read(`?after=0&pattern=${encodeURIComponent(`${'#.a.'.repeat(48)}#`)}`);
    const other = read('?after=0&pattern=my.*');
    for (let i = 0; i < 20; i++) await publish(`my.${'a.'.repeat(45)}b`);
    await publish('my.end');
    await other.until(() => other.received.length === 1);
    expect(mine(reader)).toEqual([]);
  });

  it('is unavailable without a stored feed', async () => {
    await open({ MUSTER_FEED_LENGTH: 0 });
    expect((await http.ask('GET /api/v1/events')).body).toMatchObject({ status: 501, code: 'NOT_SUPPORTED' });
  });

  it('ends with a resume position when the API stops', async () => {
    await open();
    const reader = read('?after=0');
    await publish('my.topic');
    await reader.until(() => mine(reader).length === 1);
    const stopping = http.stop();
    await reader.until(() => reader.ended > 0);
    reader.stop();
    await stopping;
    expect(reader.comments.at(-1)).toBe(`the API is stopping; resume after ${reader.received.at(-1)!.id}`);
  });

  it('applies backpressure to a stalled reader without affecting others', async () => {
    await open();
    const { port } = new URL(http.api.url);
    const lazy = connectTcp(Number(port), '127.0.0.1');
    lazy.write('GET /api/v1/events?after=0 HTTP/1.1\r\nhost: 127.0.0.1\r\n\r\n');
    lazy.pause();
    const reader = read('?after=0&pattern=my.*');
    const text = 'x'.repeat(8000);
    for (let i = 0; i < 1500; i++) {
      await publish('my.topic', { i, text });
      if (i % 100 === 99) await kept(i + 1);
    }
    await reader.until(() => reader.received.length === 1500);
    // The reader finally reads, and nothing was dropped.
    let bytes = 0;
    let tail = '';
    lazy.on('data', (chunk: Buffer) => {
      bytes += chunk.length;
      tail = (tail + chunk.toString()).slice(-20_000);
    });
    lazy.resume();
    await eventually(
      () => tail.includes('"i":1499'),
      (seen) => seen,
      { withinMs: 20_000 },
    );
    expect(bytes).toBeGreaterThan(1500 * 8000);
    lazy.destroy();
  });
});

describe('a WebSocket', () => {
  async function dial(query = '', dialing: Dialing = {}): Promise<Opened> {
    const opened = await dialAt(http.api.url, query, dialing);
    sockets.push(opened.socket);
    return opened;
  }
  const refusal = (dialing: Promise<Opened>) =>
    dialing.then(
      () => 'opened',
      (error: Error) => error.message,
    );

  it('sends the same events as a stream, and resumes after an id', async () => {
    await open();
    for (let i = 0; i < 5; i++) await publish('my.topic', { i });
    const reader = read('?after=0&pattern=my.*');
    await reader.until(() => reader.received.length === 5);
    const { said } = await dial('?after=0&pattern=my.*');
    await eventually(
      () => said.length,
      (count) => count === 5,
    );
    expect(said.map(({ id, event, data }) => ({ id, event, data: JSON.stringify(data) }))).toEqual(reader.received);
    expect(said.map(({ seq }) => `${seq}`)).toEqual(said.map(({ id }) => id.split('-')[0]));
    const later = await dial(`?pattern=my.*&after=${said[2]!.id}`);
    await eventually(
      () => later.said.map(({ data }) => data.data!.i),
      (seen) => seen.length === 2 && seen[0] === 3,
    );
  });

  it('accepts several patterns, any of which may match', async () => {
    await open();
    for (const topic of ['their.first', 'your.first', 'my.first']) await publish(topic);
    await kept(1);
    const reader = read('?after=0&pattern=my.*&pattern=your.*');
    await reader.until(() => reader.received.length === 2);
    const { socket, said } = await dial('?after=0&pattern=my.*&pattern=your.*');
    const count = () => said.length;
    await eventually(count, (n) => n === 2);
    socket.send(JSON.stringify({ type: 'subscribe', pattern: ['their.*', 'my.*'], after: '0' }));
    await eventually(count, (n) => n === 4);
    expect(said.map(({ event }) => event)).toEqual(['your.first', 'my.first', 'their.first', 'my.first']);
  });

  it('starts at the position of a subscription that was immediately replaced', async () => {
    await open();
    for (let i = 0; i < 3; i++) await publish('my.topic', { i });
    await kept(3);
    const { socket, said } = await dial('?pattern=none');
    socket.send(JSON.stringify({ type: 'subscribe', pattern: 'your.*', after: '0' }));
    socket.send(JSON.stringify({ type: 'subscribe', pattern: 'my.*' }));
    await eventually(
      () => said.length,
      (count) => count === 3,
    );
  });

  it('switches to another subscription on request', async () => {
    await open();
    for (let i = 0; i < 3; i++) await publish('my.topic', { i });
    await kept(3);
    const { socket, said } = await dial('?pattern=none');
    socket.send(JSON.stringify({ type: 'subscribe', pattern: ['my.*', 'no.such'], after: '0' }));
    await eventually(
      () => said.length,
      (count) => count === 3,
    );
    socket.send(JSON.stringify({ type: 'subscribe', pattern: 'your.*' }));
    socket.send(JSON.stringify({ type: 'subscribe', pattern: 'my.end' }));
    await publish('my.end');
    await eventually(
      () => said.map(({ event }) => event),
      (seen) => seen.length === 4 && seen[3] === 'my.end',
    );
    socket.send(JSON.stringify({ type: 'subscribe', after: '900-1' }));
    await eventually(
      () => said.at(-1)?.event,
      (event) => event === 'gap',
    );
  });

  it('sends the newest event at most once per interval', async () => {
    await open();
    const { said } = await dial('?pattern=my.*&pattern=your.*&every=100');
    for (let i = 1; i <= 300; i++) await publish('my.topic', { i });
    await publish('no.topic', { i: 301 });
    await eventually(
      () => said.at(-1)?.data.data?.i,
      (i) => i === 300,
    );
    expect(said.length).toBeLessThan(300);
    const slow = await dial('?pattern=my.*&every=60000');
    await publish('my.other', { i: 0 });
    await eventually(
      () => said.at(-1)?.event,
      (event) => event === 'my.other',
    );
    await eventually(
      () => slow.said.length,
      (count) => count > 0,
    );
    expect(slow.said.map(({ event }) => event)).toEqual(['my.other']);
    // A new subscription does not wait for the interval to end.
    slow.socket.send(JSON.stringify({ type: 'subscribe', pattern: 'your.*' }));
    await eventually(
      () => publish('your.next').then(() => slow.said.at(-1)?.event),
      (event) => event === 'your.next',
    );
  });

  it.each(['no JSON', '{"type":"subscribe","pattern":"a..b"}', '{"type":"fly"}', 'x'.repeat(5000)])(
    'is closed by %j',
    async (text) => {
      await open();
      const { socket, closed } = await dial();
      socket.send(text);
      expect([1008, 1009]).toContain((await closed).code);
    },
  );

  it('closes with a resume position when the API stops', async () => {
    await open();
    const { said, closed } = await dial('?after=0&pattern=my.*');
    await publish('my.topic');
    await eventually(
      () => said.length,
      (count) => count === 1,
    );
    await http.stop();
    const { code, reason } = await closed;
    expect(code).toBe(1001);
    expect(reason).toMatch(/resume after \d+-\d+$/);
  });

  it('is rejected for foreign origins, other paths and invalid queries', async () => {
    await open();
    expect(await refusal(dial('', { headers: { origin: 'http://evil.example' } }))).toBe('401');
    expect(await refusal(dial('', { headers: { origin: http.api.url } }))).toBe('opened');
    expect(await refusal(dial('/more'))).toBe('404');
    expect(await refusal(dial('?after=x'))).toBe('422');
    const { port } = new URL(http.api.url);
    const raw = connectTcp(Number(port), '127.0.0.1');
    raw.write('GET //[ HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n');
    const [said] = (await once(raw, 'data')) as [Buffer];
    expect(said.toString()).toMatch(/^HTTP\/1.1 404 /);
    raw.destroy();
    expect((await http.ask('GET /api/v1/events/ws')).body).toMatchObject({ status: 426, code: 'UPGRADE_REQUIRED' });
  });

  it('drops a rejected client that does not close its end, so that the API can stop', async () => {
    await open();
    const { port } = new URL(http.api.url);
    const refused = [
      'GET /api/v1/events/ws?after=x HTTP/1.1\r\nhost: 127.0.0.1\r\nconnection: upgrade\r\nupgrade: websocket\r\n\r\n',
      'rubbish\r\n\r\n',
    ];
    const raws = refused.map((text) => {
      const raw = connectTcp({ port: Number(port), host: '127.0.0.1', allowHalfOpen: true });
      raw.on('error', () => undefined);
      raw.write(text);
      return raw;
    });
    await Promise.all(raws.map((raw) => once(raw, 'data')));
    await http.stop();
    for (const raw of raws) raw.destroy();
  });

  it('requires authentication', async () => {
    const authenticator: Authenticator = {
      async authenticate({ headers }) {
        if (headers.authorization === 'Bearer good') return { id: 'k', kind: 'key', roles: ['viewer'] };
        if (headers.authorization === 'Bearer idle') return { id: 'k', kind: 'key', roles: [] };
        throw Unauthenticated('there is no key');
      },
    };
    await open({}, { authenticator });
    expect(await refusal(dial())).toBe('401');
    expect(await refusal(dial('', { headers: { authorization: 'Bearer idle' } }))).toBe('403');
    expect(await refusal(dial('', { headers: { authorization: 'Bearer good' } }))).toBe('opened');
    const { socket } = await dial('', { protocols: ['muster.events', 'bearer.good'] });
    expect(socket.protocol).toBe('muster.events');
    expect(await refusal(dial('', { protocols: ['muster.events', 'bearer.bad'] }))).toBe('401');
    expect((await http.ask('GET /api/v1/events')).status).toBe(401);
  });
});
