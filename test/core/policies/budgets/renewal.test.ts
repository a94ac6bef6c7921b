// Managers keep the budget of an unfinished tree from expiring.

import { VirtualWorld } from '../../virtual-world.js';

it('is renewed by managers while a task of its tree is unfinished', async () => {
  const w = await VirtualWorld.open();
  try {
    const submit = () => w.client.submit('work', {}, { budget: { usd: 5 } });
    const [finished, waiting] = [await submit(), await submit()];
    await w.client.cancel(finished);
    const keyOf = ({ id }: { id: string }) => `${w.prefix}:budget:{${id}}`;
    for (const task of [finished, waiting]) await w.redis.pexpire(keyOf(task), 3_600_000);
    await w.manager();
    await w.eventually(
      () => w.redis.pttl(keyOf(waiting)),
      (ms) => ms > 29 * 86_400_000,
    );
    expect(await w.redis.pttl(keyOf(finished))).toBeLessThanOrEqual(3_600_000);
  } finally {
    await w.close();
  }
});
