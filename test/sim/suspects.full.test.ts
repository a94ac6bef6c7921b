// Tasks that crash their agents, among healthy ones, on virtual time. MUSTER_TEST_SCENARIOS=200 runs more scenarios.

import { type Client, capability, type SubmitOptions } from 'muster';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { inTaskStore } from './tampering.js';

const CAPABILITIES = ['read', 'write'];

interface Job {
  readonly name: string;
  readonly at: number;
  readonly capability: string;
  readonly ms: number;
  readonly crashes?: boolean;
  /** Its handler submits these tasks, the same ones in each attempt, and waits for each in turn. */
  readonly child?: Job | readonly Job[];
  /** Its handler polls until the job with this name has completed, which the store cannot see. */
  readonly polls?: string;
  readonly options?: SubmitOptions;
}

interface Scenario {
  readonly seed?: number;
  readonly agents: number;
  readonly slots: number;
  readonly fetchMode?: 'pull' | 'push' | 'auto';
  readonly jobs: readonly Job[];
}

const job = (name: string, fields: Partial<Job> = {}): Job => ({
  name,
  at: 500,
  capability: 'read',
  ms: 3000,
  ...fields,
});
const killer = (name: string, fields: Partial<Job> = {}): Job => job(name, { ms: 500, crashes: true, ...fields });
const many = (count: number, name: string, fields: (n: number) => Partial<Job> = () => ({})): Job[] =>
  Array.from({ length: count }, (_, n) => job(`${name}${n}`, fields(n)));

async function play({ seed = 1, agents, slots, fetchMode = 'auto', jobs }: Scenario) {
  const byName = new Map(jobs.flatMap((one) => [one, one.child ?? []].flat()).map((one) => [one.name, one]));
  const names = new Map<string, string>();
  const completedAt = new Map<string, number>();
  const crashedAt: number[] = [];
  const submit = async (client: Client, { name, capability, options }: Job): Promise<string> => {
    const { id } = await client.submit(capability, name, { ...options, idempotencyKey: name });
    names.set(id, name);
    return id;
  };
  let refusedClaims = 0;
  const { violations, history } = await simulate(
    {
      seed,
      managers: 1,
      agents: Array.from({ length: agents }, (_, n) => ({
        id: `agent${n}`,
        options: { concurrency: slots, fetchMode },
        offers: (self) =>
          CAPABILITIES.map((offered) =>
            capability(offered).handle(async (name, { client }) => {
              const { ms, crashes, child, polls } = byName.get(name as string)!;
              await self.sleep(ms);
              if (crashes) {
                crashedAt.push(self.process.clock.monotonic());
                await self.crash();
              }
              for (const one of [child ?? []].flat()) await client.outcome(await submit(client, one));
              while (polls !== undefined && !completedAt.has(polls)) await self.sleep(500);
              completedAt.set(name as string, self.process.clock.monotonic());
            }),
          ),
      })),
      operations: jobs.map((one) => ({
        id: `op-${one.name}`,
        at: one.at,
        client: 1,
        text: `submit ${one.name}`,
        perform: async (client: Client) => [await submit(client, one)],
      })),
      drainMs: 1_200_000,
    },
    inTaskStore((tasks) => ({
      async claim(request) {
        const answer = await tasks.claim(request);
        if (answer.outcome === 'obsolete') refusedClaims += 1;
        return answer;
      },
    })),
  );
  expect(violations).toEqual([]);
  const moves = history.entries.flatMap((entry) => (entry.what === 'moved' ? [entry] : []));
  const dead = moves.filter(({ to }) => to === 'dead').map(({ task }) => names.get(task)!);
  const losses = moves.filter(({ command }) => command === 'rescue').length;
  const guilty = [...byName.values()].filter(({ crashes }) => crashes).map(({ name }) => name);
  expect(dead.sort()).toEqual(guilty.sort());
  expect(completedAt.size).toBe(byName.size - guilty.length);
  // Each loss leaves one stale message. More refusals would mean that suspects bounce between RabbitMQ and agents.
  expect(refusedClaims).toBeLessThanOrEqual(losses + 5);
  return { completedAt, crashedAt, endedAt: Math.max(...completedAt.values()) };
}

