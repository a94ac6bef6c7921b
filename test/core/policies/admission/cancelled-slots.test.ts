// What a cancelled task keeps in the store for its grace period.
import { capability } from '../../../../src/core/worker/capability.js';
import { Fleet } from '../../../support/either-fleet.js';
import { eventually } from '../../../support/eventually.js';

const CASES = [
  { options: { limits: ['gpu:1'] }, state: 'limited' },
  { options: { locks: ['gpu:1'] }, state: 'limited' },
  { options: { orderKey: 'chat 1' }, state: 'blocked' },
];

/** Resolves to the token of the attempt. Without a lease, the manager would take the task back. */
async function claim({ client }: Fleet, id: string): Promise<number> {
  const { id: holder, ports } = client.instance;
  await ports.locks.poll(holder, 60_000, []);
  const grant = await ports.tasks.claim({ id, holder, redelivered: false });
  if (grant.outcome !== 'granted') throw new Error(`The claim was ${grant.outcome}`);
  return grant.token;
}

it.each(CASES)(
  'a task with $options waits until the cancelled holder ends its grace period',
  async ({ options, state }) => {
    const fleet = await Fleet.open('in memory');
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
      const { id } = await client.submit('work', {}, options);
      const token = await claim(fleet, id);
      await client.cancel(id);
      const next = await client.submit('work', {}, options);
      expect((await client.task(next))?.status).toBe(state);
      await tasks.extend(id, token, 0);
      await eventually(
        () => client.task(next),
        (task) => task?.status === 'dispatched',
        { withinMs: 20_000 },
      );
    } finally {
      await fleet.close();
    }
  },
);

it.each(CASES)('a dead task with $options is replayed only after its grace period', async ({ options }) => {
  const fleet = await Fleet.open('in memory');
  const { client } = fleet;
  const { tasks } = client.instance.ports;
  try {
    await client.limits.set('gpu:*', { concurrency: 1 });
    const work = capability('work').handle(() => null);
    await (await fleet.join('ann', work)).stop();
    const { id } = await client.submit('work', {}, options);
    const token = await claim(fleet, id);
    await tasks.cancel(id, { state: 'dead', reason: 'deadline' });
    expect(await tasks.redrive({ id })).toEqual({ outcome: 'stopping' });
    await tasks.extend(id, token, 0);
    expect(await tasks.redrive({ id })).toMatchObject({ outcome: 'redriven' });
  } finally {
    await fleet.close();
  }
});

// Otherwise a new task could get its id, and with it the locks and the turn that only the end of the period frees.
it.each(CASES.filter(({ options }) => options.limits === undefined))(
  'a cancelled task with $options is purged only after its grace period',
  async ({ options }) => {
    const fleet = await Fleet.open('in memory');
    const { client } = fleet;
    const { tasks } = client.instance.ports;
    const purge = async () => {
      const steps = [];
      for await (const step of tasks.review({ before: Date.now() + 60_000, dryRun: false, drained: ['work'] }))
        steps.push(step);
      return steps;
    };
    try {
      const work = capability('work').handle(() => null);
      await (await fleet.join('ann', work)).stop();
      const { id } = await client.submit('work', {}, options);
      const token = await claim(fleet, id);
      await client.cancel(id);
      const next = await client.submit('work', {}, options);
      expect(await purge()).toContainEqual(expect.objectContaining({ kept: expect.objectContaining({ needed: 1 }) }));
      expect((await client.task(id))?.status).toBe('cancelled');
      await tasks.extend(id, token, 0);
      await eventually(
        () => client.task(next),
        (task) => task?.status === 'dispatched',
        { withinMs: 20_000 },
      );
      await purge();
      expect(await client.task(id)).toBeUndefined();
    } finally {
      await fleet.close();
    }
  },
);
