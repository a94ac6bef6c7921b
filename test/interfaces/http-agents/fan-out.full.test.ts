// An HTTP agent with many open steps receives their ends in order, and its turns cost the same however many are open.
import * as fc from 'fast-check';
import { agent, capability } from 'muster';
import { z } from 'zod';
import { Execution } from '../../../src/core/workflows/engine/execution.js';
import { httpAgentsOf } from '../../../src/interfaces/http-agents/agents.js';
import { type TurnResponse, turnFields } from '../../../src/interfaces/http-agents/steps/contract.js';
import { takeTurn } from '../../../src/interfaces/http-agents/steps/turn.js';
import { delay, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { draws } from '../../support/draws.js';
import { caseCount, sampleOf } from '../../support/seeds.js';

useManualWorld();
afterEach(() => jest.restoreAllMocks());

interface Operation {
  readonly kind: 'task' | 'grouped task' | 'sleep';
  readonly ms: number;
}
type Fault = 'none' | 'lost response' | 'abandoned turn' | 'slow agent';

const turnRequest = z.object(turnFields);

/** Claims a workflow, and returns the function that takes its next turn with the changes since the previous one. */
async function claim(): Promise<(changes: object, fault?: Fault) => Promise<TurnResponse>> {
  const { client } = world;
  const agents = httpAgentsOf(client.instance);
  const { instance } = await agents.register({ agent_id: 'ann', agent_name: 'Ann', capabilities: [{ name: 'wide' }] });
  await client.submit('wide');
  const wanted = { instance, max: 1, waitMs: 10_000, holding: [] };
  const { tasks } = await agents.claim('ann', wanted, new AbortController().signal);
  const attempt = { agent: 'ann', instance, task: tasks[0]!.id, token: tasks[0]!.token };
  let turn = 0;
  return async (changes, fault) => {
    const request = { ...changes, since: turn, versions: ['1'], mode: 'wait' };
    const send = () => takeTurn({ client, attempt }, turnRequest.parse({ ...request, turn: ++turn }));
    if (fault === 'slow agent') await delay(150);
    if (fault === 'lost response') await send();
    if (fault !== 'abandoned turn') return send();
    const abandoned = send();
    await delay(1);
    return (await Promise.all([abandoned, send()]))[1];
  };
}

/** Runs the operations of each branch in sequence. Returns when each ended and was received, in the order of receipt. */
async function run(branches: readonly (readonly Operation[])[], faults: readonly Fault[] = []) {
  const endedAt = new Map<string, number>();
  const work = capability('work').handle(async (input) => {
    const { name, ms } = input as { name: string; ms: number };
    await delay(ms);
    endedAt.set(name, world.clock.now());
  });
  const workers = await agent('workers', work, { concurrency: branches.length }).start(world.client);
  const begin = (branch: number, index: number): { readonly name: string; readonly [field: string]: unknown }[] => {
    if (index === branches[branch]!.length) return [];
    const { kind, ms } = branches[branch]![index]!;
    const name = `${branch}/${index}`;
    const task = { capability: 'work', parameters: { name, ms } };
    if (kind !== 'sleep') return [{ kind: 'task', name, task, group: kind === 'task' ? undefined : 'all' }];
    endedAt.set(name, world.clock.now() + ms);
    return [{ kind, name, until: new Date(world.clock.now() + ms).toISOString() }];
  };
  const turn = await claim();
  await turn({});
  const ends: { name: string; at: number; receivedAt: number }[] = [];
  let changes: object = { steps: branches.flatMap((_, branch) => begin(branch, 0)) };
  for (let i = 0; ends.length < branches.flat().length; i++) {
    const { completions = [] } = await turn(changes, faults[i]);
    const closed = completions.map(({ name }) => name);
    for (const name of closed) ends.push({ name, at: endedAt.get(name)!, receivedAt: world.clock.now() });
    const positions = closed.map((name) => name.split('/').map(Number));
    changes = { closed, steps: positions.flatMap(([branch, index]) => begin(branch!, index! + 1)) };
  }
  await workers.stop();
  return ends;
}

const operation = fc.record({
  kind: fc.constantFrom<Operation['kind']>('task', 'task', 'grouped task', 'sleep'),
  ms: fc.noBias(fc.integer({ min: 200, max: 3000 })),
});
const wide = fc.array(fc.array(operation, { minLength: 1, maxLength: 2 }), { minLength: 160, maxLength: 180 });
const fault = fc.constantFrom<Fault>('none', 'none', 'none', 'lost response', 'abandoned turn', 'slow agent');
const plan = fc.record({ branches: wide, faults: fc.array(fault, { minLength: 80, maxLength: 80 }) });

it.each(draws(plan, caseCount(6)))('ends arrive once and in order, plan %#', async (draw) => {
  const { branches, faults } = await draw();
  const ends = await world.until(run(branches, faults));
  const times = ends.map(({ at }) => at);
  expect(times).toEqual(times.toSorted((a, b) => a - b));
  expect(new Set(ends.map(({ name }) => name)).size).toBe(branches.flat().length);
});

it('an end arrives without waiting for a poll', async () => {
  const ends = await world.until(run((await fc.sample(wide, { numRuns: 1 }))[0]!));
  expect(ends.filter(({ at, receivedAt }) => receivedAt !== at)).toEqual([]);
});

it.each(sampleOf([250, 500]))(
  'among %i open tasks, the engine begins about a hundred steps for each',
  async (length) => {
    const begin = jest.spyOn(Execution.prototype, 'begin');
    await world.until(run(Array.from({ length }, (_, n) => [{ kind: 'task', ms: length - n }] as const)));
    expect(begin.mock.calls.length / length).toBeLessThan(105);
  },
);
