// Every kind of name, used by two tenants in a random order.
import { Annotation, START, StateGraph } from '@langchain/langgraph';
import * as fc from 'fast-check';
import { NAME_KINDS, type NameKind } from '../../../../src/core/queue/submit/tenant-names.js';
import { agent, type Client, type Context, capability, type SubmitOptions } from '../../../../src/index.js';
import { MusterSaver } from '../../../../src/integrations/langgraph/index.js';

/** Finds or creates the record with this name. Resolves to its identity, which begins with the tenant that created it. */
type Use = (client: Client, name: string, tenant: string) => Promise<string>;

const State = Annotation.Root({ said: Annotation<string[]>({ reducer: (a, b) => a.concat(b), default: () => [] }) });
const graph = new StateGraph(State).addNode('listen', () => ({})).addEdge(START, 'listen');
const identity = (record: { tenant?: string | undefined; id: string } | undefined) => `${record?.tenant} ${record?.id}`;
const submitted = async (client: Client, options: SubmitOptions) =>
  (await client.task(await client.submit('idle', {}, options)))!;
const firstOfRun = async (client: Client, names: object) =>
  identity(await client.task((await client.run({ ...names, tasks: [{ capability: 'idle' }] })).tasks[0]!));

const opened = new Map<string, Promise<{ id: string }>>();
async function idOfFirst(name: string, open: () => Promise<{ id: string }>): Promise<string> {
  if (!opened.has(name)) opened.set(name, open());
  return (await opened.get(name)!).id;
}

const USES: Record<NameKind, readonly Use[]> = {
  'idempotency key': [
    async (client, idempotencyKey) => identity(await submitted(client, { idempotencyKey })),
    (client, idempotency_key) => firstOfRun(client, { idempotency_key }),
    async ({ threads }, idempotencyKey) => identity(await threads.open('Subject', { idempotencyKey })),
    async ({ votes }, idempotencyKey) => identity(await votes.open('Yes?', { voters: ['ann'], idempotencyKey })),
  ],
  'unique key': [async (client, key) => identity(await submitted(client, { unique: { key } }))],
  'order key': [async (client, orderKey, tenant) => `${tenant} ${(await submitted(client, { orderKey })).order_key}`],
  conversation: [undefined, 'first'].map((idempotencyKey) => async (client, key) => {
    const id = await client.workflows.postOrStart({ workflow: 'idle', key }, 'inbox', 1, { idempotencyKey });
    return identity(await client.task(id));
  }),
  session: [
    async ({ sessions }, name, tenant) => {
      const { id } = (await sessions.get(name)) ?? (await sessions.start(name));
      await sessions.at(name).post({ category: 'observation', content: tenant, confidence: 1 });
      const { findings } = await (await sessions.join(id)).findings();
      return `${[...new Set(findings.map(({ content }) => content))]} ${id}`;
    },
  ],
  schedule: [
    async ({ schedules }, name) => {
      await schedules.add({ name, every_ms: 86_400_000, task: { capability: 'idle' } }, { replace: true });
      const found = await schedules.pause(name);
      return `${found.task.tenant} ${found.name}`;
    },
  ],
  trigger: [
    async ({ triggers }, name) => {
      await triggers.set({ name, when: { capability: 'idle' }, task: { capability: 'other' } });
      const found = (await triggers.get(name))!;
      return `${found.task.tenant} ${found.name}`;
    },
  ],
  'sync point': [
    async (client, name, tenant) => {
      const party = client.onBehalfOf({ traceparent: '', author: tenant });
      return `${await party.coordination.sync(name, { parties: ['acme', 'bits'], atLeast: 1 })} ${tenant}`;
    },
  ],
  'graph thread': [
    async (client, thread_id, tenant) => {
      const compiled = graph.compile({ checkpointer: new MusterSaver(client) });
      const { said } = await compiled.invoke({ said: [tenant] }, { configurable: { thread_id } });
      return `${[...new Set(said)]} ${tenant}`;
    },
  ],
  id: [(client, id) => firstOfRun(client, { id })],
  workflow: [
    async ({ workflows }, name, tenant) => {
      await idOfFirst(name, () =>
        workflows.createWorkflow('plain', { id: name, state: { tenant } }).then(() => ({ id: name })),
      );
      return `${/acme|bits/.exec(JSON.stringify(await workflows.getState(name)))} ${name}`;
    },
    async (client, name) => {
      const id = await idOfFirst(name, () => client.submit('idle'));
      await client.workflows.send(id, 'paid');
      return identity(await client.task(id));
    },
  ],
  thread: [async ({ threads }, name) => identity(await threads.get(await idOfFirst(name, () => threads.open(name))))],
  vote: [
    async ({ votes }, name) =>
      identity(await votes.get(await idOfFirst(name, () => votes.open(name, { voters: ['ann'] })))),
  ],
};

/** These names are the same for the whole installation, so they are refused. */
const IDS: readonly NameKind[] = ['id', 'workflow', 'thread', 'vote'];

/** These start work or open a record, which an outer client does only for a named tenant (context.full.test.ts). */
const STARTING: readonly NameKind[] = [
  'idempotency key',
  'unique key',
  'order key',
  'conversation',
  'id',
  'workflow',
  'session',
  'schedule',
  'trigger',
  'graph thread',
  'thread',
  'vote',
];

const calls = fc.array(fc.record({ tenant: fc.constantFrom('acme', 'bits'), isOuter: fc.boolean() }), {
  minLength: 3,
  maxLength: 5,
});
const ALTERNATING = ['acme', 'bits', 'acme', 'bits'].map((tenant, i) => ({ tenant, isOuter: i > 1 }));

export function namesSuite(open: () => Promise<Client>, numRuns: number): void {
  let client: Client;
  let stop: () => Promise<unknown>;
  let code: (context: Context, isOuter: boolean) => Promise<string>;
  let count = 0;
  beforeAll(async () => {
    client = await open();
    const offer = capability('use').handle((isOuter, context) =>
      code(context, isOuter === true).catch(({ message }) => `refused ${message}`),
    );
    const running = await agent('user', offer, { concurrency: 4 }).start(client);
    stop = () => running.stop();
  });
  afterAll(() => stop());

  async function check(kind: NameKind, use: Use, plan: typeof ALTERNATING, isConcurrent = false) {
    const name = `name-${++count}`;
    code = (context, isOuter) =>
      use(isOuter && !STARTING.includes(kind) ? client : context.client, name, context.tenant!);
    const found = new Map<string, string>();
    const call = async ({ tenant, isOuter }: (typeof plan)[number]): Promise<void> => {
      const result = String(await client.result(await client.submit('use', isOuter, { tenant })));
      if (result.startsWith('refused')) {
        expect(result).toContain('belongs to another tenant');
        return expect(IDS).toContain(kind);
      }
      expect(result.split(' ')[0]).toBe(tenant);
      expect(result).toBe(found.get(tenant) ?? result);
      found.set(tenant, result);
    };
    if (isConcurrent) await Promise.all(plan.map(call));
    else for (const each of plan) await call(each);
    expect(found.size).toBeGreaterThan(0);
    expect(new Set([...found.values()].map((result) => result.split(' ')[1])).size).toBe(found.size);
  }

  it.each(NAME_KINDS)("a %s finds the tenant's own record, or is refused", async (kind) => {
    for (const use of USES[kind]) {
      await check(kind, use, ALTERNATING);
      await check(kind, use, ALTERNATING.slice(0, 2), true);
      await fc.assert(
        fc.property(calls, (plan) => check(kind, use, plan)),
        { numRuns, endOnFailure: true },
      );
    }
  });
}
