// What the code of a workflow has not read, or reads again, does not depend on the process that runs it.
import { type Flow, workflow } from 'muster';
import { final, offer, outcome, replay, result, start, useManualWorld, world } from './manual-workflows.js';

useManualWorld();

class Declined extends Error {}

it.each([
  [[], false],
  [[Declined], true],
])('gives the first run the recorded copy of an error; declared: %p', async (errors, isInstance) => {
  const pay = (flow: Flow) => flow.step('pay', () => Promise.reject(new Declined('no')));
  await offer(workflow('order', (_, flow) => pay(flow).catch((error) => error instanceof Declined), { errors }));
  expect(await result(await start('order'))).toBe(isInstance);
});

describe.each<[string, (flow: Flow) => Promise<unknown>, (id: string) => Promise<unknown>]>([
  ['an event', (flow) => flow.event('paid'), (id) => world.client.workflows.send(id, 'paid', 1)],
  ['a message', (flow) => flow.inbox('paid').receive(), (id) => world.client.workflows.post(id, 'paid', 1)],
])('%s that arrives after its wait has lost a race', (_, wait, send) => {
  it.each([
    [false, 1],
    [true, 0],
  ])('is a dead letter unless the code awaits it again: %s', async (awaitsAgain, letters) => {
    await offer(
      workflow('order', async (_, flow) => {
        const paid = wait(flow);
        await Promise.race([paid, flow.sleep('deadline', 5000)]);
        await flow.sleep('survey', 60_000);
        if (awaitsAgain) await paid;
      }),
    );
    const id = await start('order');
    await world.advance(20_000);
    await send(id);
    await result(id);
    await world.advance(60_000);
    expect((await world.client.deadLetters.list()).items).toHaveLength(letters);
  });
});

it('refuses a replay that lacks renewKeys before it repeats a task', async () => {
  const mail = jest.fn();
  await offer(
    workflow('mail', () => void mail()),
    workflow('order', async (_, flow) => {
      await flow.step('book', () => 'seat', { undo: () => undefined });
      await flow.task('mail', 'mail');
      await flow.step('pay', () => 'paid');
      throw final('no');
    }),
  );
  const id = await start('order');
  await result(`${id}.undo-1`);
  await replay(id);
  expect([(await outcome(id)).error?.code, mail.mock.calls.length]).toEqual(['REPLAY_UNDECLARED', 1]);
});
