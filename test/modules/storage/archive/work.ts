// Generates finished trees that use every feature which stores something under a task, and reads all that a user can
// observe of them.

import type { Client } from '../../../../src/app/client/client.js';
import { storeReader } from '../../../../src/app/stores.js';
import { errorRecord } from '../../../../src/base/errors/record.js';
import { capability, workflow } from '../../../../src/index.js';
import type { Chance } from '../../../../src/interfaces/testing/index.js';
import { readExecution } from '../../../../src/modules/views/executions/read.js';
import { listExecutions } from '../../../../src/modules/views/search/executions.js';
import { eventually } from '../../../support/eventually.js';
import { postgresUrl } from '../../../support/postgres.js';
import { type Settings, type World, type WorldOptions, world } from '../../../support/world.js';

type Input = { text?: string; name?: string; chunks?: number; usd?: number; children?: number };

const TEXTS = ['plain', 'it’s "quoted" \\ / \n', 'nul \0 and 😀', 'half \ud83d', '__proto__'];
const ONCE = { retry: { max_attempts: 1 } };

/** The inputs of `flaky` that still fail. */
export const failing = new Set<string>();
/** How often each input of `flaky` and `leaf` has run. */
export const runs = new Map<string, number>();
const count = (name: string) => runs.set(name, (runs.get(name) ?? 0) + 1);

export const offers = [
  capability('leaf').handle(async (input, context) => {
    const { text = '', chunks = 0, usd = 0, name = '' } = input as Input;
    count(name);
    context.log.info(`got ${text}`);
    for (let i = 0; i < chunks; i++) await context.emit(`${text} ${i}`);
    if (usd > 0) await context.spend({ usd });
    await context.once('__proto__', () => text);
    return { text };
  }),
  capability('flaky').handle(async (input, context) => {
    const { name = '' } = input as Input;
    count(name);
    await context.emit(`attempt ${context.attempt}`);
    if (failing.has(name)) throw new Error(`${name} is broken`);
    if (context.attempt === 1) throw new Error('first try');
    return name;
  }),
  workflow('parent', async (input, flow) => {
    const { children = 0, text } = input as Input;
    await flow.step('think', async () => {
      await flow.context.emit(text);
      await flow.context.spend({ usd: 0.25 });
    });
    const results = [];
    for (let i = 0; i < children; i++)
      results.push(await flow.context.subtask(`child ${i}`, 'leaf', { text, chunks: 2, usd: 0.5 }));
    return results;
  }),
  capability('stuck').handle((_, context) => context.subtask('wait', 'nobody', {})),
];

/** A world with PostgreSQL, a manager and an agent. Unless `settings` say otherwise, the manager archives nothing. */
export async function archiveWorld(settings: Settings = {}, options: WorldOptions = {}): Promise<World> {
  const made = await world({
    ...options,
    settings: { MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_ARCHIVE_AFTER_MS: 3_600_000, ...settings },
  });
  await Promise.all([made.manager(), made.join('ann', offers, { concurrency: 20 })]);
  return made;
}

