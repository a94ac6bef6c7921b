// HTTP agents while the API servers are killed: every task completes exactly once.
import { setTimeout as delay } from 'node:timers/promises';
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { expectAllDoneOnce } from '../support/at-rest.js';
import { HttpAgent } from '../support/http-agent.js';
import { figure } from '../support/load.js';
import { seedOr } from '../support/seeds.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(400_000);

const SEED = seedOr(7);
const TASKS = 400;
const KILLS = 6;

let w: World;
beforeEach(async () => {
  w = await world({ settings: { MUSTER_HEARTBEAT_MS: 5000 } });
  await w.manager();
});
afterEach(() => w.close());

it(`killing one of two APIs ${KILLS} times loses no task and completes none twice`, async () => {
  const chance = Chance.of(SEED, 'kills');
  const apis = [await w.spawnApi(), await w.spawnApi()];
  const executions = new Map<string, number>();
  const agents = ['ann', 'bob', 'cid', 'dot'].map(
    (id) =>
      new HttpAgent(
        apis.map(({ url }) => url),
        id,
      ),
  );
  for (const agent of agents) {
    expect((await agent.register(['work'])).status).toBe(201);
  }
  for (const [i, agent] of agents.entries()) {
    const does = async ({ id }: { id: string }): Promise<string> => {
      executions.set(id, (executions.get(id) ?? 0) + 1);
      await delay(5);
      return id;
    };
    // Some agents claim one task at a time, and others several.
    agent.work(does, { max: i % 2 === 0 ? 1 : 5 });
  }
  const tasks: string[] = [];
  let completed = 0;
  w.hear(({ event }) => {
    if (event === 'task.completed') completed += 1;
    return false;
  }, 390_000);
  const submitting = (async () => {
    for (let i = 0; i < TASKS; i++) {
      tasks.push((await w.client.submit('work', { i })).id);
      await delay(2);
    }
  })();
  for (let kill = 0; kill < KILLS; kill++) {
    // The load, not the clock, determines the moment: after some progress, plus a few event loop iterations.
    const due = Math.floor((TASKS * (kill + 1)) / (KILLS + 2));
    while (completed < due) await delay(5);
    await delay(chance.below(20));
    const at = kill % 2;
    await apis[at]!.kill();
    apis[at] = await w.spawnApi();
    for (const agent of agents) agent.urls = apis.map(({ url }) => url);
  }
  await submitting;
  await expectAllDoneOnce(w, tasks, { withinMs: 180_000 });
  await Promise.all(agents.map((agent) => agent.stop()));
  expect(tasks.filter((task) => !executions.has(task))).toEqual([]);
  const results = await Promise.all(tasks.map((task) => w.client.result(task)));
  expect(results).toEqual(tasks);
  const twice = [...executions.values()].filter((count) => count > 1).length;
  figure(`seed ${SEED}: ${TASKS} tasks, ${KILLS} kills, ${twice} handed out more than once`);
});
