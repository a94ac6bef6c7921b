// The release for which autoscalers see waiting work, on virtual time.
import { agent, capability } from 'muster';
import { z } from 'zod';
import { backlogSources } from '../../../../src/modules/views/backlog/gauges.js';
import { delay, useManualWorld, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

function deploy(release: string, input: z.ZodObject = z.object({})) {
  const mail = capability('mail', { input }).handle(() => delay(10_000).then(() => null));
  return agent(release, mail, { release, concurrency: 1 }).start(world.client);
}

async function startableAfter(count: number) {
  await world.until(Promise.all(Array.from({ length: count }, () => world.client.submit('mail', {}))));
  await world.advance(5000);
  return (await backlogSources(world.client.instance.ports).backlog!()).startable;
}

it('counts input that the current release has rejected for the release that will run it', async () => {
  const agents = [await deploy('r1'), await deploy('r2', z.object({ locale: z.string() }))];
  const startable = await startableAfter(4);
  await world.until(Promise.all(agents.map((each) => each.stop())));
  expect(startable).toMatchObject([{ release: 'r1', tasks: 3 }]);
});

it('names no release while no agent is ready', async () => {
  await world.until((await deploy('r1')).stop());
  expect(await startableAfter(4)).toMatchObject([{ release: '', tasks: 4 }]);
});
