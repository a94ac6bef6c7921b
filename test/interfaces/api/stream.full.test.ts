// The stream of a task over HTTP: resuming, pages, stream tokens and CORS.
import { DefaultChatTransport, readUIMessageStream, type UIMessage } from 'ai';
import { keysFor } from '../../../src/app/catalog.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { applyEntries, capability, type StreamEntry, workflow } from '../../../src/index.js';
import { ROUTES } from '../../../src/interfaces/api/routes.js';
import { serveMcp } from '../../../src/interfaces/mcp/serve.js';
import { dial } from '../../support/event-socket.js';
import { EventReader } from '../../support/event-source.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type Settings, type World, world } from '../../support/world.js';

const APP = 'https://app.example';

let fleet: World;
/** Two API processes that require credentials. */
let one: Caller;
let other: Caller;
const keys = { viewer: '', operator: '' };
const bearer = (credential: string) => ({ headers: { authorization: `Bearer ${credential}` } });

/** The handler of `say` waits at each null in its input until the test calls this. */
let proceed: () => Promise<void>;

async function api(settings: Settings = {}): Promise<Caller> {
  const client = await fleet.connect('client', settings);
  const { config, ports } = client.instance;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  return serving(client, { authenticator: openAccess(config, store, ports.clock, false) });
}

beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  const { clock, names, journal } = fleet.client.instance.ports;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  const desk = new ApiKeys({ store, journal, clock, names, actor: 'tester' });
  for (const role of ['viewer', 'operator'] as const) keys[role] = (await desk.create({ role, label: role })).key;
  [one, other] = [await api({ MUSTER_API_CORS_ORIGINS: `${APP}, http://localhost:3000` }), await api()];
  const waiting: (() => void)[] = [];
  proceed = async () => (await eventually(async () => waiting.shift(), Boolean))!();
  // Its input has the chunks of each attempt. All but the last attempt fail, and 'fail' ends the task.
  const say = capability('say', { retry: { base_ms: 1 }, breaker: false }).handle(async (input, { emit, attempt }) => {
    const attempts = input as unknown[][];
    for (const chunk of attempts[attempt - 1]!) {
      if (chunk === 'fail') throw Object.assign(new Error('db.internal is down'), { code: 'DOWN', retryable: false });
      await (chunk === null ? new Promise<void>((resolve) => waiting.push(resolve)) : emit(chunk));
    }
    if (attempt < attempts.length) throw new Error('flaky');
  });
  const parent = workflow('parent', async (_, flow) => {
    await flow.context.emit('top ');
    await flow.task('child', 'say', [['below']]);
  });
  await fleet.join('ann', [say, parent]);
});
afterAll(async () => {
  await Promise.all([one.stop(), other.stop()]);
  await fleet.close();
});

const say = async (...attempts: unknown[][]) => (await fleet.client.submit('say', attempts)).id;
const pathOf = (id: string, query = '') => `/api/v1/tasks/${id}/stream${query}`;
const withToken = async (id: string) => pathOf(id, `?token=${await fleet.client.streamToken(id)}`);
const entriesIn = (text: string): StreamEntry[] =>
  [...text.matchAll(/^data: (.*)$/gm)].map(([, json]) => JSON.parse(json!));
const textOf = (entries: readonly StreamEntry[]): string =>
  applyEntries(entries)
    .map(({ data }) => data)
    .join('');

/** Reads one event with an id, and disconnects. */
async function firstEvent(url: string, lastId: string | undefined) {
  const response = await fetch(url, { headers: lastId === undefined ? {} : { 'last-event-id': lastId } });
  if (response.status === 204) return undefined;
  let text = '';
  for await (const part of response.body!.pipeThrough(new TextDecoderStream())) {
    text += part;
    const [, id, data] = /id: (.*)\ndata: (.*)\n\n/.exec(text) ?? [];
    if (data !== undefined) return { id, entry: JSON.parse(data) as StreamEntry };
  }
  throw new Error(`The stream ended without an event: ${text}`);
}

