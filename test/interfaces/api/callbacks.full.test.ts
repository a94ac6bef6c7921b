// Response callbacks are retried and signed, never follow redirects, and never target local or private addresses.
import { once } from 'node:events';
import { createServer, type IncomingHttpHeaders, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { networkInterfaces } from 'node:os';
import { Webhook } from 'standardwebhooks';
import { z } from 'zod';
import {
  type AddressRules,
  addressProblem,
  addressRules,
  guardedLookup,
  urlProblem,
} from '../../../src/base/net/addresses.js';
import { webhookSignature } from '../../../src/base/net/webhook-signature.js';
import { loadConfig } from '../../../src/base/process/config.js';
import type { ResponseEvent } from '../../../src/core/messaging/requests/contract.js';
import { oweCallback } from '../../../src/core/tasks/owed-callbacks.js';
import { capability } from '../../../src/core/worker/capability.js';
import { type Client, connect } from '../../../src/index.js';
import { Callbacks } from '../../../src/interfaces/api/callbacks.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

const SECRET = `whsec_${Buffer.from('a secret of a test, long enough').toString('base64')}`;

let fleet: World;
let http: Caller;
let hook: Server;
let answers: (readonly [status: number, location?: string])[] = [];
const posted: { path: string; headers: IncomingHttpHeaders; text: string }[] = [];

beforeAll(async () => {
  // Minimal delays: these tests count attempts and ignore timing.
  fleet = await world({ settings: { MUSTER_CALLBACK_SECRET: SECRET }, random: () => 0.001 });
  http = await serving(fleet.client);
  await fleet.join(
    'ann',
    capability('mill', { input: z.unknown(), output: z.unknown() }).handle((of) => ({ milled: of })),
  );
  hook = createServer((request, response) => {
    let text = '';
    request.setEncoding('utf8').on('data', (chunk: string) => {
      text += chunk;
    });
    request.on('end', () => {
      posted.push({ path: request.url!, headers: request.headers, text });
      if (request.url === '/unanswered') return;
      const [status, location] = answers.shift() ?? [204];
      response.writeHead(status, location === undefined ? {} : { location }).end('a body of no interest');
    });
  });
  await new Promise<void>((resolve) => hook.listen(0, '127.0.0.1', resolve));
});
afterAll(async () => {
  await http.stop();
  hook.closeAllConnections();
  hook.close();
  await fleet.close();
});
beforeEach(() => {
  answers = [];
  posted.length = 0;
});

const url = (path: string): string => `http://127.0.0.1:${(hook.address() as AddressInfo).port}${path}`;
async function ask(path: string, more: object = {}): Promise<string> {
  const body = { target: 'ann', action: 'mill', parameters: 'oats', callback_url: url(path), ...more };
  const answer = await http.ask('POST /api/v1/requests', { body });
  expect(answer.status).toBe(202);
  return answer.body.request_id;
}

it('is posted with the same content until it is accepted', async () => {
  answers = [[500], [429], [204]];
  const id = await ask('/again');
  await fleet.until('callback.delivered', { request: id, attempts: 3 });
  expect(new Set(posted.map(({ text }) => text)).size).toBe(1);
  expect(JSON.parse(posted[0]!.text)).toMatchObject({
    event_type: 'agent_response',
    request_id: id,
    source_agent: expect.any(String),
    target_agent: expect.any(String),
    status: 'success',
    result: { milled: 'oats' },
  });
});

it('is signed so that the Standard Webhooks library verifies it', async () => {
  const id = await ask('/signed');
  await fleet.until('callback.delivered', { request: id });
  const { headers, text } = posted[0]!;
  expect(headers['webhook-id']).toBe(id);
  expect(new Webhook(SECRET).verify(text, headers as Record<string, string>)).toEqual(JSON.parse(text));
});

describe('a secret', () => {
  const base64 = Buffer.from('another secret of a test, and long').toString('base64');
  it.each([
    ['with its prefix', `whsec_${base64}`, new Webhook(`whsec_${base64}`)],
    ['in base64 without the prefix', base64, new Webhook(base64)],
    ['in base64, of which the text itself is the key', base64, new Webhook(base64, { format: 'raw' })],
    ['that is any text', 'not-base64, but a text', new Webhook('not-base64, but a text', { format: 'raw' })],
  ])('%s is interpreted as the library interprets it', (_, secret, receiver) => {
    const body = '{"text":"grüße"}';
    const at = String(Math.floor(Date.now() / 1000));
    const signature = webhookSignature(secret, 'a-1', at, Buffer.from(body));
    const headers = { 'webhook-id': 'a-1', 'webhook-timestamp': at, 'webhook-signature': signature };
    expect(receiver.verify(body, headers)).toEqual({ text: 'grüße' });
    expect(() => receiver.verify('{"text":"gruesse"}', headers)).toThrow('No matching signature');
  });
});

it('follows no redirect, and does not retry a rejection', async () => {
  answers = [[302, url('/elsewhere')], [410]];
  const [moved, gone] = [await ask('/moved'), await ask('/gone')];
  await fleet.until('callback.failed', { request: moved, attempts: 1 });
  await fleet.until('callback.failed', { request: gone, attempts: 1 });
  expect(posted.map(({ path }) => path).sort()).toEqual(['/gone', '/moved']);
});

it('is abandoned after five attempts', async () => {
  answers = [[503], [503], [503], [503], [503], [503]];
  const id = await ask('/never');
  await fleet.until('callback.failed', { request: id, attempts: 5 });
  expect(posted).toHaveLength(5);
});

it('also reports a request that got no response', async () => {
  const id = await ask('/nobody', { target: 'nobody' });
  await fleet.until('callback.delivered', { request: id });
  expect(JSON.parse(posted[0]!.text)).toMatchObject({
    request_id: id,
    status: 'error',
    error: { code: 'NO_AGENT_AVAILABLE' },
  });
});

it('pending callbacks are posted before the server stops', async () => {
  const other = await serving(await fleet.connect());
  answers = [[503], [204]];
  const body = { target: 'ann', action: 'mill', callback_url: url('/late') };
  const { request_id: id } = (await other.ask('POST /api/v1/requests', { body })).body;
  await other.stop();
  expect(
    await eventually(
      () => fleet.seen('callback.delivered', { request: id }),
      (seen) => seen.length === 1,
    ),
  ).toHaveLength(1);
});

it('callbacks that a stopping server cannot post in time are abandoned and reported', async () => {
  const other = await serving(await fleet.connect('client', { MUSTER_DRAIN_MS: 0 }));
  const body = { target: 'ann', action: 'mill', callback_url: url('/unanswered') };
  const { request_id: id } = (await other.ask('POST /api/v1/requests', { body })).body;
  await other.stop();
  expect(fleet.seen('callback.failed', { request: id })).toMatchObject([{ error: expect.stringMatching(/stopped/) }]);
});

/** An instance whose timers can be told from those of the world's manager. */
function apiIn({ client, clock: shared }: ManualWorld) {
  const timers = new Set<() => void>();
  const after = (ms: number, run: () => void) => {
    const stop = shared.after(ms, () => timers.delete(cancel) && run());
    const cancel = (): void => void (timers.delete(cancel) && stop());
    timers.add(cancel);
    return cancel;
  };
  const clock = { now: () => shared.now(), monotonic: () => shared.monotonic(), after };
  const ports = { ...client.instance.ports, clock };
  const instance = new Proxy(client.instance, { get: (own, key) => (key === 'ports' ? ports : Reflect.get(own, key)) });
  return { instance, timers };
}

it('is not retried after a stopping server has abandoned it', async () => {
  const manual = await ManualWorld.open();
  const { instance, timers } = apiIn(manual);
  const callbacks = new Callbacks(
    { instance } as Client,
    addressRules('MUSTER_CALLBACK_HOSTS', manual.client.instance.config.MUSTER_CALLBACK_HOSTS, true),
  );
  answers = [[503]];
  const refused = once(hook, 'request').then(([request]) => once(request.socket, 'close'));
  const callback = {
    url: url('/refused'),
    id: 'r1',
    by: 'ann',
    origin: { traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01` },
    request: {},
  };
  await callbacks.start(callback, async () => ({ status: 'success' }) as ResponseEvent);
  await refused;
  await manual.until(callbacks.drain(0));
  // The timer of a retry would also keep the process alive.
  expect(timers.size).toBe(0);
  await manual.close();
});

describe('an accepted callback', () => {
  const origin = { traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01` };
  const dead = (client: Client) => client.tasks({ capability: 'muster-callback', states: ['dead'] });

  it('becomes a dead letter with its response if the receiver rejects it', async () => {
    const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    const api = await serving(client);
    answers = [[204], [410]];
    const body = { target: 'nobody', action: 'mill', callback_url: url('/kept') };
    await api.ask('POST /api/v1/requests', { body });
    await eventually(
      () => posted.length,
      (count) => count === 1,
    );
    const { request_id } = (await api.ask('POST /api/v1/requests', { body })).body;
    const [letter, ...others] = await eventually(
      () => dead(client),
      (found) => found.length > 0,
    );
    expect(others).toEqual([]);
    expect((await client.task(letter!.id))!.parameters).toMatchObject({ request_id, response: { status: 'error' } });
    await api.stop();
    await client.close();
  });

  it('waits while its API runs, and becomes a dead letter when that has crashed', async () => {
    const manual = await ManualWorld.open();
    const { instance, timers } = apiIn(manual);
    await manual.until(oweCallback(instance, { request_id: 'r1' }, origin));
    await manual.advance(120_000);
    expect(await dead(manual.client)).toEqual([]);
    // The timers of a crashed process never fire.
    for (const cancel of timers) cancel();
    await manual.advance(60_000);
    expect(await dead(manual.client)).toHaveLength(1);
    await manual.close();
  });
});

describe('addresses', () => {
  const open = addressRules('MUSTER_CALLBACK_HOSTS', '', true);
  const guarded = addressRules('MUSTER_CALLBACK_HOSTS', '', false);
  const named = addressRules('MUSTER_CALLBACK_HOSTS', 'hooks.internal, 169.254.169.254,10.1.0.0/16', false);

  it.each([
    '169.254.169.254',
    '169.254.170.2',
    '100.100.100.200',
    '0.0.0.0',
    '224.0.0.1',
    '255.255.255.255',
    'fe80::1',
    'fd00:ec2::254',
    '::',
    '::ffff:169.254.169.254',
    '64:ff9b::a9fe:a9fe',
    // Translated addresses; 6to4; Teredo server and client; ISATAP; network-specific NAT64.
    '::ffff:0:169.254.169.254',
    '2002:a9fe:a9fe::1',
    '2001:0:a9fe:a9fe:0:0:a247:27dd',
    '2001:0:5db8:d822:0:0:5601:5601',
    '2001:db8::5efe:a9fe:a9fe',
    '2001:db8::200:5efe:169.254.169.254',
    '64:ff9b:1::a9fe:a9fe',
  ])('always rejects %s', (address) => {
    expect(addressProblem(address, open)).toBeDefined();
    expect(addressProblem(address, guarded)).toBeDefined();
  });

  it.each([
    '127.0.0.1',
    '127.8.9.10',
    '::1',
    '::ffff:127.0.0.1',
    '::127.0.0.1',
    '64:ff9b::7f00:1',
    '10.0.0.1',
    '172.31.0.1',
    '192.168.1.1',
    '100.64.0.1',
    '168.63.129.16',
    'fd12::1',
    '::ffff:10.0.0.1',
    '::10.0.0.1',
    '64:ff9b::10.0.0.1',
    '64:ff9b::a00:1',
    '64:ff9b:1::a00:1',
    'fec0::1',
    '2002:a00:1::',
    '2002:7f00:1::1',
    '2002:c0a8:101:0:1:2:3:4',
    '::ffff:0:10.0.0.1',
    '2001:0:c0a8:101:0:0:a247:27dd',
    '2001:0:5db8:d822:0:0:f5ff:fffe',
    '2001:db8::5efe:a00:1',
    'fe00::5efe:7f00:1',
  ])('rejects %s when the API accepts remote callers', (address) => {
    expect(addressProblem(address, open)).toBeUndefined();
    expect(addressProblem(address, guarded)).toBeDefined();
  });

  it('rejects the addresses of local interfaces when the API accepts remote callers', () => {
    const ours = Object.values(networkInterfaces()).flatMap((all) => all?.map(({ address }) => address) ?? []);
    expect(ours.filter((address) => addressProblem(address, guarded) === undefined)).toEqual([]);
  });

  it.each([
    '93.184.216.34',
    '172.32.0.1',
    '2001:db8::1',
    '64:ff9b::5db8:d822',
    '2002:5db8:d822::1',
    '2001:1::a00:1',
    '2001:0:5db8:d822:0:0:a247:27dd',
    '2001:db8::5efe:5db8:d822',
    '2001:db8::a00:1',
  ])('accepts %s', (address) => {
    expect(addressProblem(address, guarded)).toBeUndefined();
  });

  it.each([
    ['ftp://example.org/', /not http/],
    ['http://user:secret@example.org/', /credentials/],
    ['http://169.254.169.254/latest/meta-data/', /link-local/],
    ['http://[::ffff:a9fe:a9fe]/', /link-local/],
    // Other spellings of 127.0.0.1 that URL parsing accepts.
    ['http://2130706433/', /this machine/],
    ['http://0x7f.1/', /this machine/],
    ['http://localhost:8009/', /this machine/],
  ])('rejects %s before DNS resolution', (text, why) => {
    expect(urlProblem(text, guarded)).toMatch(why);
  });

  it('accepts only allowlisted addresses', () => {
    expect(urlProblem('https://hooks.internal/x', named)).toBeUndefined();
    expect(urlProblem('http://169.254.169.254/', named)).toBeUndefined();
    expect(urlProblem('http://10.1.2.3/', named)).toBeUndefined();
    expect(urlProblem('http://10.2.2.3/', named)).toMatch(/MUSTER_CALLBACK_HOSTS/);
    expect(urlProblem('https://example.org/', addressRules('MUSTER_CALLBACK_HOSTS', 'hooks.internal', false))).toMatch(
      /MUSTER_CALLBACK_HOSTS/,
    );
    expect(() => loadConfig({ MUSTER_CALLBACK_HOSTS: '10.1/99' }, '/')).toThrow(/MUSTER_CALLBACK_HOSTS/);
  });

  it('checks the resolved address at connection time', async () => {
    const resolved = (rules: AddressRules) =>
      new Promise((resolve) => guardedLookup(rules)('localhost', {}, (error, address) => resolve(error ?? address)));
    expect(await resolved(guarded)).toMatchObject({ code: 'FORBIDDEN' });
    expect(await resolved(named)).toMatchObject({ code: 'FORBIDDEN' });
    expect(await resolved(open)).toMatch(/^(127\.0\.0\.1|::1)$/);
  });

  it('is rejected with 422 when it is requested', async () => {
    const body = { target: 'ann', action: 'mill', callback_url: 'http://224.0.0.1/' };
    const { status, body: problem } = await http.ask('POST /api/v1/requests', { body });
    expect([status, problem.code]).toEqual([422, 'INVALID_INPUT']);
  });
});
