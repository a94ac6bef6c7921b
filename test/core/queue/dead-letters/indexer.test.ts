// How the indexer handles messages from the delay ladder, and a store outage in the middle of a batch.

import { connect } from '../../../../src/app/client/connect.js';
import { MemoryWorld } from '../../../../src/app/memory-stores.js';
import type { IncomingMessage } from '../../../../src/base/bus/port.js';
import {
  baseTopology,
  capabilityTopology,
  exchangeName,
  ladderEntrance,
  ladderTopology,
  malformedQueue,
  taskKey,
  taskQueue,
} from '../../../../src/base/bus/topology.js';
import { StoreUnavailable } from '../../../../src/base/errors/errors.js';
import { EmbeddedConnection } from '../../../../src/base/redis/embedded/connection.js';
import { systemNames } from '../../../../src/base/time/clock.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import { LabelsPolicy } from '../../../../src/core/policies/labels/policy.js';
import { LetterIndexer } from '../../../../src/core/queue/dead-letters/indexer.js';
import { queueOf, readLetter } from '../../../../src/core/queue/dead-letters/letter.js';
import { RedisDeadLetterStore } from '../../../../src/core/queue/dead-letters/redis-store.js';
import type { TaskCommands } from '../../../../src/core/tasks/commands.js';
import { storesOf } from '../../../support/embedded.js';
import { eventually } from '../../../support/eventually.js';

const settings = { MUSTER_PREFIX: 'index', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' };

it('reads a message from the delay ladder under its original routing key', () => {
  const { routingKey } = ladderEntrance('muster', 700, taskKey('work', 1));
  expect(queueOf('muster', routingKey)).toBe('muster.dlq.work');
  const headers = {
    'x-first-death-key': routingKey,
    'x-first-death-queue': 'muster.task.work.p1',
    'x-first-death-reason': 'rejected',
  };
  const message = { exchange: 'muster.dlx', routingKey, queue: 'q', redelivered: false, body: Buffer.from('{}') };
  expect(readLetter({ ...message, headers, messageId: 't-1' } as IncomingMessage, 'q')).toMatchObject({
    capability: 'work',
    priority: 'P1',
    routing_key: 'task.work.p1',
    task: 't-1',
  });
});

it("keeps a dead letter's history when a later version adds fields to attempts", () => {
  const attempt = {
    attempt: 1,
    agent: 'ann-1',
    ended_at: '2026-01-02T03:04:05.678Z',
    error: { code: 'E', message: 'm' },
  };
  const headers = {
    'x-muster-letter': 't-1:1',
    'x-muster-death': 1,
    'x-muster-died-at': attempt.ended_at,
    'x-muster-history': JSON.stringify([{ ...attempt, of_a_later_version: 1 }]),
  };
  const message = { exchange: 'muster.dlx', routingKey: 'task.work.p1', queue: 'q', redelivered: false };
  const letter = readLetter({ ...message, body: Buffer.from('{}'), headers, messageId: 't-1' } as IncomingMessage, 'q');
  expect(letter.history).toEqual([attempt]);
});

it('a retry that exceeds the delivery limit ends its task with one dead letter', async () => {
  const client = await connect({ memory: true, settings });
  const { bus, letters } = client.instance.ports;
  await bus.declare(baseTopology('index'));
  await bus.declare(capabilityTopology('index', 'work'));
  await bus.declare(ladderTopology('index'));
  const task = await client.submit('work');
  const queue = taskQueue('index', 'work', 2);
  const first = await eventually(
    () => bus.get(queue),
    (delivery) => delivery !== undefined,
  );
  const { body, messageId } = first!.message;
  first!.ack();
  await bus.publish({ ...ladderEntrance('index', 200, taskKey('work', 2)), body, messageId: messageId! });
  await eventually(
    async () => {
      (await bus.get(queue))?.requeue();
      return (await client.task(task.id))?.status;
    },
    (status) => status === 'dead',
    { withinMs: 10_000, everyMs: 5 },
  );
  expect(await client.outcome(task)).toMatchObject({ status: 'dead', reason: 'delivery_limit' });
  await eventually(
    () => letters.find(`${task.id}:1`),
    (letter) => letter !== undefined,
  );
  expect(await letters.count()).toBe(1);
  expect((await bus.inspect(malformedQueue('index')))?.messages ?? 0).toBe(0);
  await client.close();
});

it('dead-letters a message once, however often the rest of its batch is retried', async () => {
  const world = new MemoryWorld();
  const bus = world.broker.connect();
  await bus.declare(baseTopology('index'));
  const emitter = createEmitter('m-1', world.clock);
  let failures = 0;
  emitter.on(({ event }) => {
    if (event !== 'loop.failed') return;
    failures += 1;
    if (failures === 3) outage.mockRestore();
  });
  const { agents, tasks } = storesOf(world);
  const letters = new RedisDeadLetterStore(new EmbeddedConnection(world.server), world.keys);
  const outage = jest.spyOn(letters, 'keep').mockRejectedValue(StoreUnavailable('the test says so'));
  for (const key of ['nobody.knows', 'malformed.submit'])
    await bus.publish({ exchange: exchangeName('index', 'dlx'), routingKey: key, body: Buffer.from(key) });
  const indexer = new LetterIndexer({
    agents,
    bus,
    letters,
    tasks,
    taskCommands: {} as TaskCommands,
    inputLabels: new LabelsPolicy(agents, world.clock),
    clock: world.clock,
    emitter,
    names: systemNames,
    prefix: 'index',
    maxPayload: 1000,
    instance: 'm-1',
  });
  await indexer.start();
  await eventually(
    () => failures,
    (seen) => seen === 3,
    { withinMs: 10_000 },
  );
  await eventually(
    () => letters.count(),
    (count) => count === 2,
    { withinMs: 10_000 },
  );
  expect(await bus.inspect(malformedQueue('index'))).toMatchObject({ messages: 2 });
  await indexer.stop();
  await bus.close();
});
