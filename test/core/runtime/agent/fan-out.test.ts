// A workflow with many open waits receives their ends in the order in which they happened, whatever the store loses.
import fc from 'fast-check';
import { agent, capability, type Flow, workflow } from 'muster';
import type { MemoryPorts } from '../../../../src/app/memory-stores.js';
import { caseCount } from '../../../support/seeds.js';
import { delay, final, offer, result, stopAgents, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

const model = () => (world.client.instance.ports as MemoryPorts).world.tasks.model;

function unwatch(task: string, kind: 'instances' | 'logs'): void {
  const watchers = model().watchers.get(task) ?? new Set();
  for (const watcher of watchers) if (watcher.startsWith('#') === (kind === 'logs')) watchers.delete(watcher);
}

/** Each is called just before a task ends. */
const FAULTS: Record<string, (task: string) => void> = {
  'no fault': () => undefined,
  'lost notices': (task) => {
    const record = model().tasks.get(task)!;
    Object.assign(record, { context: { ...record.context, owner: '' } });
    unwatch(task, 'instances');
  },
  'lost notices and an expired log': (task) => {
    FAULTS['lost notices']!(task);
    model().endLogs.clear();
  },
  'logged ends that the store has taken back': () => {
    const running = [...model().tasks].filter(([, { state }]) => state === 'running');
    for (const log of model().endLogs.values()) log.push(`${world.clock.now() - 1} ${running.at(-1)![0]}`);
  },
  'agents that do not write the log': (task) => unwatch(task, 'logs'),
};

const operation = fc.record({
  kind: fc.constantFrom('task', 'task', 'failure', 'sleep', 'step'),
  ms: fc.noBias(fc.integer({ min: 1, max: 6000 })),
});
const plan = fc.record({
  branches: fc.array(fc.array(operation, { minLength: 1, maxLength: 3 }), { minLength: 30, maxLength: 45 }),
  restartAt: fc.noBias(fc.integer({ min: 1, max: 9000 })),
});

describe.each(Object.keys(FAULTS))('with %s', (fault) => {
  it.each(fc.sample(plan, caseCount(9)))('ends arrive once and in order, plan %#', async ({ branches, restartAt }) => {
    const ran: string[] = [];
    const endedAt = new Map<string, number>();
    const act = async (name: string, ms: number): Promise<void> => {
      ran.push(name);
      await delay(ms);
      endedAt.set(name, world.clock.now());
    };
    const work = capability('work').handle(async (input, context) => {
      const { name, kind, ms } = input as { name: string; kind: string; ms: number };
      await act(name, ms);
      FAULTS[fault]!(context.id);
      if (kind === 'failure') throw final('refused');
    });
    const startedAt = world.clock.now();
    const begin = (flow: Flow, name: string, kind: string, ms: number, isFirst: boolean): Promise<unknown> => {
      if (kind === 'step') return flow.step(name, () => act(name, ms));
      if (kind !== 'sleep' || !isFirst) return Promise.allSettled([flow.task(name, 'work', { name, kind, ms })]);
      endedAt.set(name, startedAt + ms);
      return flow.sleep(name, new Date(startedAt + ms));
    };
    const wide = workflow('wide', async (_, flow) => {
      const received: string[] = [];
      const follow = async (operations: (typeof branches)[number], branch: number): Promise<void> => {
        for (const [i, { kind, ms }] of operations.entries()) {
          await begin(flow, `${branch}/${i}`, kind, ms, i === 0);
          received.push(`${branch}/${i}`);
        }
      };
      await Promise.all(branches.map(follow));
      return received;
    });
    const workers = await agent('workers', work, { concurrency: 50 }).start(world.client);
    await offer(wide);
    const { id } = await world.client.submit('wide', {});
    await world.advance(restartAt);
    await stopAgents();
    await world.advance(2000);
    await offer(wide);
    const received = (await result(id)) as string[];
    await world.until(workers.stop());

    const times = received.map((name) => endedAt.get(name)! - startedAt);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(received).toHaveLength(branches.flat().length);
    expect(ran).toEqual([...new Set(ran)]);
  });
});

it('is not resumed once per task if its tasks end slowly', async () => {
  const work = capability('work').handle(() => delay(1500));
  const worker = await agent('worker', work, { concurrency: 1 }).start(world.client);
  let runs = 0;
  await offer(
    workflow('wide', (length: number, flow) => {
      runs += 1;
      return Promise.all(Array.from({ length }, (_, n) => flow.task(`item ${n}`, 'work', {})));
    }),
  );
  const runsOf = async (count: number): Promise<number> => {
    runs = 0;
    await result((await world.client.submit('wide', count)).id);
    return runs;
  };
  const few = await runsOf(40);
  expect(await runsOf(160)).toBeLessThanOrEqual(few);
  await world.until(worker.stop());
});
