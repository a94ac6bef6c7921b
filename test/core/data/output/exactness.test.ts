// Random workflows and handlers emit while agents are killed and calls to the store are lost. Invariant: any reader,
// however it is cut and resumed, ends with exactly the chunks of the runs that counted, in order.
//
// Every run of a step emits values that no other run does, and returns them. A task's result is therefore the list of
// chunks that counted.

import type { Client } from '../../../../src/app/client/client.js';
import type { StreamEntry } from '../../../../src/core/data/output/contract.js';
import type { Context } from '../../../../src/core/worker/attempt/context.js';
import type { Flow } from '../../../../src/core/workflows/flow/flow.js';
import { capability, workflow } from '../../../../src/index.js';
import { Chance, drawFaults, type Self, simulate } from '../../../../src/interfaces/testing/index.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { chunksOf, entriesOf, entriesWithCuts } from './reading.js';

const SEEDS = Number(process.env.MUSTER_SIM_SEEDS ?? caseCount(12));
const AGENTS = ['agent-1', 'agent-2'];
const FAULTS = ['kill', 'kill', 'restart', 'pause', 'lose_answers', 'lose_calls', 'lose_notices', 'cut_store'] as const;
const ACTIONS = ['emit', 'emit', 'step', 'retried', 'caught', 'nested', 'once', 'sleep', 'fail', 'vary'] as const;
type Action = (typeof ACTIONS)[number];

function offersOf(self: Self, chance: Chance, unique: () => number) {
  async function play(actions: readonly Action[], context: Context, flow?: Flow): Promise<string[]> {
    const say = async (...chunks: string[]): Promise<string[]> => {
      for (const chunk of chunks) {
        await context.emit(chunk);
        if (chance.hit(0.5)) await self.sleep(chance.from(1, 120));
      }
      return chunks;
    };
    const work = async (failureRate: number): Promise<string[]> => {
      const chunks = await say(...Array.from({ length: chance.below(4) }, () => `step ${unique()}`));
      if (chance.hit(failureRate)) throw new Error('it broke');
      return chunks;
    };
    const step = flow?.step ?? context.once;
    const perform = async (action: Action, name: string): Promise<readonly string[]> => {
      if (action === 'emit') return say(`${name} a`, `${name} b`);
      // A handler that does not repeat itself.
      if (action === 'vary') return flow === undefined ? say(...['x', 'y', 'z'].filter(() => chance.hit(0.7))) : [];
      if (action === 'step') return step(name, () => work(0.25));
      if (action === 'retried')
        return flow?.step(name, () => work(0.5), { retry: { max_attempts: 50, cap_ms: 1500 } }) ?? [];
      if (action === 'caught') return flow?.step(name, () => work(0.5)).catch(() => []) ?? [];
      if (action === 'once') return context.once(name, () => work(0));
      if (action === 'nested')
        return step(name, async () => [...(await context.once(`in ${name}`, () => work(0))), ...(await work(0.25))]);
      if (action === 'sleep') await context.sleep(name, 2500);
      else if (chance.hit(0.15)) throw new Error('it broke');
      return [];
    };
    const counted: string[] = [];
    for (const [i, action] of actions.entries()) counted.push(...(await perform(action, `${i}`)));
    return counted;
  }
  return [
    workflow(capability('flow', { breaker: false }), (actions, flow) => play(actions as Action[], flow.context, flow)),
    capability('plain', { breaker: false }).handle((actions, context) => play(actions as Action[], context)),
  ];
}

let resets = 0;

it.each(testSeeds(SEEDS))('every reader gets the exact chunks (seed %i)', async (seed) => {
  const chance = Chance.of(seed, 'streams');
  let count = 0;
  const seen: { isOrdered: boolean; result: unknown; readers: StreamEntry[][] }[] = [];
  const operations = ['flow', 'flow', 'plain', 'plain'].map((name, n) => {
    const actions = Array.from({ length: chance.from(3, 10) }, () => chance.one(ACTIONS));
    const lateMs = chance.below(5000);
    const perform = async (client: Client): Promise<string[]> => {
      const task = await client.submit(name, actions, { retry: { max_attempts: 100, cap_ms: 200 } });
      const late = new Promise<void>((resolve) => client.instance.ports.clock.after(lateMs, resolve));
      const readers = await Promise.all([
        entriesOf(client, task),
        entriesWithCuts(client, task, { tree: n % 2 === 0 }),
        late.then(() => entriesOf(client, task)),
      ]);
      readers.push(await entriesOf(client, task));
      // Chunks that replace others come after those of the steps that have finished in the meantime.
      const isOrdered = name === 'flow' || !actions.includes('vary');
      seen.push({ isOrdered, result: await client.result(task).catch(String), readers });
      return [task.id];
    };
    return { id: `${name}-${n}`, at: 500, client: 1, text: `runs ${actions.join(', ')}`, perform };
  });
  const faults = drawFaults(chance, { count: 8, untilMs: 6000, kinds: FAULTS, targets: AGENTS });
  const { violations } = await simulate({
    seed,
    agents: AGENTS.map((id) => ({ id, offers: (self: Self) => offersOf(self, chance, () => ++count) })),
    operations,
    faults: [
      { at: 400, do: 'lose_notices', who: 'client-1', ms: 2000, share: 0.5 },
      ...faults.map((one) => ({ ...one, at: one.at + 600 })),
    ],
    latency: { share: 1, mostMs: 10 },
    // The simulation does not wait for readers.
    loadMs: 60_000,
  });
  expect(violations).toEqual([]);
  expect(seen).toHaveLength(operations.length);
  for (const { isOrdered, result, readers } of seen) {
    const isStep = (chunk: unknown): number => Number(String(chunk).startsWith('step'));
    const arranged = (chunks: unknown[]) => (isOrdered ? chunks : chunks.toSorted((a, b) => isStep(a) - isStep(b)));
    for (const entries of readers) expect(arranged(chunksOf(entries))).toEqual(arranged(result as string[]));
    expect(readers.at(-1)!.filter(({ type }) => type === 'reset')).toEqual([]);
    resets += readers[0]!.filter(({ type }) => type === 'reset').length;
  }
});

afterAll(() => expect(resets).toBeGreaterThan(0));
