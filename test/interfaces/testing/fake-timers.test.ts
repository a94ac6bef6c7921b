/**
 * A ManualWorld beside the fake timers of a test framework.
 *
 * @isolated It needs Jest's fake timers.
 */
import { agent, workflow } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';

afterEach(() => void jest.useRealTimers());

it('records a decision under fake timers', async () => {
  jest.useFakeTimers();
  const world = await ManualWorld.open();
  const pay = workflow('pay', async (_, flow) => Boolean(await flow.approval('payment')));
  const running = await agent('ann', pay).start(world.client);
  const task = await world.client.submit(pay, {});
  await (await world.approval(task)).approve();
  expect(await world.until(world.client.result(task))).toBe(true);
  await world.until(running.stop());
  await world.close();
});

it('runs a long workflow under fake timers', async () => {
  jest.useFakeTimers();
  const world = await ManualWorld.open();
  const remind = workflow('remind', async (_, flow) => {
    for (let i = 0; i < 300; i++) await flow.step(`step ${i}`, () => i);
    await flow.sleep('a day', 86_400_000);
    return 'reminded';
  });
  const running = await agent('ann', remind).start(world.client);
  expect(await world.until(world.client.result(await world.client.submit(remind, {})))).toBe('reminded');
  await world.until(running.stop());
  await world.close();
});
