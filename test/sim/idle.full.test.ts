// Simulators that do nothing, or omit one thing, pass the checker. The minimum counts in work.ts must catch them.

import { StoreUnavailable } from '../../src/base/errors/errors.js';
import { capability } from '../../src/index.js';
import { FAULT_KINDS, type FaultKind } from '../../src/interfaces/testing/simulation/faults.js';
import { digestOf } from '../../src/interfaces/testing/simulation/history.js';
import { type SimulationReport, simulate, type Tampering } from '../../src/interfaces/testing/simulation/simulate.js';
import { withMethods } from '../support/embedded.js';
import { CAPABILITIES } from './handlers.js';
import { OPERATION_KINDS } from './operations.js';
import { type DrawnPlan, planOf } from './plan.js';
import { FLOORS, REWIND_FLOORS, Work } from './work.js';

const FEW = 30;
/** An omission shows with any number of seeds. */
const FEWEST = 5;
const kindsOf = (what: string): string[] => Object.keys(FLOORS).filter((kind) => kind.startsWith(`${what} `));
/** Counts that need a task to have been stored. */
const OF_TASKS = Object.keys(FLOORS).filter((kind) => !/^(fault|asked) /.test(kind));

interface Idle {
  readonly name: string;
  readonly plan?: (plan: DrawnPlan) => DrawnPlan;
  readonly tampering?: Tampering;
  readonly simulate?: () => Promise<SimulationReport>;
  /** The kinds whose counts drop to zero. */
  readonly none: readonly string[];
}

const refuse = () => Promise.reject(StoreUnavailable('it takes nothing'));
const refusing: Tampering = {
  ports: (ports) => ({
    ...ports,
    tasks: withMethods(ports.tasks, { submit: refuse, submitRun: refuse }),
    schedules: withMethods(ports.schedules, { fire: refuse }),
  }),
};

const IDLE: readonly Idle[] = [
  {
    name: 'nothing happens at all',
    simulate: async () => ({
      seed: 1,
      violations: [],
      tookMs: 0,
      history: { entries: [], residue: [], letters: [], waiting: [] },
    }),
    none: [...Object.keys(FLOORS), ...Object.keys(REWIND_FLOORS)],
  },
  { name: 'clients ask for nothing', plan: (plan) => ({ ...plan, operations: [] }), none: kindsOf('asked') },
  { name: 'the world harms nobody', plan: (plan) => ({ ...plan, faults: [] }), none: kindsOf('fault') },
  {
    name: 'the store takes no task in',
    tampering: refusing,
    none: OF_TASKS.filter((kind) => kind !== 'tried an open breaker'),
  },
  {
    name: 'handlers do nothing',
    plan: (plan) => ({
      ...plan,
      agents: plan.agents.map((agent) => ({
        ...agent,
        offers: () => CAPABILITIES.map((name) => capability(name).handle(() => 'done')),
      })),
    }),
    none: ['crashed in its handler', 'ended by its timeout', 'tried an open breaker'],
  },
];

it.each(IDLE.map((idle) => [idle.name, idle] as const))('detects: %s', async (_, idle) => {
  const work = new Work();
  for (let seed = 1; seed <= FEWEST; seed++) {
    const plan = idle.plan?.(planOf(seed)) ?? planOf(seed);
    const report = await (idle.simulate?.() ?? simulate(plan, idle.tampering));
    // The checker alone would have passed.
    expect(report.violations).toEqual([]);
    work.add(plan, report);
  }
  const short = work.short({ ...FLOORS, ...REWIND_FLOORS });
  expect(short).toEqual(expect.arrayContaining(idle.none.map((kind) => expect.stringMatching(`^${kind}: 0 of `))));
});

it.each(OPERATION_KINDS)('detects that no client requests %s', async (kind) => {
  const plan = planOf(1, { only: OPERATION_KINDS.filter((other) => other !== kind) });
  const work = new Work();
  work.add(plan, await simulate(plan));
  expect(work.short(FLOORS)).toContain(`asked ${kind}: 0 of ${FLOORS[`asked ${kind}`]}`);
});

/** Counts what was executed, not what was planned. */
async function deedsOf(plan: DrawnPlan): Promise<string> {
  const { history } = await simulate(plan);
  return digestOf({ ...history, entries: history.entries.filter(({ what }) => what !== 'fault') });
}

async function isFelt(kind: FaultKind): Promise<boolean> {
  for (let seed = 1; seed <= FEW; seed++) {
    const plan = planOf(seed, { kinds: [kind], faults: 12 });
    if ((await deedsOf(plan)) !== (await deedsOf({ ...plan, faults: [] }))) return true;
  }
  return false;
}

it.each([...FAULT_KINDS, 'rewind'] as const)('a fault has an observable effect: %s', async (kind) => {
  expect(await isFelt(kind)).toBe(true);
});