/** Resolves to the roots, once all of them have ended. */
export async function finishedWork({ client }: World, chance: Chance, times = 1): Promise<string[]> {
  const common = () => ({ labels: { customer: chance.one(['acme', 'Ünï']) }, tenant: chance.one(['a', undefined]) });
  const leaf = () => ({ text: chance.one(TEXTS), chunks: chance.one([0, 1, 5]), usd: chance.one([0, 0.1]) });
  const retried = { retry: { max_attempts: 2, base_ms: 1 } };
  const kinds: ((n: number) => Promise<{ id: string }>)[] = [
    () => client.submit('leaf', {}),
    (n) => client.submit('leaf', leaf(), { ...common(), idempotencyKey: `leaf ${n}` }),
    (n) => client.submit('flaky', { name: `retried ${n}` }, { ...common(), ...retried }),
    (n) => client.submit('flaky', { name: broken(n) }, { ...common(), ...ONCE }),
    () =>
      client.submit(
        'parent',
        { children: chance.one([1, 3]), text: chance.one(TEXTS) },
        { ...common(), budget: { usd: 9 } },
      ),
    (n) =>
      client.run({
        labels: common().labels,
        tasks: [
          { key: 'a', capability: 'leaf', parameters: leaf() },
          { key: 'b', capability: 'flaky', parameters: { name: broken(n) }, after: ['a'], ...ONCE },
          { key: 'c', capability: 'leaf', parameters: leaf(), after: ['a', 'b'] },
          { key: 'd', capability: 'parent', parameters: { children: 1, text: 'in a run' } },
        ],
      }),
    () => client.run({ tasks: ['x', 'y'].map((key) => ({ key, capability: 'leaf', parameters: leaf() })) }),
    async () => {
      const task = await client.submit('stuck', {}, common());
      await eventually(
        () => client.tasks({ root: task.id }),
        (tasks) => tasks.length === 2,
      );
      await client.cancel(task, { tree: true });
      return task;
    },
  ];
  const roots = await Promise.all(
    Array.from({ length: times * kinds.length }, async (_, n) => (await kinds[n % kinds.length]!(n)).id),
  );
  await settled(client);
  return roots;
}

function broken(n: number): string {
  failing.add(`broken ${n}`);
  return `broken ${n}`;
}

/** Resolves once nothing more is written about any task. */
export async function settled(client: Client): Promise<void> {
  const { tasks, letters } = client.instance.ports;
  await eventually(
    async () => {
      const all = await client.tasks({ limit: 10_000 });
      const dead = all.filter(({ status, reason }) => status === 'dead' && !reason?.startsWith('dependency'));
      const isIndexed = (await tasks.unpublishedDeadLetters()).length === 0 && (await letters.count()) >= dead.length;
      return isIndexed && all.every(({ finished_at }) => finished_at !== undefined);
    },
    (isSettled) => isSettled,
  );
}

/** Archives every finished tree now, and resolves to their number. */
export async function archiveAll({ client }: World): Promise<number> {
  let count = 0;
  for (const archive of client.instance.ports.archives!) {
    while (await archive.watchEnds(600_000, 0));
    while (!(await archive.checkMarks()));
    for (let more = true; more;) {
      const moved = await archive.moveDue(0);
      count += moved.trees;
      more = moved.more;
    }
  }
  return count;
}

const all = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const list: T[] = [];
  for await (const item of items) list.push(item);
  return list;
};
const orError = (read: () => Promise<unknown>) => read().catch((error) => errorRecord(error).code ?? String(error));

async function paged<Page extends { next?: unknown }>(
  read: (from: never, found: number) => Promise<Page>,
  items: (page: Page) => readonly unknown[],
) {
  const found: unknown[] = [];
  let from: unknown;
  do {
    const page = await read(from as never, found.length);
    found.push(...items(page));
    from = page.next;
  } while (from !== undefined);
  return found;
}

