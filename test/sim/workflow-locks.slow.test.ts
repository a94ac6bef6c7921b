// Workflows that suspend under a lock, with the faults of the simulator: killed, paused and restarted agents, lost
// calls and outages. Invariant: the sections under one lock never interleave, and the fenced resource accepts every
// write whose result a workflow receives.
import { capability } from '../../src/core/worker/capability.js';
import type { Flow } from '../../src/core/workflows/flow/flow.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import type { Self } from '../../src/interfaces/testing/simulation/fleet.js';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { type Operation, simulate } from '../../src/interfaces/testing/simulation/simulate.js';
import { caseCount, testSeeds } from '../support/seeds.js';
import { CLIENTS, planOf } from './plan.js';

const SEEDS = Number(process.env.MUSTER_SIM_SEEDS ?? caseCount(30));
const LOCK = 'place:one';

interface Visit {
  /** true: the workflow is submitted with the lock. false: it takes the lock twice. */
  readonly hasTaskLock: boolean;
  readonly waits: 'sleep' | 'task' | 'retry';
}

class Resource {
  readonly problems: string[] = [];
  readonly finished = new Set<string>();
  readonly #writers: string[] = [];
  #token = 0;

  write(section: string, token: number): boolean {
    if (token < this.#token) return false;
    this.#token = token;
    if (this.#writers.at(-1) === section) return true;
    if (this.#writers.includes(section)) this.problems.push(`${this.#writers.at(-1)} wrote within ${section}`);
    this.#writers.push(section);
    return true;
  }
}

function offersOf(resource: Resource) {
  const failedOnce = new Set<string>();
  const section = async (flow: Flow, { waits }: Visit, name: string, token: number): Promise<void> => {
    const id = `${flow.id} ${name}`;
    const write = async (step: string): Promise<void> => {
      if (!(await flow.step(`${name} ${step}`, () => resource.write(id, token))))
        resource.problems.push(`${id} lost its lock before '${step}'`);
    };
    await write('begin');
    if (waits === 'sleep') await flow.sleep(`${name} rest`, 1500);
    else if (waits === 'task') await flow.task(`${name} work`, 'slow');
    else
      await flow.step(`${name} flaky`, () => {
        if (failedOnce.has(id)) return;
        failedOnce.add(id);
        throw new Error('not this time');
      });
    await write('end');
    resource.finished.add(id);
  };
  return (self: Self) => [
    capability('slow').handle(() => self.sleep(1500)),
    workflow('visit', async (input, flow) => {
      const visit = input as Visit;
      if (visit.hasTaskLock) return section(flow, visit, 'only', flow.context.token);
      for (const name of ['first', 'second'])
        await flow.context.lock(LOCK, ({ token }) => section(flow, visit, name, token));
    }),
  ];
}

it('never interleaves two sections under one lock, whatever fails', async () => {
  let finished = 0;
  for (const seed of testSeeds(SEEDS)) {
    const chance = Chance.of(seed, 'visits');
    const resource = new Resource();
    const operations = Array.from({ length: 3 + chance.below(3) }, (_, i): Operation => {
      const visit: Visit = { hasTaskLock: chance.hit(0.3), waits: chance.one(['sleep', 'task', 'retry'] as const) };
      const options = visit.hasTaskLock ? { locks: [LOCK] } : {};
      return {
        id: `visit-${i + 1}`,
        at: 200 + chance.below(2000),
        client: 1 + chance.below(CLIENTS),
        text: `a visit: ${JSON.stringify(visit)}`,
        perform: async (client) => [(await client.submit('visit', { ...visit }, options)).id],
      };
    });
    const offers = offersOf(resource);
    const agents = ['ann', 'ben', 'cat'].map((id) => ({ id, offers, options: { concurrency: 2 } }));
    const { violations } = await simulate({
      ...planOf(seed, { only: ['submit'] }),
      agents,
      operations,
      drainMs: 400_000,
    });
    expect({ seed, problems: resource.problems, violations }).toEqual({ seed, problems: [], violations: [] });
    finished += resource.finished.size;
  }
  expect(finished).toBeGreaterThan(SEEDS * 4);
}, 240_000);
