// An item of a fan-out costs the same Redis commands among many as among few, in both languages.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability, workflow } from 'muster';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { announceEnded } from '../../src/modules/collaboration/votes/closer.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
import { IS_FULL_RUN, sampleOf } from '../support/seeds.js';
import { type World, world } from '../support/world.js';
import { killPythons, startAgent } from './support.js';

const items = (length: number) => Array.from({ length }, (_, n) => ({ n }));
const inTypeScript = workflow('in_typescript', ({ count }: { count: number }, flow) =>
  Promise.all(
    items(count).map(async ({ n }) =>
      flow.task(`summarize ${n}`, 'echo', await flow.task(`fetch ${n}`, 'echo', { n })),
    ),
  ),
);

const runs = new Map<string, number>();
const slowInTypeScript = workflow('slow_typescript', async ({ count }: { count: number }, flow) => {
  runs.set(flow.id, (runs.get(flow.id) ?? 0) + 1);
  for (const { n } of items(count)) {
    void flow.task(`task ${n}`, 'echo', { n }, { requiresApproval: true });
    void flow.approval(`approval ${n}`, { question: `Item ${n}?` });
    void flow.event(`event ${n}`);
  }
  await flow.event('stop');
  return runs.get(flow.id);
});

const locksInTypeScript = workflow('locks_typescript', ({ count }: { count: number }, flow) =>
  Promise.all(
    items(count).map(({ n }) => flow.context.lock('account:all', () => flow.task(`book ${n}`, 'echo', { n }))),
  ),
);
const queuedInTypeScript = workflow('queued_typescript', async ({ count }: { count: number }, flow) => {
  runs.set(flow.id, (runs.get(flow.id) ?? 0) + 1);
  for (const { n } of items(count)) {
    void flow.context.lock(`account:${Math.min(n, 2)}`, () => undefined);
    void flow.vote(`vote ${n}`, `Item ${n}?`, { voters: [`voter-${n}`], timeoutMs: 3_600_000 });
  }
  await flow.event('stop');
  return runs.get(flow.id);
});

const heldInTypeScript = workflow('held_typescript', ({ count }: { count: number }, flow) =>
  Promise.all(
    items(count).map(({ n }) =>
      flow.context
        .lock(`item:${count}-${n}`, () => flow.event(`event ${n}`).then(() => flow.step(`book ${n}`, () => 'booked')))
        .catch((error) => error.code),
    ),
  ),
);

let server: Services;
let w: World;
let http: Caller;
beforeAll(async () => {
  server = await startServices({ directory: mkdtempSync(join(tmpdir(), 'muster-fan-out-')), rabbitmq: false });
  w = await world({ redisUrl: server.redisUrl, settings: { MUSTER_PARTITIONS: 1 } });
  const workflows = [inTypeScript, slowInTypeScript, locksInTypeScript, queuedInTypeScript, heldInTypeScript];
  await w.join('ann', [...workflows, capability('echo').handle((input) => input)], { concurrency: 10 });
  http = await serving(w.client);
  await startAgent('fan_out.py', { api: http.api.url });
});
afterAll(async () => {
  await killPythons();
  await http.stop();
  await w.close();
  await server.stop();
});

async function totals() {
  const stats = await w.redis.info('stats');
  const total = (name: string): number => Number(new RegExp(`total_${name}:(\\d+)`).exec(stats)![1]);
  return { commands: total('commands_processed'), bytes: total('net_input_bytes') + total('net_output_bytes') };
}
const commands = async () => (await totals()).commands;

async function commandsPerItem(name: string, count: number): Promise<number> {
  const before = await commands();
  expect(await w.client.result(await w.client.submit(name, { count }))).toEqual(items(count));
  return ((await commands()) - before) / count;
}

it.each(['in_typescript', 'in_python'])('%s', async (name) => {
  const few = await commandsPerItem(name, 20);
  expect(await commandsPerItem(name, 150)).toBeLessThan(1.3 * few);
});

async function countRoles(id: string): Promise<number> {
  const entries = (await w.client.instance.ports.workflows.log(id, 0, 1000)).map(({ text }) => JSON.parse(text));
  return entries.filter((entry) => entry.kind === 'task' && entry.role === 'tool').length;
}

it("sends the role of a library's step only a few times, and records it with the step's end", async () => {
  const count = IS_FULL_RUN ? 130 : 40;
  const { id } = await w.client.submit('library_python', { count });
  expect(await w.client.result(id)).toBeLessThan(10 * count);
  expect(await countRoles(id)).toBe(count);
});

type Totals = Awaited<ReturnType<typeof totals>>;

async function costOf(work: () => Promise<unknown>, count = 1): Promise<Totals> {
  const before = await totals();
  await work();
  const after = await totals();
  return { commands: (after.commands - before.commands) / count, bytes: (after.bytes - before.bytes) / count };
}

/** Returns a function that resolves when the task is cached once more. */
function nextSuspension(id: string, withinMs = 20_000): () => Promise<void> {
  let attempt = 0;
  return async () => {
    const task = await eventually(
      () => w.client.instance.ports.tasks.observe({ id }),
      (seen) => 'cachedBy' in seen && seen.cachedBy !== undefined && seen.attempt > attempt,
      { withinMs, everyMs: 100 },
    );
    if ('attempt' in task) attempt = task.attempt;
  };
}

it.each(sampleOf(['locks_typescript', 'locks_python']))(
  '%s costs the same per item, however many wait for one lock',
  async (name) => {
    const costPerItem = (count: number): Promise<Totals> =>
      costOf(
        async () => expect(await w.client.result(await w.client.submit(name, { count }))).toEqual(items(count)),
        count,
      );
    // Loads the scripts.
    await costPerItem(1);
    const few = await costPerItem(IS_FULL_RUN ? 100 : 20);
    const many = await costPerItem(IS_FULL_RUN ? 1000 : 60);
    expect(many.commands).toBeLessThan(1.3 * few.commands);
    expect(many.bytes).toBeLessThan(1.5 * few.bytes);
  },
  // In Python, 1,000 sections run one after the other, with several requests each.
  400_000,
);