/** Every answer about these roots and about all work, by question. */
export async function answers(client: Client, roots: readonly string[]): Promise<Record<string, unknown>> {
  const { tasks } = client.instance.ports;
  const stores = { ...storeReader(client.instance), now: async () => 0 };
  const questions: Record<string, () => Promise<unknown>> = {};
  const filters = [
    {},
    { states: ['dead'] },
    { states: ['cancelled', 'completed'], labels: { customer: 'acme' } },
    { capability: 'leaf', agent: 'ann' },
    { text: 'IS BROKEN' },
    { labels: { customer: null }, roots: true },
  ];
  for (const filter of filters)
    questions[`page ${JSON.stringify(filter)}`] = () =>
      paged(
        (from, found) => tasks.page({ ...filter, limit: found < 25 ? 4 : 70 }, from),
        (page) => page.tasks,
      );
  for (const filter of [{}, { states: ['failed'] }, { alone: false }, { roots: true, labels: { customer: 'Ünï' } }])
    questions[`runs ${JSON.stringify(filter)}`] = () =>
      paged(
        (from) => tasks.runs({ ...filter, limit: 3 }, from),
        (page) => page.runs,
      );
  for (const filter of [
    {},
    { states: ['cancelled'] },
    { states: ['failed'], labels: { customer: 'acme' } },
    { text: 'flaky' },
  ] as const)
    questions[`search ${JSON.stringify(filter)}`] = () =>
      paged(
        (from) => listExecutions(stores, { ...filter, limit: 3 }, from),
        (page) => page.items,
      );
  questions.newest = () => client.tasks({ limit: 7 });
  for (const root of roots) {
    const members = await client.tasks({ root, limit: 1000 });
    Object.assign(questions, {
      [`members ${root}`]: async () => members,
      [`tree ${root}`]: () => client.tree(root),
      [`timeline ${root}`]: () => readExecution(stores, root),
      [`history ${root}`]: async () => {
        // The explanations say how long ago a task ended.
        const { open, ...history } = (await client.history(root))!;
        return { ...history, open: open.map(({ id, reason }) => [id, reason]) };
      },
      [`run ${root}`]: () => Promise.all([client.runState(root), tasks.runTasks(root), client.tasks({ run: root })]),
      [`counts ${root}`]: async () => (await tasks.countTasks(root)).map((count) => JSON.stringify(count)).sort(),
      [`run outcome ${root}`]: () => client.runOutcome(root),
      [`stream ${root}`]: () => all(client.stream(root, { tree: true })),
      [`logs ${root}`]: () => all(client.logs(root, { tree: true })),
      [`budget ${root}`]: () => client.budgets.get(root),
      [`costs ${root}`]: () => client.costs({ root, by: 'step' }),
    });
    for (const { id } of members.slice(0, 6))
      Object.assign(questions, {
        [`task ${id}`]: () => client.task(id),
        [`outcome ${id}`]: () => client.outcome(id),
        [`steps ${id}`]: () => client.workflows.steps(id),
        [`records ${id}`]: async () => [
          await Promise.all([
            tasks.history(id),
            tasks.dependencies(id),
            tasks.body(id),
            tasks.taskTimes([id]),
            tasks.missing([id, `${id}x`]),
          ]),
          await tasks.covered(root, [id]),
          { ...(await tasks.observe({ id, keys: ['__proto__', 'constructor'] })), now: 0 },
        ],
        [`resumed ${id}`]: async () => {
          const entries = await all(client.stream(id));
          const rests = entries.slice(0, 3).map(({ cursor }) => all(client.stream(id, { after: cursor })));
          return [entries, await Promise.all(rests), await all(client.logs(id))];
        },
      });
  }
  // Thousands of concurrent queries would time out in the pool of connections.
  const [asked, given] = [Object.values(questions), [] as unknown[]];
  while (asked.length > 0) given.push(...(await Promise.all(asked.splice(0, 50).map(orError))));
  return Object.fromEntries(Object.keys(questions).map((question, i) => [question, given[i]]));
}

/** The contents of every key that mentions one of these ids, except the indexes that all work shares. */
export async function keysOf({ redis, keyPrefix }: World, ids: readonly string[]): Promise<Record<string, unknown>> {
  const READ: Record<string, (key: string) => Promise<unknown>> = {
    string: (key) => redis.get(key),
    hash: (key) => redis.hgetall(key),
    list: (key) => redis.lrange(key, 0, -1),
    set: async (key) => (await redis.smembers(key)).sort(),
    zset: (key) => redis.zrange(key, 0, '-1', 'WITHSCORES'),
  };
  // Dead letters and their indexes are not archived.
  const shared = /:(runs|indexed|label:(?!#letter).*)$/;
  // Marks of charges expire within minutes, and record that a person has cancelled something.
  const own = (key: string) =>
    shared.test(key) || (ids.some((id) => key.includes(id)) && !/:(budget:charge|helped):/.test(key));
  const keys = (await redis.keys(`${keyPrefix}:*`)).filter(own).sort();
  const read = async (key: string) => {
    const type = await redis.type(key);
    // An archiver may have deleted the key since it was listed.
    return type === 'none' ? [] : [[key, await READ[type]!(key)] as const];
  };
  return Object.fromEntries((await Promise.all(keys.map(read))).flat());
}
