// What a program with only AMQP observes when the run that it publishes is stale, invalid or merged into another.

import { capability } from 'muster';
import { runResult, taskResult } from '../../../src/interfaces/api/routes/results.js';
import { delay, offer, useManualWorld, why, world } from '../worker/manual-workflows.js';

useManualWorld();

const QUEUE = 'muster.replies.ada';
const started: string[] = [];
const work = capability('work').handle(async (_, { id }) => {
  started.push(id);
  await delay(5000);
});
const tasks = [
  { key: 'a', capability: 'work' },
  { key: 'b', capability: 'work', after: ['a'] },
];

async function publisher() {
  started.length = 0;
  const channel = world.channel();
  const replies: object[] = [];
  await channel.assertQueue(QUEUE);
  await channel.consume(QUEUE, (message) => {
    replies.push({ type: message!.properties.type, ...JSON.parse(message!.content.toString()) });
    channel.ack(message!);
  });
  const request = { headers: { 'x-muster-reply': true }, replyTo: QUEUE, userId: 'ada' };
  const publish = (run: object, properties = {}) => {
    channel.publish('muster.submit', 'run', Buffer.from(JSON.stringify(run)), { ...request, ...properties });
    return world.advance(2000);
  };
  return { replies, publish };
}

describe('the property expiration', () => {
  it.each([{}, { unique: { key: 'k', replace: true } }])(
    'ends a run that has not started in time: %j',
    async (more) => {
      const { replies, publish } = await publisher();
      await publish({ id: 'r', tasks, ...more }, { expiration: '3000' });
      await world.advance(5000);
      expect(replies).toMatchObject([
        { status: 'failed', tasks: [{ error: { code: 'EXPIRED' } }, { reason: 'dependency_failed' }] },
      ]);
      await offer(work);
      await world.advance(5000);
      expect(started).toEqual([]);
    },
  );

  it('does not stop a run that has started', async () => {
    const { publish } = await publisher();
    await offer(work);
    await publish({ id: 'r', tasks }, { expiration: '3000' });
    expect(await world.until(world.client.runOutcome('r'))).toMatchObject({ status: 'completed' });
  });
});

it('gives the expiration of a run to its tasks that state none', async () => {
  const own = { key: 'own', capability: 'work', expirationMs: 60_000 };
  await world.until(world.client.run({ id: 'r', expirationMs: 1000, tasks: [tasks[0]!, own] }));
  await world.advance(5000);
  expect(await world.client.task('r.a')).toMatchObject({ error: { code: 'EXPIRED' } });
  await offer(work);
  expect(await world.until(world.client.outcome('r.own'))).toMatchObject({ status: 'completed' });
});

it('replies to an invalid run', async () => {
  const { replies, publish } = await publisher();
  await publish({ id: 'r', tasks: [tasks[1]] });
  await world.advance(5000);
  expect(replies).toMatchObject([{ type: 'run_reply', id: 'r', status: 'refused' }]);
});

describe('the id of a run', () => {
  const unique = { key: 'k' };
  const get = (route: typeof taskResult | typeof runResult, params: object) => {
    const call = { client: world.client, principal: { roles: ['viewer'] }, headers: {}, query: { wait: 0 }, params };
    return world.until(route.handle({ ...call, signal: new AbortController().signal } as never) as Promise<unknown>);
  };

  it('stands for the run that holds its unique key', async () => {
    const { replies, publish } = await publisher();
    await publish({ id: 'first', unique, tasks });
    await publish({ id: 'second', unique, tasks });
    const message = expect.stringMatching(/'first' holds its unique key.*runs\/first\/result/);
    expect(replies).toMatchObject([{ type: 'run_reply', id: 'second', error: { message } }]);
    expect(await why('second')).toEqual(await why('first'));
    expect(await get(runResult, { run_id: 'second' })).toMatchObject({ status: 202, body: { run: 'first' } });
    await offer(work);
    expect(await world.until(world.client.runOutcome('second'))).toEqual({ run: 'first', status: 'completed' });
  });

  it('is not reported as dead after a conflicting message', async () => {
    const { replies, publish } = await publisher();
    await publish({ id: 'r', tasks });
    await publish({ id: 'r', tasks: [tasks[0]] });
    expect(replies).toMatchObject([{ error: { code: 'IDEMPOTENCY_CONFLICT' } }]);
    await expect(get(taskResult, { task_id: 'r' })).rejects.toThrow('it is a run');
    expect(await get(runResult, { run_id: 'r' })).toMatchObject({ status: 202 });
  });
});
