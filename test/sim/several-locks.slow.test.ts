// A task with several locks, among steady callers that need only some of them, on virtual time.
import { type Client, type Context, capability } from 'muster';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';

interface Job {
  readonly name: string;
  readonly at: number;
  readonly ms: number;
  readonly locks?: readonly string[];
  /** Replaces the work of `ms`. */
  readonly does?: (context: Context, work: () => Promise<void>) => Promise<unknown>;
}

/** Resolves to how long each job waited for its start, and to when it ended. */
async function play(seed: number, jobs: readonly Job[]) {
  const waited = new Map<string, number>();
  const ended = new Map<string, number>();
  const { violations } = await simulate({
    seed,
    managers: 1,
    agents: [
      {
        id: 'ann',
        options: { concurrency: 16 },
        offers: ({ process, sleep }) => [
          capability('work').handle(async (name, context) => {
            const job = jobs.find((one) => one.name === name);
            if (job === undefined) return;
            const work = () => sleep(job.ms);
            waited.set(job.name, process.clock.monotonic() - job.at);
            await (job.does?.(context, work) ?? work());
            ended.set(job.name, process.clock.monotonic());
          }),
        ],
      },
    ],
    operations: jobs.map(({ name, at, locks }) => ({
      id: `op-${name}`,
      at,
      client: 1,
      text: `submit ${name}`,
      perform: async (client: Client) => [(await client.submit('work', name, { locks })).id],
    })),
    drainMs: 300_000,
  });
  expect(violations).toEqual([]);
  expect(ended.size).toBe(jobs.length);
  return { waited, ended };
}

const BOTH = ['db:a', 'db:b'];
const ROUNDS = 30;

it.each(testSeeds(Number(process.env.MUSTER_TEST_SCENARIOS ?? caseCount(9))))(
  'starts while its locks are never free together (seed %i)',
  async (seed) => {
    const chance = Chance.of(seed, 'several locks');
    const locks = ['db:a', 'db:b', 'db:c'].slice(0, chance.from(2, 3));
    const ms = chance.one([600, 3000]);
    const rivals = locks.flatMap((lock, k) => {
      const needs = chance.one<Partial<Job>>([
        { locks: [lock] },
        { locks: [lock, `own:${k}`] },
        { locks: [`own:${k}`, lock] },
        { does: (context, work) => context.lock(lock, work) },
        { does: (context, work) => context.lock(lock, work, { mode: 'shared' }) },
      ]);
      // Each arrives before its predecessor ends.
      const at = (n: number): number => Math.round(500 + (k * ms) / 3 + n * ms * 0.9);
      return Array.from({ length: ROUNDS }, (_, n) => ({ name: `rival${k}-${n}`, at: at(n), ms, ...needs }));
    });
    const { waited } = await play(seed, [...rivals, { name: 'all', at: 500 + 2 * ms, ms: 100, locks }]);
    expect(waited.get('all')).toBeLessThan(6 * ms);
  },
);

it.each([[BOTH], [['db:a']]])('a task with %j is not overtaken by later ones through a further lock', async (locks) => {
  const rivals = Array.from({ length: 10 }, (_, n) => ({
    name: `rival${n}`,
    at: 500 + n * 500,
    ms: 600,
    locks: ['db:first', ...BOTH],
  }));
  const { waited } = await play(1, [...rivals, { name: 'task', at: 600, ms: 10, locks }]);
  expect(waited.get('task')).toBeLessThan(600);
});

it.each([
  ['before', 500, 0],
  ['after', 1100, 2500],
])('keeps a lock idle only briefly for a long holder that began %s a backlog', async (_, at, maxMs) => {
  const { waited } = await play(1, [
    { name: 'first', at: 400, ms: 750, locks: ['db:b'] },
    { name: 'long', at, ms: 30_000, locks: ['db:a'] },
    ...Array.from({ length: 20 }, (_, n) => ({ name: `all${n}`, at: 1000, ms: 10, locks: BOTH })),
    ...Array.from({ length: 10 }, (_, n) => ({ name: `short${n}`, at: 1200 + n * 2500, ms: 10, locks: ['db:b'] })),
  ]);
  for (let n = 0; n < 10; n++) expect(waited.get(`short${n}`)).toBeLessThanOrEqual(n === 0 ? maxMs + 200 : 200);
});

it.each<[string, NonNullable<Job['does']>, number]>([
  [
    'a nested request',
    (context, work) => context.lock('db:a', () => work().then(() => context.lock('db:b', async () => {}))),
    1700,
  ],
  [
    'a child',
    (context, work) =>
      context.lock('db:a', async () => {
        await work();
        await context.client.result(await context.client.submit('work', 'child', { locks: ['db:b'] }));
      }),
    4000,
  ],
])('lets the holder of one lock get the other through %s', async (_, does, endsBy) => {
  const { ended } = await play(1, [
    { name: 'first', at: 400, ms: 1000, locks: ['db:b'] },
    { name: 'all', at: 1000, ms: 10, locks: BOTH },
    { name: 'holder', at: 1100, ms: 500, does },
  ]);
  expect(ended.get('holder')).toBeLessThan(endsBy);
  expect(ended.get('all')).toBeGreaterThan(ended.get('holder')!);
});
