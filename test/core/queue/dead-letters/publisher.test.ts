// Every dead task gets a dead letter, whatever its error. One that this process cannot publish is reported and left to
// other processes.

import type { EventRecord } from '../../../../src/app/catalog.js';
import { checkMessage } from '../../../../src/base/bus/codec.js';
import { MemoryBroker } from '../../../../src/base/bus/memory/broker.js';
import type { Delivery, IncomingMessage } from '../../../../src/base/bus/port.js';
import { baseTopology, deadLetterQueue, malformedQueue } from '../../../../src/base/bus/topology.js';
import { systemNames } from '../../../../src/base/time/clock.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import { readLetter } from '../../../../src/core/queue/dead-letters/letter.js';
import { deadLetterMalformed, deadLetterMessage } from '../../../../src/core/queue/dead-letters/message.js';
import { DeadLetterPublisher } from '../../../../src/core/queue/dead-letters/publisher.js';
import type { Task } from '../../../../src/core/tasks/contract.js';
import { newStores } from '../../../support/embedded.js';
import { aContext, aTask } from '../../../support/task-stage.js';

const died = '2026-01-02T03:04:05.678Z';
const texts = { latin: 'a', cyrillic: 'ж', cjk: '漢', astral: '🧨', mixed: 'aж漢🧨' };

function dead(text: string): Task {
  const long = text.repeat(4000);
  return {
    id: 't-1',
    run: 't-1',
    key: '',
    capability: 'work',
    priority: 'P2',
    status: 'dead',
    attempt: 3,
    deaths: 1,
    reason: 'attempts_exhausted',
    submitted_at: died,
    finished_at: died,
    after: [],
    error: { code: long, message: long, stack: long },
  } as unknown as Task;
}
const history = (text: string) =>
  Array.from({ length: 50 }, (_, i) => ({
    attempt: i + 1,
    error: { code: 'E', message: text.repeat(500) },
  })) as unknown as Parameters<typeof deadLetterMessage>[1]['history'];

describe('a dead letter fits the message size limit', () => {
  it.each(Object.entries(texts))('with an error in any character set: %s', (_, text) => {
    const message = deadLetterMessage('muster', { task: dead(text), body: '{}', history: history(text), death: 1 });
    expect(() => checkMessage(message, 1000)).not.toThrow();
    const letter = readLetter(
      { ...message, headers: message.headers!, queue: 'q', redelivered: false } as IncomingMessage,
      'q',
    );
    expect(letter.error.message.length).toBeGreaterThan(100);
    expect(text.repeat(4000).startsWith(letter.error.message)).toBe(true);
    expect(letter.error.stack).toBeDefined();
    expect(JSON.stringify(message.headers)).not.toContain('\ufffd');
  });

  it.each(Object.entries(texts))('when republished with a full header table: %s', async (_, text) => {
    const broker = new MemoryBroker({ clock: new ManualClock() });
    const bus = broker.connect();
    await bus.declare(baseTopology('muster'));
    let acked = false;
    const delivery = {
      message: {
        exchange: 'x'.repeat(255),
        routingKey: 'k'.repeat(255),
        queue: 'q',
        redelivered: false,
        body: Buffer.from('{}'),
        headers: { mine: text.repeat(10), other: 'o'.repeat(3800) },
      },
      ack: () => {
        acked = true;
        return 'sent';
      },
    } as unknown as Delivery;
    const aside = { bus, prefix: 'muster', maxPayload: 100, by: 'ann-1', clock: broker.clock, names: systemNames };
    await deadLetterMalformed(
      aside,
      delivery,
      'submit',
      Object.assign(new Error(text.repeat(3000)), { code: text.repeat(300) }),
    );
    expect(acked).toBe(true);
    expect(await bus.inspect(malformedQueue('muster'))).toMatchObject({ messages: 1 });
  });
});

describe('a dead letter too large for this process', () => {
  async function room(maxPayloadBytes: number) {
    const clock = new ManualClock();
    const bus = new MemoryBroker({ clock, maxPayloadBytes }).connect();
    await bus.declare(baseTopology('muster'));
    const { tasks, letters } = newStores(clock);
    await tasks.submit(
      { ...aTask('t-1'), capability: 'work', body: JSON.stringify({ parameters: 'x'.repeat(200) }) },
      aContext(),
      'd',
    );
    await tasks.cancel('t-1', { state: 'dead', reason: 'attempts_exhausted' });
    const told: string[] = [];
    const emitter = createEmitter('m-1', clock);
    emitter.on((record) => {
      if (record.event === 'loop.failed') told.push((record as EventRecord<'loop.failed'>).error);
    });
    const parts = { bus, tasks, letters, clock, prefix: 'muster', emitter, versionOf: () => undefined };
    return { clock, bus, told, publisher: new DeadLetterPublisher(parts) };
  }

  it('is reported once a minute, not on every iteration, and stays pending', async () => {
    const { clock, told, publisher } = await room(100);
    for (let turn = 0; turn < 20; turn += 1, clock.advance(2000)) await publisher.publishDue();
    expect(told).toEqual([expect.stringMatching(/^Task 't-1' is dead.*raise MUSTER_MAX_PAYLOAD/)]);
    clock.advance(22_000);
    await publisher.publishDue();
    expect(told).toHaveLength(2);
  });

  it('is published by a manager with a larger limit', async () => {
    const { bus, told, publisher } = await room(300);
    await publisher.publishDue();
    expect(told).toEqual([]);
    expect(await bus.inspect(deadLetterQueue('muster', 'work'))).toMatchObject({ messages: 1 });
  });
});
