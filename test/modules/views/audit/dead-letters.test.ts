// The audit of dead letters that are missing, discarded, or not yet indexed.

import { keysFor } from '../../../../src/app/catalog.js';
import { deadLetterQueue, lettersQueue } from '../../../../src/base/bus/topology.js';
import { capability } from '../../../../src/core/worker/capability.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { audit } from '../../../../src/modules/views/audit/run.js';
import { VirtualWorld } from '../../../core/virtual-world.js';

let w: VirtualWorld;
afterEach(() => w.close());

/**
 * Stops the only manager once the first dead letters are indexed and nothing can index them again: no death is still
 * to be marked as published, and no copy of a dead letter is on its way to the managers.
 */
const stopWithLetters = async (
  manager: { stop(): Promise<void> },
  tasks: readonly { readonly id: string }[],
): Promise<void> => {
  const { bus, tasks: store } = w.client.instance.ports;
  await Promise.all(tasks.map(({ id }) => w.until('letter.kept', { letter: `${id}:1` })));
  await w.eventually(
    () => store.unpublishedDeadLetters(),
    (left) => left.length === 0,
  );
  await manager.stop();
  for (let copy = await bus.get(lettersQueue(w.prefix)); copy; copy = await bus.get(lettersQueue(w.prefix)))
    await copy.ack();
};

it('republishes a missing dead letter', async () => {
  w = await VirtualWorld.open();
  const manager = await w.manager();
  await w.join(
    'ann',
    capability('work').handle(() => {
      throw Object.assign(new Error('no'), { retryable: false });
    }),
  );
  const { letters } = w.client.instance.ports;
  const tasks = await Promise.all(Array.from({ length: 3 }, () => w.client.submit('work', {})));
  // A manager would also detect the missing dead letter.
  await stopWithLetters(manager, tasks);
  expect(await audit(w.client.instance)).toMatchObject({ conserved: true, letters: 3 });
  const [lost] = tasks.map(({ id }) => id) as [string, string, string];
  await w.redis.zrem(keysFor(w.prefix).letters, `${lost}:1`);
  const { findings } = await audit(w.client.instance, { queues: false, repair: true });
  expect(findings).toMatchObject([{ rule: 'letter', subject: lost, kind: 'task', mended: true }]);
  await w.manager();
  await w.eventually(
    () => letters.find(`${lost}:1`),
    (letter) => letter !== undefined,
  );
  expect(await audit(w.client.instance, { queues: false })).toMatchObject({ conserved: true });
});

it('counts dead letters that await indexing as in transit, not as conserved', async () => {
  w = await VirtualWorld.open();
  const manager = await w.manager();
  const task = await w.client.submit('nobody', {}, { requiresApproval: true });
  const { bus, tasks: store } = w.client.instance.ports;
  await store.cancel(task.id, { state: 'dead', reason: 'deadline' });
  await stopWithLetters(manager, [task]);
  // Simulates a manager that died before indexing: the dead letter waits and no manager runs.
  const taken = (await bus.get(deadLetterQueue(w.prefix, 'nobody')))!;
  const { exchange, routingKey, body, headers, messageId } = taken.message;
  await w.redis.zrem(keysFor(w.prefix).letters, `${task.id}:1`);
  await taken.ack();
  await bus.publish({ exchange, routingKey, body, messageId: messageId!, headers: headers as never });
  await w.eventually(
    () => bus.inspect(lettersQueue(w.prefix)),
    (seen) => seen?.messages === 1,
  );
  const all = await audit(w.client.instance);
  expect(all).toMatchObject({ conserved: false, drift: 0, findings: [], indexing: 1 });
  const one = await audit(w.client.instance, { run: task.id });
  expect(one).toMatchObject({ conserved: false, drift: 0, indexing: 1 });
  await w.manager();
  const after = await w.eventually(
    () => audit(w.client.instance),
    ({ conserved }) => conserved,
  );
  expect(after).toMatchObject({ indexing: 0, letters: 1 });
});

it('checks only the dead letters of one run, and does not report discarded ones as missing', async () => {
  w = await VirtualWorld.open();
  await w.manager();
  const task = await w.client.submit('nobody', {}, { requiresApproval: true });
  await w.client.instance.ports.tasks.cancel(task.id, { state: 'dead', reason: 'deadline' });
  await w.until('letter.kept', { letter: `${task.id}:1` });
  const desk = await DeadLetters.of(w.client.instance, 'ann');
  await desk.discard({}, 'not needed');
  expect(await audit(w.client.instance, { run: task.id })).toMatchObject({ conserved: true, tasks: 1, letters: 0 });
});
