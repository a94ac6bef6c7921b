// An agent's scheduler on real queues: an urgent task passes a backlog.

import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { figure } from '../../support/load.js';
import { caseCount } from '../../support/seeds.js';
import { type World, world } from '../../support/world.js';

const BACKLOG = caseCount(10_000);

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close(), 120_000);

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
  eventually(
    () => begun.length,
    (seen) => seen >= count,
  );

/**
 * Whether the agent has received the task and can choose it. A pulling agent fetches a task only when a slot is free.
 */
async function delivered(priority: 0 | 3, fetchMode: 'pull' | 'push'): Promise<void> {
  await eventually(
    () => w.client.instance.ports.bus.inspect(w.queueOf('work', priority)),
    (seen) => fetchMode === 'pull' || seen?.messages === 0,
  );
}

async function backlog(count: number): Promise<void> {
  await w.client.run({
    tasks: Array.from({ length: count }, (_, i) => ({ key: `t${i}`, capability: 'work', priority: 'P2' })),
  });
  await eventually(
    () => w.seen('task.dispatched').length,
    (seen) => seen >= count,
    { withinMs: 90_000 },
  );
}

/** Hands back the held tasks without waiting for the backlog. */
async function leave(agent: RunningAgent, begun: readonly { finish: () => void }[]): Promise<void> {
  const stopped = agent.stop();
  for (const task of begun) task.finish();
  await stopped;
}

it.each(['pull', 'push'] as const)(
  'behind thousands of P2 with all slots busy, a P0 is the next to start (%s)',
  async (fetchMode) => {
    const { begun, offer } = gated();
    const agent = await w.join('busy', offer, { concurrency: 2, fetchMode });
    const first = performance.now();
    await backlog(BACKLOG);
    figure(`${fetchMode}: ${BACKLOG} tasks accepted and dispatched in ${Math.round(performance.now() - first)} ms`);
    await begins(begun, 2);

    const urgent = await w.client.submit('work', {}, { priority: 'P0' });
    await w.until('task.dispatched', { task: urgent.id });
    await delivered(0, fetchMode);
    begun[0]!.finish();
    const started = await w.until('task.started', { task: urgent.id });
    expect(begun.map((task) => task.priority)).toEqual(['P2', 'P2', 'P0']);
    figure(`${fetchMode}: the P0 waited ${started.waited_ms} ms, and no other task began before it`);
    await leave(agent, begun);
  },
  180_000,
);
