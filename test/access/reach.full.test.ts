// What every kind of credentials may call, on every route. reach.json lists the routes by the callers that they admit.
// As an administrator: the tests concern the keys of the API, not the logins of the servers.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ApiKeys, type KeyRequest } from '../../src/core/access/api-keys.js';
import { openAccess } from '../../src/core/access/open.js';
import { capability, workflow } from '../../src/index.js';
import { ROUTES } from '../../src/interfaces/api/routes.js';
import { environmentOf, muster } from '../interfaces/cli/terminal.js';
import { type Caller, serving } from '../support/http.js';
import { type World, world } from '../support/world.js';

const ofAnn = { role: 'agent', agent: 'ann', capabilities: ['review'] } as const;
const KEYS = {
  guest: { role: 'guest' },
  viewer: { role: 'viewer' },
  agent: ofAnn,
  'agent-only': { ...ofAnn, scope: { capabilities: ['review', 'fix'] } },
  'agent-any': { ...ofAnn, scope: { capabilities: ['*'] } },
  tenant: { role: 'agent', scope: { tenants: ['acme'] } },
  'tenant-any': { role: 'agent', scope: { tenants: ['acme'], capabilities: ['*'] } },
  'tenant-operator': { role: 'operator', scope: { tenants: ['acme'] } },
  operator: { role: 'operator' },
  admin: { role: 'admin' },
} satisfies Record<string, Omit<KeyRequest, 'label'>>;
type Who = keyof typeof KEYS | 'nobody';
const CALLERS = ['nobody', ...Object.keys(KEYS)] as Who[];

const serve = ({ client }: World) => {
  const { config, ports } = client.instance;
  return serving(client, { authenticator: openAccess(config, ports.apiKeys, ports.clock, true) });
};

