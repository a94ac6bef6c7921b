// Separate users on RabbitMQ only, as `muster access apply` creates them without --redis. All share one Redis user.
import { capability } from '../../src/core/worker/capability.js';
import { LockedWorld } from './locked-world.js';

jest.setTimeout(300_000);

let locked: LockedWorld;
beforeAll(async () => {
  locked = await LockedWorld.start();
  await locked.apply();
  await locked.startManager();
});
afterAll(() => locked.stop());

it("an agent that may not publish to a task's assigned agent queues the task immediately", async () => {
  const { w } = locked;
  const settings = (name: string) => ({ ...locked.settings(name), REDIS_URL: locked.services.redisUrl! });
  const attempts: number[] = [];
  const other = capability('other').handle((_, { attempt }) => void attempts.push(attempt));
  await w.join('bob', other, { concurrency: 10 }, settings('agent.bob'));
  await w.assigns('bob', 'other');
  const work = capability('work').handle(async (_, { client }) => {
    for (let i = 0; i < 3; i++) await client.result(await client.submit('other'));
  });
  await w.join('ann', work, {}, settings('agent.ann'));
  await w.client.result(await w.client.submit('work'));
  // If the messages were lost, the tasks would be handed back, which counts as an attempt.
  expect(attempts).toEqual([1, 1, 1]);
});
