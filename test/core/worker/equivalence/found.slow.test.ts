// The smallest programs for faults that the property test has found.
import { check } from './check.js';
import type { Block } from './program.js';
import type { Fault } from './simulate.js';

/** What differs from the plain program if the agent crashes at the last point with this label. */
async function afterCrash(body: Block, label: string, downMs = 0): Promise<unknown> {
  const program = { runsAs: 'workflow', body } as const;
  const point = (await check({ program, faults: [] })).simulated.points.lastIndexOf(label);
  expect(point).toBeGreaterThanOrEqual(0);
  return (await check({ program, faults: [{ kind: 'crash', when: { point }, downMs }] })).violations;
}

it('completes the compensation task if its agent crashes after the work', async () => {
  const step = { kind: 'step', name: 'reserve', ms: 0, undo: true } as const;
  expect(await afterCrash([step], 'before settle')).toEqual([]);
  expect(await afterCrash([step, { kind: 'throw' }], 'before settle')).toEqual([]);
});

it('lets a step win a race while another waits for its retry', async () => {
  const retried = { kind: 'step', name: 'charge', ms: 447, failures: 2, attempts: 2 } as const;
  const body = [{ kind: 'race', blocks: [[{ kind: 'step', name: 'pack', ms: 461 }], [retried]] }] as const;
  expect((await check({ program: { runsAs: 'workflow', body }, faults: [] })).violations).toEqual([]);
});

it('finishes the branch of a race that looks like work that was not awaited', async () => {
  const [first, second] = ['pack', 'ship'].map((name) => ({ kind: 'task', name, ms: 10 }) as const);
  const program = { runsAs: 'workflow', body: [{ kind: 'race', blocks: [[], [first!, second!]] }] } as const;
  const { simulated, violations } = await check({ program, faults: [] });
  expect([violations, simulated.recording.work.map(({ name }) => name)]).toEqual([[], ['pack', 'ship']]);
});

it('submits a task that the code does not await if its agent crashes after registering it', async () => {
  const operation = { kind: 'task', name: 'notify', ms: 10 } as const;
  const body = [{ kind: 'later', operation, blocks: [[{ kind: 'throw' }]] }] as const;
  expect(await afterCrash(body, 'after write(wait notify)')).toEqual([]);
});

it('completes the compensation task if the workflow is cancelled before its history records that task', async () => {
  const program = { runsAs: 'workflow', body: [{ kind: 'step', name: 'reserve', ms: 0, undo: true }] } as const;
  const point = (await check({ program, faults: [] })).simulated.points.indexOf('after submitRun');
  const faults = (['crash', 'cancel'] as const).map((kind) => ({ kind, when: { point } }));
  const { simulated, violations } = await check({ program, faults });
  expect({ outcome: simulated.outcome, violations }).toEqual({ outcome: 'cancelled', violations: [] });
});

it.each(['task', 'step'] as const)('does not repeat a failed %s after a crash before the settlement', async (kind) => {
  expect(await afterCrash([{ kind, name: 'charge', ms: 10, failures: 1 }], 'before settle')).toEqual([]);
});

it('keeps the position of a failure among other steps after a crash before the settlement', async () => {
  const failing = { kind: 'task', name: 'charge', ms: 10, failures: 1 } as const;
  const blocks = [[{ kind: 'step', name: 'pack', ms: 50 }]] as const;
  expect(await afterCrash([{ kind: 'later', operation: failing, blocks }], 'before settle')).toEqual([]);
});

it('settles a failure although two agents in a row crash before the settlement', async () => {
  const program = { runsAs: 'workflow', body: [{ kind: 'step', name: 'charge', ms: 10, failures: 1 }] } as const;
  const faults: Fault[] = [];
  while (faults.length < 2) {
    const point = (await check({ program, faults })).simulated.points.lastIndexOf('before settle');
    faults.push({ kind: 'crash', when: { point } });
  }
  const { simulated, violations } = await check({ program, faults });
  expect(violations).toEqual([]);
  expect(simulated.history.filter(({ kind }) => kind === 'reinstate')).toHaveLength(2);
});

it('undoes a step that a crash has interrupted, wherever a cancellation meets the next attempt', async () => {
  const program = { runsAs: 'workflow', body: [{ kind: 'step', name: 'reserve', ms: 1000, undo: true }] } as const;
  const crash: Fault = { kind: 'crash', when: { at: 500 } };
  const { points } = (await check({ program, faults: [crash] })).simulated;
  expect(points.filter((label) => label === 'before write(wait reserve)')).toHaveLength(2);
  for (const [point, label] of points.entries()) {
    const { violations } = await check({ program, faults: [crash, { kind: 'cancel', when: { point } }] });
    expect({ label, violations }).toEqual({ label, violations: [] });
  }
});
