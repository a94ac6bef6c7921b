// What a purge does with the tasks whose replies no queue accepts. On virtual time.
import { agent, capability } from 'muster';
import { ManualWorld } from 'muster/testing';
import { purge } from '../../../../src/modules/storage/retention/purge.js';

it.each([
  ['muster.replies.guest:pod-1', 'task', 1],
  ['muster.replies.guest:pod-1', 'run', 1],
  ['muster.replies.guest', 'task', 0],
])('with replies to the missing queue %s, a purge of a %s deletes %i', async (replyTo, kind, runs) => {
  const world = await ManualWorld.open();
  const { instance } = world.client;
  await agent(
    'ann',
    capability('echo').handle(() => null),
  ).start(world.client);
  const task = { capability: 'echo' };
  const [exchange, key, body] =
    kind === 'task'
      ? ['muster.task', 'task.echo.p2', task]
      : ['muster.submit', 'run', { tasks: [{ key: 'a', ...task }] }];
  const properties = { messageId: 'one', userId: 'guest', replyTo, headers: { 'x-muster-reply': true } };
  world.channel().publish(exchange, key, Buffer.from(JSON.stringify(body)), properties);
  await world.advance(20_000);
  expect(await instance.ports.tasks.failedReplies()).toHaveLength(1);
  for (const dryRun of [true, false])
    expect(await world.until(purge(instance, { before: { ageMs: 0 }, dryRun }))).toMatchObject({ deleted: { runs } });
  await world.advance(600_000);
  expect(await instance.ports.tasks.failedReplies()).toHaveLength(1 - runs);
  await world.close();
});
