// RabbitMQ may still deliver prefetched tasks while it cancels the consumers of a paused queue.

import { setPaused } from '../../../src/core/tasks/views/queues.js';
import { capability } from '../../../src/core/worker/capability.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeEach(async () => {
  w = await world();
});
afterEach(() => w.close());

/** Tasks that end immediately, except for the long ones. */
function gated() {
  let finish = (): void => undefined;
  const ended = new Promise<void>((resolve) => {
    finish = resolve;
  });
  const ran: string[] = [];
  const work = () =>
    capability('work').handle(async (input, { agent, id }) => {
      ran.push(id);
      if ((input as { long?: true }).long) await ended;
      return agent;
    });
  return { work, ran, finish };
}

const submitShort = (count: number) => Promise.all(Array.from({ length: count }, () => w.client.submit('work', {})));

it('starts no task that was submitted after a pause', async () => {
  const { work, ran } = gated();
  const other = capability('other').handle(() => 'done');
  await w.join('ann', [work(), other], { concurrency: 2, fetchMode: 'push' });
  // The broker may still deliver tasks while it cancels the consumers, as it did in a third of the rounds.
  for (let round = 0; round < 10; round += 1) {
    for (const task of await submitShort(3)) await w.client.result(task);
    const before = ran.length;
    await setPaused(w.client.instance, 'work', true);
    const late = await submitShort(3);
    await w.client.result(await w.client.submit('other', {}));
    expect(ran.length).toBe(before);
    await setPaused(w.client.instance, 'work', false);
    for (const task of late) await w.client.result(task);
  }
});
