// Exposed capabilities at /mcp, called with the official client in both revisions, in memory and on real servers.
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Client as McpClient, StreamableHTTPClientTransport } from '@modelcontextprotocol/client';
import { TasksClientExtension } from '@modelcontextprotocol/client/ext/tasks';
import { z } from 'zod';
import type { Client } from '../../../src/app/client/client.js';
import type { Role } from '../../../src/core/access/contract.js';
import { agentCard } from '../../../src/core/registry/contract.js';
import { KEEP_LEFT_MS } from '../../../src/core/registry/store.js';
import { agent, capability, connect, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { listExposed } from '../../../src/modules/tenancy/exposure/exposed.js';
import { Guest } from '../../../src/modules/tenancy/exposure/guest.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { world } from '../../support/world.js';
import { callerOver, REVISIONS, type Revision } from './clients.js';

const expose = ['mcp'] as const;
const tree: z.ZodType = z.object({
  get children() {
    return z.array(tree);
  },
});
const fail = (code: string, message: string) => Object.assign(new Error(message), { code, retryable: false });
const gates = new Map<string, () => void>();
let count = 0;
const fresh = (): string => `n${++count}`;

const OFFERS = [
  capability('add', {
    description: 'Adds two numbers.',
    input: z.object({ a: z.number(), b: z.number() }),
    output: z.number(),
    expose,
  }).handle(({ a, b }) => a + b),
  capability('first', { input: z.array(tree), output: tree, expose }).handle(([first]) => first),
  capability('fail', { input: z.object({ code: z.string() }), breaker: false, expose }).handle(({ code }) => {
    throw fail(code, 'db-7.internal has no such order');
  }),
  capability('hold', { input: z.object({ gate: z.string() }), expose }).handle(async ({ gate }, context) => {
    await context.progress(0.5, 'half');
    await Promise.race([new Promise<void>((open) => gates.set(gate, open)), once(context.signal, 'abort')]);
    return gate;
  }),
  workflow(capability('delegate', { expose: { protocols: expose, budget: { usd: 2 } } }), async (_, { context }) => ({
    child: (await context.client.submit('private', {})).id,
    source: context.untrusted?.source ?? null,
  })),
  capability('private').handle(() => 1),
  capability('misdirect', { expose }).handle((_, context) => context.handOff('strict', { reason: 'internal' })),
  capability('strict', { input: z.object({ account: z.int() }) }).handle(() => 1),
  capability('for-a2a', { expose: ['a2a'] }).handle(() => 1),
];

/** The bearer token is '<name>.<roles>'. test/access/roles.full.test.ts uses real keys. */
const authenticator = {
  async authenticate({ headers }: { headers: Record<string, unknown> }) {
    const [id, ...roles] = String(headers.authorization).slice('Bearer '.length).split('.');
    return { id: id!, kind: 'token' as const, roles: roles as Role[] };
  },
};
const transportTo = ({ api }: Caller, name: string) =>
  new StreamableHTTPClientTransport(new URL(`${api.url}/mcp`), {
    requestInit: { headers: { authorization: `Bearer ${name}.guest` } },
  });
const guestOf = ({ instance }: Client, id: string) =>
  new Guest(instance, 'mcp', { principal: { id, kind: 'token', roles: ['guest'] }, traceparent: TRACE });
const TRACE = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-00`;

const settings = { MUSTER_GUEST_TASKS: 3, MUSTER_DRAIN_MS: 2000, MUSTER_LOG_LEVEL: 'silent' };
const BACKENDS = {
  async memory() {
    const client = await connect({ memory: true, settings });
    return { client, close: () => client.close() };
  },
  async servers() {
    const fleet = await world({ settings });
    await fleet.manager();
    return { client: fleet.client, close: () => fleet.close() };
  },
};

describe.each(Object.entries(BACKENDS))('with %s', (_, open) => {
  let client: Client;
  let http: Caller;
  const closing: (() => Promise<unknown>)[] = [];

  beforeAll(async () => {
    const opened = await open();
    client = opened.client;
    const worker = await agent('worker', OFFERS, { concurrency: 20 }).start(client);
    http = await serving(client, { authenticator });
    closing.push(opened.close, () => worker.stop(), http.stop);
  });
  afterAll(async () => {
    for (const close of closing.reverse()) await close();
  });

  const held = async (name: string) => {
    const [task] = await eventually(
      () => guestOf(client, name).unfinished(),
      ([first]) => first?.progress !== undefined,
    );
    return task!.id;
  };
  const release = async (gate: string) => (await eventually(() => gates.get(gate), Boolean))!();

  describe.each(Object.keys(REVISIONS) as Revision[])('a client of %s', (revision) => {
    async function caller(name = fresh(), at = http) {
      const made = await callerOver(transportTo(at, name), revision);
      closing.push(() => made.client.close());
      // The client validates results against the schemas that it has listed.
      return { ...made, name, tools: (await made.client.listTools()).tools };
    }

    it('lists and calls only what is exposed over MCP', async () => {
      const ann = await caller();
      const names = 'add delegate fail first hold misdirect getTaskResult cancelTask';
      expect(ann.tools.map(({ name }) => name).join(' ')).toBe(names);
      expect(ann.tools[0]).toMatchObject({
        description: 'Adds two numbers.',
        inputSchema: { type: 'object', required: ['a', 'b'] },
        outputSchema: { properties: { result: { type: 'number' } } },
      });
      expect(await ann.call('add', { a: 1, b: '2' })).toMatchObject({ status: 'completed', result: 3 });
      const result = { children: [{ children: [] }] };
      expect(await ann.call('first', { input: [result] })).toMatchObject({ result });
      for (const name of ['private', 'for-a2a', 'unknown'])
        await expect(ann.client.callTool({ name })).rejects.toThrow(`No capability '${name}' is exposed`);
    });

    it('gets errors without internals, and stores no task for an invalid input', async () => {
      const ann = await caller();
      expect(await ann.refused('add', { a: 1 })).toMatch(/^INVALID_INPUT: .*'b'/);
      expect(await ann.refused('delegate', { $undo: 'order-1' })).toMatch(/^INVALID_INPUT: .*reserved/);
      expect(await client.tasks({ labels: guestOf(client, ann.name).labels })).toEqual([]);
      expect(await ann.refused('fail', { code: 'NO_ORDER' })).toMatch(/^NO_ORDER: The task failed\. \(task \S+\)$/);
      expect(await ann.refused('fail', { code: 'PUBLIC_NO_ORDER' })).toContain('has no such order');
    });

    it('learns nothing about the capability that a task was handed off to', async () => {
      const ann = await caller();
      const text = await ann.refused('misdirect', {});
      expect(text).toMatch(/^INVALID_INPUT: The task failed\. /);
      expect(await ann.refused('getTaskResult', { task_id: /\(task (\S+)\)$/.exec(text)![1] })).toBe(text);
    });

    it('starts untrusted work with the budget, and sees only its own tasks', async () => {
      const [ann, eve] = [await caller(), await caller()];
      const { task_id, result } = await ann.call('delegate', {});
      expect(result.source).toBe(`mcp:token:${ann.name}`);
      expect((await client.budgets.get(task_id))?.limits).toEqual({ usd: 2 });
      expect(await ann.call('getTaskResult', { task_id })).toMatchObject({ result });
      expect(await ann.call('cancelTask', { task_id })).toMatchObject({ status: 'completed', result });
      const unknown = await eve.refused('getTaskResult', { task_id: 'no such id' });
      for (const tool of ['getTaskResult', 'cancelTask']) {
        expect(await eve.refused(tool, { task_id })).toBe(unknown);
        expect(await ann.refused(tool, { task_id: result.child })).toBe(unknown);
      }
    });

    it('gets a small budget if the capability states none', async () => {
      const { task_id } = await (await caller()).call('add', { a: 1, b: 2 });
      expect((await client.budgets.get(task_id))?.limits).toEqual({ usd: 1, tokens: 1_000_000 });
    });

    it('receives progress', async () => {
      const ann = await caller();
      const seen: number[] = [];
      const onprogress = ({ progress }: { progress: number }): void => {
        seen.push(progress);
        if (progress === 0.5) void release(ann.name);
      };
      const answer = await ann.client.callTool({ name: 'hold', arguments: { gate: ann.name } }, { onprogress });
      expect(answer.structuredContent).toMatchObject({ result: ann.name });
      expect(seen.filter((progress) => progress > 0)).toEqual([0.5]);
    });

    it('cancels the task with the call, and not that of another client with the same request id', async () => {
      const first = await caller();
      const second = await caller(first.name);
      const cancel = new AbortController();
      const cancelled = first.client.callTool(
        { name: 'hold', arguments: { gate: fresh() } },
        { signal: cancel.signal },
      );
      const id = await held(first.name);
      const kept = second.call('hold', { gate: first.name });
      await eventually(() => gates.has(first.name), Boolean);
      cancel.abort();
      await expect(cancelled).rejects.toThrow();
      expect((await client.outcome(id)).status).toBe('cancelled');
      await release(first.name);
      expect(await kept).toMatchObject({ status: 'completed' });
    });

    it('gets the id when the API stops, and the result from another process', async () => {
      const stopping = await serving(client, { authenticator });
      const ann = await caller(fresh(), stopping);
      const call = ann.call('hold', { gate: ann.name });
      const task_id = await held(ann.name);
      await stopping.stop();
      expect(await call).toMatchObject({ task_id, status: 'working' });
      const fetched = (await caller(ann.name)).call('getTaskResult', { task_id });
      await release(ann.name);
      expect(await fetched).toEqual({ task_id, status: 'completed', result: ann.name });
    });

    it('repeats a call with an idempotency key', async () => {
      const [ann, bob] = [await caller(), await caller()];
      const add = ({ client: mcp }: typeof ann, a: number) =>
        mcp.callTool({ name: 'add', arguments: { a, b: 1 }, _meta: { 'muster/idempotencyKey': 'k' } });
      expect((await add(ann, 1)).structuredContent).toEqual((await add(ann, 1)).structuredContent);
      expect((await add(bob, 2)).structuredContent).toMatchObject({ result: 3 });
      expect(JSON.stringify((await add(ann, 2)).content)).toContain("IDEMPOTENCY_CONFLICT: Idempotency key 'k'");
    });
  });

  it('gives a client with the tasks extension a task, which only that caller can read and cancel', async () => {
    const withTasks = async (name: string) => {
      const tasks = new TasksClientExtension();
      const options = { versionNegotiation: { mode: REVISIONS['2026'] }, extensions: [tasks] };
      const mcp = new McpClient({ name: 'test', version: '1' }, options);
      await mcp.connect(transportTo(http, name));
      closing.push(() => mcp.close());
      return tasks;
    };
    const [ann, eve] = [await withTasks(fresh()), await withTasks(fresh())];
    const start = async (gate: string) => {
      const outcome = await ann.callTool({ name: 'hold', arguments: { gate } });
      if (outcome.kind !== 'task') throw new Error(JSON.stringify(outcome));
      return outcome.task.taskId;
    };
    const gate = fresh();
    const [kept, dropped] = await Promise.all([start(gate), start(fresh())]);
    await expect(eve.get(kept)).rejects.toThrow('Task not found');
    await expect(eve.cancel(kept)).rejects.toThrow('Task not found');
    await ann.cancel(dropped);
    expect((await ann.get(dropped)).status).toBe('cancelled');
    await release(gate);
    expect(await ann.waitFor(kept, { pollIntervalMs: 20 })).toMatchObject({
      status: 'completed',
      result: { structuredContent: { result: gate } },
    });
  });

  it('admits at most MUSTER_GUEST_TASKS unfinished tasks of a caller, also concurrently', async () => {
    const guest = guestOf(client, 'ann@example.com');
    const hold = (key: string, by = guest) => by.submit('hold', { gate: 'never' }, { idempotencyKey: key });
    const tried = await Promise.allSettled(Array.from({ length: 10 }, (_, i) => hold(`k${i}`)));
    const refusals = tried.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []));
    expect(refusals).toEqual(Array(7).fill('TOO_MANY_TASKS'));
    const at = tried.findIndex(({ status }) => status === 'fulfilled');
    await guest.cancel(await hold(`k${at}`));
    await hold('next');
    await expect(hold('one too many')).rejects.toMatchObject({ code: 'TOO_MANY_TASKS' });
    // A repeat needs no room, and other callers have their own.
    await hold(`k${at}`);
    const other = guestOf(client, 'bob@example.com');
    await other.cancel(await hold('next', other));
    for (const { id } of await guest.unfinished()) await guest.cancel(id);
  });

  it('admits MUSTER_GUEST_TASKS_PER_DAY tasks of a caller, and more on the next day', async () => {
    const { guests } = client.instance.ports;
    const caller = `guest:token:${fresh()}`;
    const admit = (id: string, at: number) => guests.admit(caller, { id, at }, { tasks: 9, perDay: 2 });
    for (const id of ['a', 'a', 'b']) expect(await admit(id, 0)).toBe('admitted');
    await guests.release(caller, ['a', 'b']);
    expect(await admit('c', 86_399_999)).toBe('spent');
    expect(await admit('c', 86_400_000)).toBe('admitted');
  });

  it('does not give a caller the tasks that copy or inherit its labels', async () => {
    const ann = guestOf(client, fresh());
    const own = await ann.submit('add', { a: 1, b: 1 });
    const copied = await client.submit('private', {}, { labels: ann.labels });
    const joined = await client.submit('private', {}, { after: [own], labels: ann.labels });
    for (const task of [copied, joined]) {
      await client.result(task);
      await expect(ann.task(task.id)).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
    }
    expect((await ann.task(own)).result).toBe(2);
  });

  it("applies the limit 'guest:*' to each caller", async () => {
    await client.limits.set('guest:*', { rate: '1/day' });
    const [ann, bob] = [guestOf(client, fresh()), guestOf(client, fresh())];
    for (const guest of [ann, bob]) await client.result(await guest.submit('add', { a: 1, b: 1 }));
    const second = await ann.submit('add', { a: 1, b: 1 });
    expect((await ann.task(second)).status).toBe('limited');
    await client.limits.clear('guest:*');
    expect(await client.result(second)).toBe(2);
  });

  it('keeps a capability while its agent restarts, and withdraws it when the agent no longer exposes it', async () => {
    const input = z.object({ months: z.array(z.int()).default([]) });
    const start = (options: object) =>
      agent(
        'season',
        capability('seasonal', { input, ...options }).handle(() => 'done'),
      ).start(client);
    const listed = async () => (await listExposed(client.instance, 'mcp')).find(({ name }) => name === 'seasonal');
    const first = await start({ expose });
    const before = await eventually(listed, Boolean);
    await first.stop();
    expect(await listed()).toEqual(before);
    const id = await guestOf(client, fresh()).submit('seasonal', {});
    const second = await start({});
    expect(await client.result(id)).toBe('done');
    expect(await listed()).toBeUndefined();
    await second.stop();
    expect(await listed()).toBeUndefined();
  });

  it('lists the capability of an HTTP agent', async () => {
    const headers = { authorization: 'Bearer root.admin' };
    const capabilities = [{ name: 'seasonal', parameters: { month: 'int' }, expose: ['a2a'] }];
    await http.ask('POST /register', { headers, body: { agent_id: 'web', agent_name: 'Web', capabilities } });
    expect(await listExposed(client.instance, 'a2a')).toMatchObject([
      { name: 'for-a2a' },
      { name: 'seasonal', parameters: { type: 'object' } },
    ]);
    await http.ask('DELETE /agents/web', { headers });
  });

  it.each([
    ['nobody', 403],
    ['ann.viewer', 403],
    ['ann.guest', 200],
    ['ann.guest.viewer', 200],
    ['ann.agent', 200],
  ])('responds to the token %s with %i', async (token, status) => {
    const headers = { authorization: `Bearer ${token}`, accept: 'application/json, text/event-stream' };
    const body = { jsonrpc: '2.0', id: 1, method: 'tools/list' };
    expect((await http.ask('POST /mcp', { headers, body })).status).toBe(status);
  });

  it('serves the example of the guide', async () => {
    const read = (file: string) => readFileSync(join(__dirname, '../../..', file), 'utf8');
    const [source, page] = [read('examples/mcp-tools.mjs'), read('docs/integrations/mcp.md')];
    expect(page).toContain(source);
    const code = source.replace(/^import .*/gm, '').replace('export default', 'return');
    const running = await new Function('agent', 'capability', 'z', code)(agent, capability, z).start(client);
    const ann = await callerOver(transportTo(http, fresh()), '2026');
    const answer = await ann.call('count-words', { text: 'one two three' });
    expect(page).toContain(JSON.stringify({ ...answer, task_id: 'key-3f9a…' }));
    await ann.client.close();
    await running.stop();
  });
});

it.each([true, ['http'], { protocols: ['mcp'], budjet: { usd: 1 } }])('capability() refuses expose: %j', (wrong) => {
  expect(() => capability('a', { expose: wrong as never })).toThrow("The option 'expose' of 'a'");
});

describe('on a manual clock', () => {
  let manual: ManualWorld;
  const card = agentCard.parse({ agent_id: 'idle', agent_name: 'Idle', capabilities: [{ name: 'slow', expose }] });
  beforeEach(async () => {
    manual = await ManualWorld.open();
    const { agents } = manual.client.instance.ports;
    await agents.join(card, 'idle-abcdef', 'full', 60_000);
    await agents.leave('idle', 'idle-abcdef', 'stopped');
  });
  afterEach(() => manual.close());

  it('a call returns the id of its task after 45 seconds', async () => {
    const http = await serving(manual.client, { authenticator });
    const ann = await callerOver(transportTo(http, 'ann'), '2026');
    let answer: unknown;
    const call = ann.call('slow', {}).then((given) => {
      answer = given;
    });
    await eventually(
      () => manual.client.tasks(),
      (tasks) => tasks.length > 0,
    );
    await manual.advance(44_000);
    expect(answer).toBeUndefined();
    await manual.advance(2000);
    await call;
    expect(answer).toMatchObject({ status: 'working', next: expect.stringContaining('getTaskResult') });
    await ann.client.close();
    await manual.until(http.stop());
  });

  it('a guest has at most 50 waiting calls, and further ones return the id at once', async () => {
    const http = await serving(manual.client, { authenticator });
    const ann = await callerOver(transportTo(http, 'ann'), '2026');
    const task_id = await manual.until(guestOf(manual.client, 'ann').submit('slow', {}));
    const calls = Array.from({ length: 51 }, () => ann.call('getTaskResult', { task_id }));
    expect(await Promise.race(calls)).toMatchObject({ task_id, status: 'working' });
    await manual.until(Promise.all([...calls, http.stop()]));
    await ann.client.close();
  });

  it('a caller starts at most 1000 tasks a day by default', async () => {
    const { guests, clock } = manual.client.instance.ports;
    const limits = { tasks: 1000, perDay: 1000 };
    for (let i = 0; i < 1000; i++) await guests.admit('guest:token:ann', { id: `t${i}`, at: clock.now() }, limits);
    await expect(guestOf(manual.client, 'ann').submit('slow', {})).rejects.toThrow('1000 tasks a day');
  });

  it('a capability without agents is withdrawn after 15 minutes', async () => {
    await manual.advance(KEEP_LEFT_MS - 1000);
    expect(await listExposed(manual.client.instance, 'mcp')).toHaveLength(1);
    await manual.advance(1000);
    expect(await listExposed(manual.client.instance, 'mcp')).toEqual([]);
  });

  it('a submission that was never stored stops counting after a minute', async () => {
    const { guests, clock } = manual.client.instance.ports;
    for (let i = 0; i < 100; i++)
      await guests.admit('guest:token:ann', { id: `lost-${i}`, at: clock.now() }, { tasks: 100, perDay: 1000 });
    const submit = () => manual.until(guestOf(manual.client, 'ann').submit('slow', {}));
    await expect(submit()).rejects.toMatchObject({ code: 'TOO_MANY_TASKS' });
    await manual.advance(61_000);
    await submit();
  });
});
