// The preview of a restore or fork names the steps that then run, or the reason for which it is then refused.
import { agent, workflow } from 'muster';
import { ManualWorld } from 'muster/testing';
import { previewRewind } from '../../../../src/core/workflows/histories/preview-rewind.js';

it.each([undefined, true, false])('agrees with a restore after compensation, with renewKeys %s', async (renewKeys) => {
  const world = await ManualWorld.open();
  const { client } = world;
  const ran: string[] = [];
  let isDeclined = true;
  const trip = workflow(
    'trip',
    async (_, flow) => {
      await flow.step('quote', () => ran.push('quote'));
      await flow.step('book', () => ran.push('book'), { undo: () => undefined });
      await flow.step('notify', () => ran.push('notify'));
      await flow.step('pay', () => {
        if (isDeclined) throw Object.assign(new Error('declined'), { retryable: false });
        ran.push('pay');
      });
    },
    { renewKeys },
  );
  const running = await agent('ann', trip).start(client);
  try {
    const { id } = await client.submit(trip, {});
    await world.until(client.outcome(id));
    await world.advance(5000);
    const { number } = (await client.workflows.steps(id)).find(({ name }) => name === 'notify')!;
    const { restore, fork } = await previewRewind(client.instance, id, number, { identity: 'ann' });
    await expect(client.workflows.fork(id, number)).rejects.toMatchObject({ message: Object(fork).refused });

    [isDeclined, ran.length] = [false, 0];
    await world.until(client.workflows.restoreCheckpoint(id, number));
    await world.advance(5000);
    expect(restore).toEqual({ again: ran });
  } finally {
    await world.until(running.stop());
    await world.close();
  }
});