describe('server-sent events', () => {
  it('give the exact text to a reader that is cut after each entry, through alternating API processes', async () => {
    const path = await withToken(await say(['wr', 'ong', null], ['é\n', '\ndata: x', '😀']));
    const entries: StreamEntry[] = [];
    for (let last: string | undefined; ;) {
      const event = await firstEvent((entries.length % 2 === 0 ? one : other).api.url + path, last);
      if (event === undefined) break;
      last = event.id;
      if (entries.push(event.entry) === 2) await proceed();
    }
    expect(entries.map(({ type }) => type).join(' ')).toBe('chunk chunk reset chunk chunk chunk end');
    expect(textOf(entries)).toBe('é\n\ndata: x😀');
  });

  it('continue at another API process when one stops', async () => {
    const path = await withToken(await say(['a', null, 'b']));
    const stopping = await api();
    let { url } = stopping.api;
    const reader = new EventReader(() => url + path);
    try {
      await reader.until(() => reader.received.length === 1);
      url = other.api.url;
      await stopping.stop();
      await proceed();
      await reader.until(() => reader.refused === 204);
    } finally {
      reader.stop();
    }
    expect(reader.received.map(({ data }) => JSON.parse(data))).toMatchObject([
      { data: 'a' },
      { data: 'b' },
      { type: 'end' },
    ]);
  });

  it.each([
    ['missing', '', 'TASK_NOT_FOUND'],
    [undefined, '?after=!', 'INVALID_INPUT'],
    [undefined, '?after=zzzzzzzzzz', 'OUTPUT_GONE'],
    [undefined, '?after=0&format=ai-sdk', 'INVALID_INPUT'],
  ])('are refused with a status for the task %s and the query %s', async (id, query, code) => {
    const { body } = await one.ask(`GET ${pathOf(id ?? (await say(['a'])), query)}`, bearer(keys.viewer));
    expect(body.code).toBe(code);
  });

  it("hide secrets from viewers, and a failure's details from the holders of tokens", async () => {
    const id = await say([{ password: 'hunter2' }, 'fail']);
    const read = async (credential: string) => entriesIn((await one.ask(`GET ${pathOf(id)}`, bearer(credential))).text);
    const error = { code: 'DOWN', message: 'db.internal is down' };
    await fleet.client.outcome(id);
    expect(await read(keys.operator)).toMatchObject([{ data: { password: 'hunter2' } }, { state: 'dead', error }]);
    expect(await read(keys.viewer)).toMatchObject([{ data: { password: '[redacted]' } }, { error }]);
    const hidden = expect.objectContaining({ error: { code: 'DOWN', message: 'The task failed.' } });
    expect((await read(await fleet.client.streamToken(id))).at(-1)).toEqual(hidden);
    expect(entriesIn(await (await fleet.client.streamResponse(id)).text()).at(-1)).toEqual(hidden);
  });
});

it('lists a stream in pages', async () => {
  const id = await say(['a', 'b', 'c', null]);
  const page = async (query: string) =>
    (await one.ask(`GET /api/v1/tasks/${id}/chunks?${query}`, bearer(keys.viewer))).body;
  const first = await eventually(
    () => page('limit=2'),
    ({ more }) => more,
  );
  const second = await page(`after=${first.next}`);
  expect([textOf(first.items), textOf(second.items), second.more]).toEqual(['ab', 'c', false]);
  expect(await page(`after=${second.next}`)).toEqual({ items: [], next: second.next, more: false });
  await proceed();
  await fleet.client.outcome(id);
  expect((await page(`after=${second.next}`)).items).toMatchObject([{ type: 'end', state: 'completed' }]);
});

