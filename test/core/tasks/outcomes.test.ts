// Results that arrive before their submitter asks for them.
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';

it('keeps the newest results for a short time, and reads the others from the store', async () => {
  const world = await ManualWorld.open();
  const answer = (n: unknown): string => `${n}’${'x'.repeat(15_000)}`;
  const running = await agent('ann', capability('write').handle(answer), { concurrency: 100 }).start(world.client);
  try {
    const ids: string[] = [];
    for (let n = 1; n <= 700; n++) ids.push((await world.client.submit('write', n)).id);
    await world.advance(1000);
    const reads = jest.spyOn(world.client.instance.ports.tasks, 'watch');
    const readsFor = async (n: number): Promise<number> => {
      reads.mockClear();
      expect(await world.until(world.client.result(ids[n - 1]!))).toBe(answer(n));
      return reads.mock.calls.length;
    };
    expect([await readsFor(1), await readsFor(700)]).toEqual([1, 0]);
    await world.advance(60_000);
    expect(await readsFor(699)).toBe(1);
  } finally {
    await world.until(running.stop());
    await world.close();
  }
});
