// A poison task that kills every process that runs it is dead-lettered within its limit, and other tasks complete.
import { eventually } from '../support/eventually.js';
import { step, type World, world } from '../support/world.js';

/** From rescuer.ts: a task is dead-lettered after it has lost this many agents. */
const MAX_AGENTS = 6;

let fleet: World;
beforeEach(async () => {
  fleet = await world();
});
afterEach(() => fleet.close());

it('is dead-lettered after losing the maximum number of agents, and other tasks complete', async () => {
  await fleet.manager();
  const deadly = await fleet.client.submit('work', step({ exits: true }));
  const neighbours = await Promise.all(
    Array.from({ length: 12 }, (_, n) => fleet.client.submit('work', step({ ms: 5, say: n }))),
  );
  let agents = 0;
  while ((await fleet.client.task(deadly.id))?.status !== 'dead') {
    expect(++agents).toBeLessThanOrEqual(MAX_AGENTS);
    await fleet.spawnAgent(`agent-${agents}`, { options: { concurrency: 4 } });
    // Either the agent takes the task, dies and is detected as lost, or the task is dead-lettered.
    await eventually(
      () => fleet.client.task(deadly.id),
      (task) => task?.status === 'dead' || (task?.lost_attempts ?? 0) >= agents,
      { withinMs: 60_000 },
    );
    // It waits for a process now, since its only agent is dead.
    const crashing = await fleet.client.instance.ports.overviews.crashing(2);
    expect(crashing.map(({ id }) => id)).toEqual(agents === 4 || agents === 5 ? [deadly.id] : []);
  }
  const { letter } = await fleet.until('letter.kept', {}, 60_000);
  expect(await fleet.client.instance.ports.letters.find(letter)).toMatchObject({
    task: deadly.id,
    reason: 'agents_lost',
    error: { message: expect.stringContaining('it was the only suspect') },
    history: Array.from({ length: MAX_AGENTS }, () => ({ error: { code: 'AGENT_LOST' } })),
  });
  await fleet.spawnAgent('last');
  const said = await Promise.all(
    neighbours.map(async (task) => ((await fleet.client.result(task)) as { say: number }).say),
  );
  expect(said).toEqual(Array.from({ length: 12 }, (_, n) => n));
  for (const { id } of neighbours) expect((await fleet.client.task(id))?.failed_attempts).toBe(0);
}, 400_000);