function drawScenario(seed: number): Scenario {
  const chance = Chance.of(seed, 'suspects');
  const agents = chance.one([1, 1, 2, 3]);
  const drawn = (): Partial<Job> => ({
    capability: chance.one(CAPABILITIES),
    options: {
      priority: chance.one(['P0', 'P2', 'P2', 'P3'] as const),
      ...chance.one<SubmitOptions>([
        {},
        {},
        { assignedTo: `agent${chance.below(agents)}` },
        { route: 'least-connections' },
        { limits: ['model'] },
        { locks: [`db:${chance.below(4)}`] },
      ]),
    },
  });
  return {
    seed,
    agents,
    slots: chance.one([2, 4, 16]),
    fetchMode: chance.one(['pull', 'push', 'auto'] as const),
    jobs: [
      ...many(chance.from(2, 12), 'healthy', () => ({ ...drawn(), ms: chance.one([5, 3000, 3000, 40_000]) })),
      ...many(chance.one([0, 20]), 'stream', (n) => ({ ...drawn(), at: 1000 + n * 900, ms: 1500 })),
      ...many(chance.from(1, 2), 'killer', () => ({
        ...drawn(),
        at: chance.one([500, 500, 12_000]),
        ms: chance.one([0, 500, 5000]),
        crashes: true,
      })),
    ],
  };
}

describe('only the task that crashes its agent dies', () => {
  it.each(testSeeds(Number(process.env.MUSTER_TEST_SCENARIOS ?? caseCount(6))))(
    'in a random fleet (seed %i)',
    async (seed) => {
      await play(drawScenario(seed));
    },
  );

  it('among 50 neighbours, which follow each other without a pause', async () => {
    const { endedAt } = await play({
      agents: 1,
      slots: 51,
      jobs: [...many(50, 'healthy', () => ({ ms: 1000 })), killer('killer')],
    });
    expect(endedAt).toBeLessThan(50 * 1200 + 30_000);
  });

  it('among tasks that its agent has prefetched', async () => {
    const short = (name: string) => many(60, name, () => ({ ms: 2 }));
    await play({
      agents: 1,
      slots: 2,
      fetchMode: 'push',
      jobs: [...short('a'), killer('killer', { ms: 1 }), ...short('b')],
    });
  });

  it('beside an urgent task that is longer than a turn', async () => {
    const long = job('long', { ms: 100_000, options: { priority: 'P0' } });
    await play({ agents: 1, slots: 4, jobs: [long, killer('killer', { capability: 'write' })] });
  });

  it('if it crashes later than a turn ends', async () => {
    await play({ agents: 1, slots: 4, jobs: [killer('killer', { ms: 40_000 }), job('long', { ms: 45_000 })] });
  });

  it('beside a long task that meets one after another', async () => {
    const killers = many(6, 'killer', (n) => ({ at: 500 + n * 60_000, ms: 500, crashes: true }));
    await play({ agents: 2, slots: 4, jobs: [job('long', { ms: 200_000 }), ...killers] });
  });

  it.each([20, 500])('below a parent that waits for several in turn, which crash after %d ms', async (ms) => {
    const child = many(5, 'child', () => ({ capability: 'write', ms, crashes: true }));
    await play({ agents: 1, slots: 4, jobs: [job('parent', { ms: 10, child })] });
  });

  it('below a parent that waits for it', async () => {
    await play({
      agents: 1,
      slots: 4,
      jobs: [job('parent', { ms: 10, child: killer('child', { capability: 'write' }) })],
    });
  });
});

it.each(['P0', 'P2', 'P3'] as const)(
  'healthy suspects complete before the fourth crash of a task at %s',
  async (priority) => {
    const jobs = [
      killer('killer', { at: 400, ms: 1500, options: { priority } }),
      ...many(3, 'healthy', () => ({ ms: 20_000 })),
    ];
    const { crashedAt, endedAt } = await play({ agents: 1, slots: 4, jobs });
    expect(crashedAt).toHaveLength(6);
    expect(endedAt).toBeLessThan(crashedAt[3]!);
  },
);

it('a suspect starts beside the suspect parent that waits for it', async () => {
  const parent = job('parent', { ms: 10, child: job('child', { options: { priority: 'P3' } }) });
  const { endedAt } = await play({ agents: 1, slots: 4, jobs: [parent, killer('killer')] });
  expect(endedAt).toBeLessThan(30_000);
});

it('a suspect that polls for another one does not deadlock', async () => {
  const first = job('first', { polls: 'second', options: { priority: 'P0' } });
  await play({ agents: 1, slots: 4, jobs: [first, job('second'), killer('killer')] });
});

it('suspects use all agents', async () => {
  const jobs = [
    ...many(24, 'healthy', () => ({ ms: 10_000 })),
    ...many(4, 'killer', (n) => ({ ms: 500, crashes: true, options: { assignedTo: `agent${n}` } })),
  ];
  const { endedAt } = await play({ agents: 4, slots: 32, jobs });
  expect(endedAt).toBeLessThan((24 / 4) * 10_000 + 50_000);
});

it('all tasks end if each of them crashes its agent', async () => {
  await play({ agents: 2, slots: 4, jobs: many(6, 'killer', () => ({ ms: 300, crashes: true })) });
});