describe('the format of the AI SDK', () => {
  async function messageOf(send: typeof fetch): Promise<UIMessage> {
    const stream = (await new DefaultChatTransport({ fetch: send }).reconnectToStream({ chatId: 'c' }))!;
    let last!: UIMessage;
    for await (last of readUIMessageStream({ stream, terminateOnError: true }));
    return last;
  }

  it('is the same from the API and from streamResponse()', async () => {
    const id = await say(['Hel', 'lo', { step: 1 }]);
    const url = `${one.api.url}${await withToken(id)}&format=ai-sdk`;
    const parts = [
      { type: 'text', text: 'Hello', state: 'done' },
      { type: 'data-chunk', data: { step: 1 } },
    ];
    for (const send of [() => fetch(url), () => fleet.client.streamResponse(id, { format: 'ai-sdk' })]) {
      expect(await messageOf(send)).toEqual({ id, role: 'assistant', parts });
      const response = await send();
      expect(response.headers.get('x-vercel-ai-ui-message-stream')).toBe('v1');
      expect(await response.text()).toMatch(/"finish"\}\n\ndata: \[DONE\]\n\n$/);
    }
  });

  it('hides what a token hides, which then opens no other format', async () => {
    const id = await say([{ type: 'reasoning-delta', id: 'r', delta: 'secret' }, 'Hello']);
    const token = await fleet.client.streamToken(id, { hide: ['reasoning'] });
    const url = `${one.api.url}/api/v1/tasks/${id}/stream?token=${token}`;
    expect((await messageOf(() => fetch(`${url}&format=ai-sdk`))).parts).toMatchObject([{ text: 'Hello' }]);
    expect((await fetch(url)).status).toBe(403);
    await expect(fleet.client.streamResponse(id, { hide: ['reasoning'] })).rejects.toThrow("needs the format 'ai-sdk'");
  });

  it('reports a failed task, and a stream that ends early', async () => {
    const failed = await say(['a', 'fail']);
    await expect(messageOf(() => fleet.client.streamResponse(failed, { format: 'ai-sdk' }))).rejects.toThrow(
      'DOWN: The task failed.',
    );
    const stopping = await api();
    const response = await fetch(`${stopping.api.url}${await withToken(await say([null]))}&format=ai-sdk`);
    await stopping.stop();
    await expect(messageOf(async () => response)).rejects.toThrow(/^STREAM_INTERRUPTED/);
    await proceed();
  });
});

