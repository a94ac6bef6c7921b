// Learned routing with `routeBy`: each language goes to the agent that is good at it.
import { agent, capability } from 'muster';
import { delay, useManualWorld, world } from '../../../../core/worker/manual-workflows.js';

useManualWorld();

/** Resolves to how many of the last 50 Go tasks, and of the last 150 Python tasks, the specialist ran. */
async function bySpecialist(options: { routeBy?: string }): Promise<{ go: number; python: number }> {
  const review = capability('review', options).handle(async (_, { agent, labels }) => {
    await delay(agent === labels.language ? 20 : 400);
    return agent;
  });
  const agents = await Promise.all(
    ['go', 'python'].map((id) => agent(id, review, { concurrency: 50 }).start(world.client)),
  );
  const counts = { go: 0, python: 0 };
  for (let round = 0; round < 15; round++) {
    const languages = Array.from({ length: 40 }, (_, i) => (i % 4 === 0 ? 'go' : 'python'));
    const ran = languages.map(async (language, i) => {
      // The id decides whether a task is in the share that is routed by cost.
      const routed = { route: 'least-connections', labels: { language }, idempotencyKey: `${round}-${i}` } as const;
      const task = await world.client.submit('review', {}, routed);
      if ((await world.client.result(task)) === language && round >= 10) counts[language] += 1;
    });
    await world.until(Promise.all(ran));
    await world.advance(2000);
  }
  for (const each of agents) await world.until(each.stop());
  return counts;
}

it('sends most Go tasks to the slower agent without a label', async () => {
  expect((await bySpecialist({})).go).toBeLessThan(25);
}, 60_000);

it('sends each language to its specialist', async () => {
  const { go, python } = await bySpecialist({ routeBy: 'language' });
  expect(go).toBeGreaterThan(28);
  expect(python).toBeGreaterThan(105);
  expect(await world.client.autonomy.routing()).toMatchObject([
    { used: false },
    { label: 'language=go' },
    { label: 'language=python', used: true },
  ]);
}, 60_000);
