// An agent's scheduler keeps reserved slots for urgent tasks, and does not starve the others.

import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { DEFAULT_WEIGHTS } from '../../../src/core/tasks/rules/class-order.js';
import { capability } from '../../../src/core/worker/capability.js';
import { figure } from '../../support/load.js';
import { starvationBound } from '../../support/starvation-bound.js';
import { VirtualWorld } from '../virtual-world.js';

let w: VirtualWorld;
beforeEach(async () => {
  w = await VirtualWorld.open();
});
afterEach(() => w.close());

/** Tasks that finish when the test releases them, in start order. */
function gated() {
  const begun: { priority: string; finish: () => void }[] = [];
  const offer = capability('work').handle(
    (_, context) =>
      new Promise<string>((resolve) => {
        begun.push({ priority: context.priority, finish: () => resolve(context.priority) });
      }),
  );
  return { begun, offer };
}

const begins = (begun: readonly unknown[], count: number) =>
  w.eventually(
    () => begun.length,
    (seen) => seen >= count,
  );

/**
 * Whether the agent has received the task and can choose it. A pulling agent fetches a task only when a slot is free.
 */
async function delivered(priority: 0 | 3, fetchMode: 'pull' | 'push'): Promise<void> {
  await w.eventually(
    () => w.client.instance.ports.bus.inspect(w.queueOf('work', priority)),
    (seen) => fetchMode === 'pull' || seen?.messages === 0,
  );
}

async function backlog(count: number): Promise<void> {
  await w.client.run({
    tasks: Array.from({ length: count }, (_, i) => ({ key: `t${i}`, capability: 'work', priority: 'P2' })),
  });
  await w.eventually(
    () => w.seen('task.dispatched').length,
    (seen) => seen >= count,
  );
}

/** Hands back the held tasks without waiting for the backlog. */
async function leave(agent: RunningAgent, begun: readonly { finish: () => void }[]): Promise<void> {
  const stopped = agent.stop();
  for (const task of begun) task.finish();
  await stopped;
}

it.each(['pull', 'push'] as const)(
  'with a slot reserved for P0, one starts while all others are busy (%s)',
  async (fetchMode) => {
    const { begun, offer } = gated();
    const agent = await w.join('guarded', offer, { concurrency: 3, reserveP0: 1, fetchMode });
    await backlog(20);
    await begins(begun, 2);
    const urgent = await w.client.submit('work', {}, { priority: 'P0' });
    const { waited_ms } = await w.until('task.started', { task: urgent.id });
    expect(begun.map((task) => task.priority)).toEqual(['P2', 'P2', 'P0']);
    figure(`${fetchMode}: the P0 in its reserved slot waited ${waited_ms} ms`);
    begun[2]!.finish();
    await w.until('task.completed', { task: urgent.id });
    // The reserved slot is free again, and stays free although other tasks wait.
    expect(begun).toHaveLength(3);
    await leave(agent, begun);
  },
);

it.each(['pull', 'push'] as const)('a P3 under constant P1 load is served within the bound (%s)', async (fetchMode) => {
  const bound = starvationBound(DEFAULT_WEIGHTS, 3);
  const begun: string[] = [];
  let open: () => void = () => {};
  const gate = new Promise<void>((resolve) => {
    open = resolve;
  });
  const offer = capability('work').handle(async (input, context) => {
    if ((input as { first?: boolean }).first === true) await gate;
    else begun.push(context.priority);
  });
  await w.join('steady', offer, { concurrency: 1, fetchMode });
  const first = await w.client.submit('work', { first: true }, { priority: 'P0' });
  await w.until('task.started', { task: first.id });
  // More P1 tasks than the bound, so that one is available at every pick.
  await Promise.all(Array.from({ length: 3 * bound }, () => w.client.submit('work', {}, { priority: 'P1' })));
  const low = await w.client.submit('work', {}, { priority: 'P3' });
  // A task may be dispatched twice: the agent hands back a directly assigned task if it has no free slot.
  await w.eventually(
    () => new Set(w.seen('task.dispatched').map(({ task }) => task)).size,
    (seen) => seen === 3 * bound + 2,
  );
  await delivered(3, fetchMode);
  open();
  await w.until('task.started', { task: low.id });
  await w.eventually(
    () => begun.indexOf('P3'),
    (at) => at >= 0,
  );
  expect(begun.indexOf('P3')).toBeLessThanOrEqual(bound);
  figure(`${fetchMode}: ${begun.indexOf('P3')} P1 went past the P3 (bound ${bound})`);
});
