// What credentials bound to an agent and its capabilities allow over HTTP, and per-caller idempotency keys.

import { keysFor } from '../../src/app/catalog.js';
import type { Client } from '../../src/app/client/client.js';
import { ApiKeys } from '../../src/core/access/api-keys.js';
import { openAccess } from '../../src/core/access/open.js';
import { RedisKeyStore } from '../../src/core/access/redis-store.js';
import { type Asking, type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';

let fleet: World;
let http: Caller;
let desk: ApiKeys;
beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  const { clock, names, journal } = fleet.client.instance.ports;
  desk = new ApiKeys({ store, journal, clock, names, actor: 'tester' });
  http = await guarded(fleet.client);
});
afterAll(async () => {
  await http.stop();
  await fleet.close();
});

/** Admits callers without a key, as on loopback. */
function guarded(client: Client): Promise<Caller> {
  const { config, ports } = client.instance;
  const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
  return serving(client, { authenticator: openAccess(config, store, ports.clock, 'always') });
}
const as = (key: string, body?: object): Asking => ({ body, headers: { authorization: `Bearer ${key}` } });
const agentKey = async (agent: string, capabilities: string[]): Promise<string> =>
  (await desk.create({ role: 'agent', label: 'a test', agent, capabilities })).key;
const operatorKey = async (): Promise<string> => (await desk.create({ role: 'operator', label: 'a test' })).key;
const card = (id: string, ...capabilities: string[]) => ({
  agent_id: id,
  agent_name: id,
  capabilities: capabilities.map((name) => ({ name })),
});
const queueIsThere = async (capability: string): Promise<boolean> =>
  (await fleet.client.instance.ports.bus.inspect(fleet.queueOf(capability, 2))) !== undefined;

describe('an agent whose key is restricted to some capabilities', () => {
  it('can register only those capabilities, and nothing is declared for others', async () => {
    const key = await agentKey('miller', ['mill', 'grind']);
    for (const more of [{}, { kind: 'bus' }]) {
      const refused = await http.ask('POST /register', as(key, { ...card('miller', 'mill', 'rule'), ...more }));
      expect(refused.body).toMatchObject({
        status: 403,
        code: 'FORBIDDEN',
        detail: expect.stringContaining("these credentials are for 'mill', 'grind', and not for 'rule'"),
      });
    }
    expect(await queueIsThere('rule')).toBe(false);
    expect((await http.ask('GET /agents/miller', as(key))).status).toBe(404);
    expect((await http.ask('POST /register', as(key, card('other', 'mill')))).body.code).toBe('FORBIDDEN');
    expect((await http.ask('POST /register', as(key, card('miller', 'mill')))).status).toBe(201);
  });

  it('gets tasks only for those capabilities, even if another caller registered it with more', async () => {
    const all = await http.ask('POST /register', as(await operatorKey(), card('baker', 'bake', 'rule')));
    expect(all.status).toBe(201);
    const key = await agentKey('baker', ['bake']);
    const foreign = await fleet.client.submit('rule', {});
    const own = await fleet.client.submit('bake', {});
    const claim = (more: object = {}) =>
      http.ask('POST /agents/baker/claim', as(key, { holding: [], wait_seconds: 20, ...more }));
    for (const more of [{}, { capabilities: ['bake', 'rule'] }])
      expect((await claim(more)).body).toMatchObject({
        status: 403,
        code: 'FORBIDDEN',
        detail: expect.stringContaining("these credentials are for 'bake', and not for 'rule'"),
      });
    expect((await claim({ capabilities: ['bake'] })).body.tasks).toMatchObject([{ id: own.id }]);
    expect(await fleet.client.task(foreign.id)).toMatchObject({ attempt: 0 });
  });

  it('can register any capability if the key allows it', async () => {
    const key = await agentKey('jack', ['*']);
    expect((await http.ask('POST /register', as(key, card('jack', 'whatever')))).status).toBe(201);
  });
});

describe('a card', () => {
  const refusal = async (body: object) => {
    const { body: problem } = await http.ask('POST /register', { body });
    return `${problem.code}: ${problem.detail}`;
  };

  it('with more than 256 capabilities is rejected', async () => {
    const names = Array.from({ length: 257 }, (_, i) => `c${i}`);
    expect(await refusal(card('greedy', ...names))).toMatch(
      /^INVALID_INPUT: .*capabilities: an agent offers at most 256 capabilities/,
    );
    expect(await queueIsThere('c0')).toBe(false);
  });

  it('over 256 KiB is rejected with a suggested fix before anything is declared', async () => {
    const large = { ...card('wordy', 'talk'), metadata: { words: 'x'.repeat(262_144) } };
    expect(await refusal(large)).toMatch(
      /^INVALID_INPUT: .*above the limit of 262144; shorten descriptions and schemas/,
    );
    expect(await queueIsThere('talk')).toBe(false);
    expect((await http.ask('GET /agents/wordy')).status).toBe(404);
  });
});

describe('an idempotency key', () => {
  let order = 0;
  beforeEach(() => void order++);
  const headers = (key: string) => ({ ...as(key).headers, 'idempotency-key': `order-${order}` });
  const task = async (key: string, parameters: object, at = http) =>
    at.ask('POST /api/v1/tasks', { headers: headers(key), body: { capability: 'mill', parameters } });
  const run = async (key: string, parameters: object) =>
    http.ask('POST /api/v1/runs', { headers: headers(key), body: { tasks: [{ capability: 'mill', parameters }] } });

  it.each([task, run])('names the same work for other credentials: %p', async (submit) => {
    const [ann, bob] = [await operatorKey(), await operatorKey()];
    const first = await submit(ann, { of: 1 });
    expect(first.status).toBe(201);
    expect((await submit(bob, { of: 1 })).body.id).toBe(first.body.id);
    expect((await submit(bob, { of: 2 })).body.code).toBe('IDEMPOTENCY_CONFLICT');
  });

  it('identifies the same task on another API server, and after key rotation', async () => {
    const { key, record } = await desk.create({ role: 'operator', label: 'a test' });
    const first = await task(key, { of: 1 });
    const other = await guarded(await fleet.connect());
    const turned = await desk.rotate(record.id, 60_000);
    for (const secret of [key, turned.key]) expect((await task(secret, { of: 1 }, other)).body.id).toBe(first.body.id);
    await other.stop();
  });

  it('is shared with the SDK', async () => {
    const body = { capability: 'mill', parameters: { of: 'oats' } };
    const made = await http.ask('POST /api/v1/tasks', { headers: { 'idempotency-key': 'local-1' }, body });
    const same = await fleet.client.submit('mill', { of: 'oats' }, { idempotencyKey: 'local-1' });
    expect(same.id).toBe(made.body.id);
    const foreign = await http.ask('POST /api/v1/tasks', {
      headers: { ...as(await operatorKey()).headers, 'idempotency-key': 'local-1' },
      body,
    });
    expect(foreign.body.id).toBe(made.body.id);
  });

  it('cannot be preempted by submitting the id of its run', async () => {
    const victim = await operatorKey();
    const { id } = (await run(victim, { of: 'a moment before' })).body;
    const body = { id, tasks: [{ capability: 'mill' }] };
    const taken = await http.ask('POST /api/v1/runs', as(await operatorKey(), body));
    expect(taken.body).toMatchObject({ status: 422, code: 'INVALID_INPUT', detail: expect.stringContaining('id:') });
  });
});