describe('with keys', () => {
  let w: World;
  let http: Caller;
  const keys: Partial<Record<Who, string>> = {};
  const ask = (who: Who, what: string, body?: unknown) =>
    http.ask(what, { body, headers: who === 'nobody' ? {} : { authorization: `Bearer ${keys[who]}` } });
  const submit = (who: Who, body: object) => ask(who, 'POST /api/v1/tasks', body);

  beforeAll(async () => {
    w = await world({ settings: { MUSTER_API_RATE: 0 } });
    const desk = new ApiKeys({ ...w.client.instance.ports, store: w.client.instance.ports.apiKeys, actor: 'tester' });
    for (const [who, key] of Object.entries(KEYS)) keys[who as Who] = (await desk.create({ label: who, ...key })).key;
    await w.manager();
    await w.join('bob', [
      capability('payroll').handle(() => 'net pay'),
      capability('answer', { expose: { protocols: ['mcp'], budget: { usd: 1 } } }).handle(() => 'Hello'),
      workflow('order', (_, flow) => flow.event('paid')),
    ]);
    http = await serve(w);
  });
  afterAll(async () => {
    await http.stop();
    await w.close();
  });

  it('every route admits exactly the callers of the table', async () => {
    const routesOf: Record<string, string[]> = {};
    for (const { id, method, path } of ROUTES) {
      // Credentials are checked before the input, so an invalid request shows who is admitted, and changes nothing.
      const filled = path.replace('{agent_id}', 'ann').replace(/\{\w+\}/g, '-');
      const hasBody = method !== 'GET' && method !== 'DELETE';
      const admitted: Who[] = [];
      for (const who of CALLERS) {
        const { status } = await ask(who, `${method} ${filled}?unknown=1`, hasBody ? { unknown: 1 } : undefined);
        if (status !== 401 && status !== 403) admitted.push(who);
      }
      routesOf[admitted.join(' ')] = [...(routesOf[admitted.join(' ')] ?? []), id].sort();
    }
    expect(routesOf).toEqual(JSON.parse(readFileSync(join(__dirname, 'reach.json'), 'utf8')));
  });

  it("an agent's key reads only the tasks of its capabilities", async () => {
    const [other, own] = [await w.client.submit('payroll', {}), await w.client.submit('review', {})];
    const statusOf = async (who: Who, id: string) => (await ask(who, `GET /api/v1/tasks/${id}`)).status;
    expect([await statusOf('agent', own.id), await statusOf('agent', other.id)]).toEqual([200, 404]);
    expect((await ask('agent', 'GET /api/v1/tasks')).text).not.toContain(other.id);
    expect(await statusOf('agent-any', other.id)).toBe(200);
    const order = await w.client.submit('order', {});
    expect((await ask('agent', `GET /api/v1/workflows/${order.id}`)).status).toBe(404);
  });

  it("an agent's key starts another capability only as a subtask of its own task", async () => {
    const refused = await submit('agent', { capability: 'payroll' });
    expect([refused.status, refused.body.detail]).toEqual([403, expect.stringContaining("--only '*'")]);
    await submit('agent', { capability: 'review' });
    await ask('agent', 'POST /register', { agent_id: 'ann', agent_name: 'ann', capabilities: [{ name: 'review' }] });
    const claimed = await ask('agent', 'POST /agents/ann/claim', { holding: [], wait_seconds: 20 });
    const child = await submit('agent', { capability: 'payroll', parent: claimed.body.tasks[0].id });
    expect((await ask('agent', `GET /api/v1/tasks/${child.body.id}/result?wait=20`)).body.output).toBe('net pay');
  });

  it("an agent's key subscribes to topics, but not to Muster's own events", async () => {
    const subscribe = async (pattern: string) =>
      (await ask('agent', 'PUT /agents/ann/subscriptions/news', { pattern })).status;
    expect([await subscribe('task.*'), await subscribe('#'), await subscribe('order.paid')]).toEqual([403, 403, 204]);
  });

  it("a tenant's key starts only the capabilities that are exposed or named", async () => {
    const statusOf = async (who: Who, name: string) => (await submit(who, { capability: name })).status;
    for (const who of ['tenant', 'tenant-operator'] as const)
      expect([await statusOf(who, 'answer'), await statusOf(who, 'payroll')]).toEqual([201, 403]);
    expect((await ask('tenant', 'POST /api/v1/runs', { tasks: [{ key: 'a', capability: 'payroll' }] })).status).toBe(
      403,
    );
    expect((await ask('tenant', 'POST /api/v1/workflows', { type: 'order' })).status).toBe(403);
    expect(await statusOf('tenant-any', 'payroll')).toBe(201);
  });
});

describe('a local caller without credentials', () => {
  async function statusIn(w: World): Promise<number> {
    const http = await serve(w);
    return (await http.ask('GET /api/v1/tasks').finally(() => http.stop())).status;
  }

  it.each([
    ['access', 'keys', 'create', '--role', 'viewer', '--label', 'first'],
    ['tenant', 'create', 'acme'],
  ])('is served until `muster %s` creates the first key, which it says', async (...command) => {
    const w = await world();
    const http = await serve(w);
    try {
      expect((await http.ask('GET /api/v1/tasks')).status).toBe(200);
      expect((await muster(command, environmentOf(w))).err).toContain('now require credentials');
      expect((await http.ask('GET /api/v1/tasks')).status).toBe(401);
    } finally {
      await http.stop();
      await w.close();
    }
  });

  it('is not served with OIDC, or in production', async () => {
    const oidc = { MUSTER_OIDC_ISSUER: 'http://127.0.0.1:1', MUSTER_OIDC_AUDIENCE: 'muster' };
    const [withOidc, plain] = [await world({ settings: oidc }), await world()];
    const { NODE_ENV } = process.env;
    try {
      expect(await statusIn(withOidc)).toBe(401);
      process.env.NODE_ENV = 'production';
      expect(await statusIn(plain)).toBe(401);
    } finally {
      process.env.NODE_ENV = NODE_ENV;
      await Promise.all([withOidc.close(), plain.close()]);
    }
  });
});
