// The limit slots of a cancelled task, judged by when handlers run.
import { capability } from '../../../src/agent/capability.js';
import { agent } from '../../../src/agent/define.js';
import { ManualWorld } from '../../../src/testing/index.js';
import { Fleet, PLACES } from '../../support/either-fleet.js';
import { eventually } from '../../support/eventually.js';

const LIMITED = { limits: ['gpu:1'] };

it.each([
  ['0.3', 10_000, 10_000],
  ['0.3', 100_000, 31_000],
  ['0.2', 10_000, 1000],
] as const)(
  'with defaults %s, a handler of %i ms that is cancelled after 1 s keeps its slot until %i',
  async (defaults, ms, until) => {
    const world = await ManualWorld.open();
    const { client, clock } = world;
    const starts: number[] = [];
    const work = capability('work').handle(async () => {
      if (starts.push(clock.now()) === 1) await new Promise<void>((resolve) => void clock.after(ms, resolve));
    });
    await client.limits.set('gpu:*', { concurrency: 1 });
    const worker = await agent('ann', work, { concurrency: 2, defaults }).start(client);
    const first = await client.submit('work', {}, LIMITED);
    const second = await client.submit('work', {}, LIMITED);
    await world.advance(1000);
    await world.until(client.cancel(first));
    await world.until(client.result(second));
    expect(starts[1]! - starts[0]!).toBeGreaterThanOrEqual(until);
    expect(starts[1]! - starts[0]!).toBeLessThan(until + 1000);
    await world.until(worker.stop());
    await world.close();
  },
);

it.each(PLACES)('%s, a task waits at its limit until the cancelled holder ends its grace period', async (place) => {
  const fleet = await Fleet.open(place);
  const { client } = fleet;
  const { tasks } = client.instance.ports;
  try {
    await (
      await fleet.join(
        'ann',
        capability('work').handle(() => null),
      )
    ).stop();
    await client.limits.set('gpu:*', { concurrency: 1 });
    const { id } = await client.submit('work', {}, LIMITED);
    const grant = await tasks.claim({ id, holder: client.instance.id, redelivered: false, defaults: '0.3' });
    if (grant.outcome !== 'granted') throw new Error(`The claim was ${grant.outcome}`);
    await client.cancel(id);
    const next = await client.submit('work', {}, LIMITED);
    expect((await client.task(next))?.status).toBe('limited');
    await tasks.extend(id, grant.token, 0);
    await eventually(
      () => client.task(next),
      (task) => task?.status === 'dispatched',
      { withinMs: 20_000 },
    );
  } finally {
    await fleet.close();
  }
});
