// Dead tasks on real servers: the dead letter with its original bytes and reason, and redrive.

import { deadLetterQueue } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let fleet: World;
beforeEach(async () => {
  fleet = await world();
});
afterEach(() => fleet.close());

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
  await fleet.manager();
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
  await fleet.manager();
  const task = await fleet.client.submit('nobody-does', {}, { deadlineAt: new Date(Date.now() + 50) });
  expect(await fleet.client.outcome(task)).toMatchObject({ status: 'dead', reason: 'deadline' });
  expect((await letterOf('nobody-does'))?.properties.headers).toMatchObject({ 'x-muster-reason': 'deadline' });
  await fleet.client.instance.ports.bus.removeQueue(deadLetterQueue(fleet.prefix, 'nobody-does'));
});

it('a redriven task runs again under its id, followed by its failed dependents', async () => {
  let healthy = false;
  const order: string[] = [];
  const work = capability('work').handle((_, context) => {
    if (!healthy) throw Object.assign(new Error('not now'), { retryable: false });
    order.push(context.key);
    return context.attempt;
  });
  await fleet.manager();
  await fleet.join('worker', work);
  const run = await fleet.client.run({
    tasks: [
      { key: 'a', capability: 'work' },
      { key: 'b', capability: 'work', after: ['a'] },
    ],
  });
  expect(await fleet.client.runOutcome(run.id)).toEqual({ run: run.id, status: 'failed' });
  healthy = true;
  const { taskCommands: manager } = fleet.client.instance;
  const answers = await Promise.all([1, 2].map(() => manager.redrive({ id: `${run.id}.a`, death: 1 })));
  expect(answers.map(({ outcome }) => outcome).sort()).toEqual(['redriven', 'superseded']);
  expect(await fleet.client.result(`${run.id}.b`)).toBe(1);
  expect(await fleet.client.result(`${run.id}.a`)).toBe(2);
  expect(order).toEqual(['a', 'b']);
  expect(await fleet.client.runOutcome(run.id)).toEqual({ run: run.id, status: 'completed' });
});