/** The Redis commands and bytes for a result, an approval and an event, each of which finds the workflow suspended. */
async function costOfSlowItem(name: string, count: number) {
  const { client } = w;
  // With a time limit, the workflow is suspended after a second however many waits it has.
  const { id } = await client.submit(name, { count }, { timeoutMs: 600_000 });
  let suspensions = 0;
  const suspended = async (): Promise<void> => {
    suspensions += 1;
    await eventually(
      () => client.instance.ports.tasks.observe({ id }),
      (task) => 'cachedBy' in task && task.cachedBy !== undefined && task.attempt === suspensions + 1,
      { everyMs: 100 },
    );
  };
  await eventually(
    () => client.task(id),
    (task) => task?.status === 'suspended',
    { withinMs: 90_000, everyMs: 250 },
  );
  const targets = () => w.redis.smembers(`${w.prefix}:open:{${id}}`);
  const children = (await targets()).filter((target) => !target.startsWith('#'));
  expect(children).toHaveLength(count);
  const round = async (n: number): Promise<void> => {
    await client.approve(children[n]!);
    await client.result(children[n]!);
    await suspended();
    expect(await client.approve(id, { key: `approval ${n}`, question: `Item ${n}?` })).toBe(true);
    await suspended();
    await client.workflows.send(id, `event ${n}`);
    await suspended();
  };
  await round(0);
  const before = await totals();
  await round(1);
  const after = await totals();
  expect(await client.task(id)).toMatchObject({ status: 'suspended', suspensions: suspensions + 1 });
  expect(await targets()).toHaveLength(3 * (count - 2) + 1);
  await client.workflows.send(id, 'stop');
  expect(await client.result(id)).toBe(1);
  return { commands: after.commands - before.commands, bytes: after.bytes - before.bytes };
}

it.each(['slow_typescript', 'slow_python'])('%s costs the same per item among 1,000 as among 100', async (name) => {
  const few = await costOfSlowItem(name, 100);
  const many = await costOfSlowItem(name, 1000);
  expect(many.commands).toBeLessThan(1.5 * few.commands);
  expect(many.bytes).toBeLessThan(1.5 * few.bytes);
});

/** The Redis commands and bytes for the end of one section among many, which finds the workflow suspended. */
async function costOfHeldItem(name: string, count: number): Promise<Totals> {
  const { client } = w;
  const { id } = await client.submit(name, { count }, { timeoutMs: 600_000 });
  const suspended = nextSuspension(id, 200_000);
  const round = async (n: number): Promise<void> => {
    await client.workflows.send(id, `event ${n}`);
    await suspended();
  };
  await suspended();
  await round(0);
  const cost = await costOf(() => round(1));
  await client.instance.ports.locks.force({ lock: `item:${count}-2` }, { by: 'olga', reason: 'stuck' });
  await round(2);
  for (const { n } of items(count).slice(3)) await client.workflows.send(id, `event ${n}`);
  expect(await client.result(id)).toEqual(items(count).map(({ n }) => (n === 2 ? 'LOCK_LOST' : 'booked')));
  expect(await client.instance.ports.locks.ownedBy(id)).toEqual([]);
  return cost;
}

it.each(['held_typescript', 'held_python'])(
  '%s costs the same per item, however many locks it holds',
  async (name) => {
    const few = await costOfHeldItem(name, 110);
    const many = await costOfHeldItem(name, IS_FULL_RUN ? 1000 : 250);
    expect(many.commands).toBeLessThan(1.5 * few.commands);
    expect(many.bytes).toBeLessThan(1.5 * few.bytes);
  },
  400_000,
);

/** The Redis commands and bytes for the grant of a lock and the end of a vote, each of which finds the workflow suspended. */
async function costOfQueuedItem(name: string, count: number): Promise<Totals> {
  const { client } = w;
  const held = await Promise.all([0, 1, 2].map((n) => client.locks.acquire(`account:${n}`)));
  const { id } = await client.submit(name, { count }, { timeoutMs: 600_000 });
  const suspended = nextSuspension(id);
  const round = async (n: number): Promise<void> => {
    await held[n]!.release();
    await suspended();
    const { votes } = client.instance.ports;
    const open = await votes.list({ waitingFor: `voter-${n}`, limit: 1 });
    const cast = await votes.cast(open[0]!.id, `voter-${n}`, { choice: 'yes' });
    if ('ended' in cast) announceEnded(client.instance, cast.ended!);
    await suspended();
  };
  await suspended();
  await round(0);
  const cost = await costOf(() => round(1));
  expect(await w.redis.scard(`${w.prefix}:open:{${id}}`)).toBe(2 * (count - 2) + 1);
  await client.workflows.send(id, 'stop');
  expect(await client.result(id)).toBe(1);
  await held[2]!.release();
  return cost;
}

// Last, since the commands of a manager would count in the other tests.
describe('with a manager', () => {
  beforeAll(() => w.manager());

  it.each(sampleOf(['queued_python', 'queued_typescript']))(
    '%s costs the same per lock and vote, however many are open',
    async (name) => {
      const few = await costOfQueuedItem(name, IS_FULL_RUN ? 100 : 60);
      const many = await costOfQueuedItem(name, IS_FULL_RUN ? 1000 : 180);
      expect(many.commands).toBeLessThan(1.5 * few.commands);
      expect(many.bytes).toBeLessThan(1.5 * few.bytes);
    },
  );
});
