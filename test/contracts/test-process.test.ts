// What the process of a test file provides (docs/internals/testing.md).
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';
import { withBaseLevel } from '../support/level.js';
import { sharedRedisUrl } from '../support/shared-servers.js';

it('a unit test cannot reach the servers that other tests of its run use', () => {
  expect(sharedRedisUrl).toThrow('name this file *.live.test.ts');
});

async function levelOfTask(): Promise<string | undefined> {
  const world = await ManualWorld.open();
  const work = capability('work').handle(() => null);
  const worker = await agent('worker', work).start(world.client);
  const task = await world.client.submit('work');
  await world.until(world.client.result(task));
  const { defaults } = (await world.client.task(task))!;
  await world.until(worker.stop());
  await world.close();
  return defaults;
}

withBaseLevel(() => {
  it('a task has no level', async () => expect(await levelOfTask()).toBeUndefined());
});

it('tasks have defaults 0.3 otherwise', async () => expect(await levelOfTask()).toBe('0.3'));
