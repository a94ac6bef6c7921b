// The dead letter of a task as an AMQP client sees it, with its original bytes and reason.

import { deadLetterQueue } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let fleet: World;
beforeAll(async () => {
  fleet = await world();
  await fleet.manager();
});
afterEach(() => fleet.endMembers());
afterAll(() => fleet.close());

/** The only message in the capability's dead-letter queue, as an AMQP client sees it. */
async function letterOf(name: string) {
  const queue = deadLetterQueue(fleet.prefix, name);
  const { bus } = fleet.client.instance.ports;
  await eventually(
    () => bus.inspect(queue),
    (state) => state !== undefined,
  );
  const channel = await (await fleet.amqp()).createChannel();
  const letter = await eventually(
    () => channel.get(queue, { noAck: true }),
    (found) => found !== false,
  );
  await channel.close();
  return letter === false ? undefined : letter;
}

it('a permanent failure produces a dead letter with the original bytes, reason, error, history and trace', async () => {
  const broken = capability('break').handle(() => {
    throw Object.assign(new Error('the disk is full'), { code: 'DISK_FULL' });
  });
  await fleet.join('breaker', broken);
  const task = await fleet.client.submit('break', { disk: 7 }, { retry: { max_attempts: 2, base_ms: 1 } });
  await expect(fleet.client.result(task)).rejects.toMatchObject({ code: 'TASK_DEAD' });
  const letter = await letterOf('break');
  const stored = await fleet.client.instance.ports.tasks.body(task.id);
  // A replay keeps the task's level, so the dead letter adds it.
  expect(letter?.content.toString()).toBe(stored!.replace(/}$/, ',"defaults":"0.3"}'));
  expect(JSON.parse(letter!.content.toString())).toMatchObject({ parameters: { disk: 7 } });
  expect(letter?.properties).toMatchObject({ messageId: task.id, type: 'task', deliveryMode: 2 });
  const headers = letter!.properties.headers!;
  expect(headers).toMatchObject({
    'x-muster-letter': `${task.id}:1`,
    'x-muster-reason': 'attempts_exhausted',
    'x-muster-error-code': 'DISK_FULL',
    'x-muster-error-message': 'the disk is full',
    'x-muster-attempts': 2,
    'x-muster-key': 'task.break.p2',
  });
  expect(JSON.parse(String(headers['x-muster-history']))).toMatchObject([
    { attempt: 1, error: { code: 'DISK_FULL' } },
    { attempt: 2, error: { code: 'DISK_FULL' } },
  ]);
  expect(String(headers.traceparent).split('-')[1]).toBe(
    (await fleet.client.task(task.id))?.traceparent?.split('-')[1],
  );
});

it('a task that dies before its capability is offered also produces a dead letter', async () => {
  const task = await fleet.client.submit('nobody-does', {}, { deadlineAt: new Date(Date.now() + 50) });
  expect(await fleet.client.outcome(task)).toMatchObject({ status: 'dead', reason: 'deadline' });
  expect((await letterOf('nobody-does'))?.properties.headers).toMatchObject({ 'x-muster-reason': 'deadline' });
  await fleet.client.instance.ports.bus.removeQueue(deadLetterQueue(fleet.prefix, 'nobody-does'));
});