describe('a stream token', () => {
  it('opens no other route, the WebSocket or the MCP server', async () => {
    const id = await say(['a']);
    const token = await fleet.client.streamToken(id, { tree: true });
    const opened: string[] = [];
    const server = await api();
    for (const { id: name, method, path } of ROUTES.filter(({ role }) => role !== 'anyone')) {
      const request = `${method} ${path.replace(/\{\w+\}/g, id)}`;
      for (const { body } of [await server.ask(request, bearer(token)), await server.ask(`${request}?token=${token}`)])
        if (!['UNAUTHENTICATED', 'TOO_MANY_FAILURES'].includes(body?.code)) opened.push(name);
    }
    await server.stop();
    expect(opened).toEqual(['streamTask', 'streamTask']);
    await expect(dial(other.api.url, '', { protocols: ['muster.events', `bearer.${token}`] })).rejects.toThrow('401');
    await expect(dial(other.api.url, `?token=${token}`)).rejects.toThrow('401');
    const mcp = await serveMcp({ client: fleet.client, agentId: 'mcp', port: 0, names: 'dots', operations: [] });
    const { status } = await fetch(mcp.url!, { method: 'POST', ...bearer(token) });
    await mcp.stop();
    expect(status).toBe(401);
  });

  it('opens only its task, and the tree only if it was created for that', async () => {
    const { id } = await fleet.client.submit('parent');
    const create = async (body: object) =>
      (await one.ask(`POST /api/v1/tasks/${id}/stream-token`, { body, ...bearer(keys.operator) })).body.token;
    const [own, ofTree] = [await create({}), await create({ tree: true })];
    const read = async (path: string, token: string) => {
      const { text, body } = await other.ask(`GET ${path}`, bearer(token));
      return body?.code ?? textOf(entriesIn(text));
    };
    expect(await read(pathOf(id), own)).toBe('top ');
    expect(await read(pathOf(id, '?tree=true'), ofTree)).toBe('top below');
    expect(await read(pathOf(id, '?tree=true'), own)).toBe('FORBIDDEN');
    for (const task of [await say(['a']), 'missing']) expect(await read(pathOf(task), ofTree)).toBe('FORBIDDEN');
    expect(await read(pathOf(id), `mss_${'a'.repeat(43)}`)).toBe('UNAUTHENTICATED');
    expect((await other.ask(`GET ${pathOf(id, `?token=${keys.operator}`)}`)).status).toBe(401);
  });

  it('does not open the tree above its task', async () => {
    const { id } = await fleet.client.submit('parent');
    await fleet.client.result(id);
    const [child] = await fleet.client.tasks({ parent: id });
    const token = await fleet.client.streamToken(child!.id, { tree: true });
    expect(textOf(entriesIn((await one.ask(`GET ${pathOf(child!.id, '?tree=true')}`, bearer(token))).text))).toBe(
      'below',
    );
  });

  it('does not open a later task with the same id', async () => {
    const brief = await world({ settings: { MUSTER_RETENTION_MS: '1000' } });
    await brief.manager();
    await brief.join('bob', [capability('say').handle((text, { emit }) => emit(text))]);
    const server = await serving(brief.client);
    try {
      const submit = async (text: string) => (await brief.client.submit('say', text, { idempotencyKey: 'k' })).id;
      const id = await submit('first');
      const old = await brief.client.streamToken(id);
      await eventually(
        () => brief.client.task(id),
        (task) => task === undefined,
      );
      expect(await submit('second')).toBe(id);
      const token = await brief.client.streamToken(id);
      expect(textOf(entriesIn((await server.ask(`GET ${pathOf(id)}`, bearer(token))).text))).toBe('second');
      expect((await server.ask(`GET ${pathOf(id)}`, bearer(old))).body.code).toBe('FORBIDDEN');
    } finally {
      await server.stop();
      await brief.close();
    }
  });

  it('ends its stream when it expires, and is then deleted', async () => {
    const id = await say([null]);
    const stored = async () => (await fleet.redis.keys(keysFor(fleet.prefix).streamToken('*'))).sort();
    const before = await stored();
    const token = await fleet.client.streamToken(id, { expiresMs: 2000 });
    expect((await one.ask(`GET ${pathOf(id)}`, bearer(token))).text).toMatch(
      /event: ended\ndata: .*UNAUTHENTICATED.*has expired/,
    );
    expect((await one.ask(`GET ${pathOf(id)}`, bearer(token))).status).toBe(401);
    await eventually(stored, (now) => now.length === before.length);
    await proceed();
  });

  it('holds at most ten connections to one API process', async () => {
    const url = one.api.url + (await withToken(await say([null])));
    const open = await Promise.all(Array.from({ length: 10 }, () => fetch(url)));
    expect(await (await fetch(url)).json()).toMatchObject({ code: 'OVERLOADED' });
    await open.pop()!.body!.cancel();
    open.push(
      await eventually(
        () => fetch(url),
        ({ ok }) => ok,
      ),
    );
    await proceed();
    await Promise.all(open.map((response) => response.text()));
  });

  it('is refused for a missing task or a lifetime of more than a day', async () => {
    await expect(fleet.client.streamToken('missing')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
    await expect(fleet.client.streamToken(await say([]), { expiresMs: 86_400_001 })).rejects.toMatchObject({
      code: 'INVALID_INPUT',
    });
  });
});

describe('CORS', () => {
  const allowed = async (server: Caller, origin: string, request = 'GET', more = {}) => {
    const { status, headers } = await server.ask(`${request} ${pathOf('a')}`, { headers: { origin, ...more } });
    return [status, headers.get('access-control-allow-origin'), headers.get('access-control-allow-headers')];
  };
  const preflight = { 'access-control-request-method': 'GET', 'access-control-request-headers': 'authorization' };

  it('answers preflights without credentials, and lets the listed origins read errors', async () => {
    expect(await allowed(one, APP, 'OPTIONS', preflight)).toEqual([204, APP, 'authorization']);
    expect(await allowed(one, APP)).toEqual([401, APP, null]);
  });

  it('allows no other origin, and none by default', async () => {
    expect((await allowed(one, `${APP}.test`, 'OPTIONS', preflight))[1]).toBeNull();
    expect(await allowed(other, APP)).toEqual([401, null, null]);
  });

  it.each([`${APP}/`, 'app.example', 'https://*.example', 'null'])('refuses the setting %s', async (origins) => {
    await expect(api({ MUSTER_API_CORS_ORIGINS: origins })).rejects.toMatchObject({ code: 'INVALID_CONFIG' });
  });
});
