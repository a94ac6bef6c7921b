// The manager service that reconciles the dead letter index with the queues: what it ignores, what it repairs, and how
// often it checks. Runs on a manual clock.

import type { EventRecord } from '../../../src/app/catalog.js';
import { MemoryWorld } from '../../../src/app/memory-stores.js';
import { baseTopology, capabilityTopology, deadLetterQueue } from '../../../src/base/bus/topology.js';
import { StoreUnavailable } from '../../../src/base/errors/errors.js';
import { systemNames } from '../../../src/base/time/clock.js';
import { ManualClock } from '../../../src/base/time/manual-clock.js';
import { createEmitter } from '../../../src/core/emitter.js';
import { readLetter } from '../../../src/core/queue/dead-letters/letter.js';
import { DeadLetterPublisher } from '../../../src/core/queue/dead-letters/publisher.js';
import { type DeadLetterStore, keyOf } from '../../../src/core/queue/dead-letters/store.js';
import { IndexSync } from '../../../src/modules/dead-letters/sync-index.js';
import { loseKeys, storesOf } from '../../support/embedded.js';
import { aContext, aTask } from '../../support/task-stage.js';

const PREFIX = 'keep';
const SHELF = deadLetterQueue(PREFIX, 'build');
const TURN_MS = 15_000;
/** Runs a manager's first check, then a second. */
const TWICE = 2;

async function stage() {
  const clock = new ManualClock();
  const world = new MemoryWorld({ clock });
  const bus = world.broker.connect();
  await bus.declare(baseTopology(PREFIX));
  await bus.declare(capabilityTopology(PREFIX, 'build'));
  const { tasks, letters: stored } = storesOf(world);
  const emitter = createEmitter('m-1', clock);
  const told: EventRecord[] = [];
  emitter.on((record) => told.push(record));
  const state = { isLeader: true, away: false, looks: 0, onKeep: (): void => undefined };
  const letters: DeadLetterStore = new Proxy(stored, {
    get(target, property: keyof DeadLetterStore) {
      const value = target[property] as unknown;
      if (typeof value !== 'function') return value;
      return (...args: unknown[]) => {
        if (property === 'count') state.looks += 1;
        if (property === 'keep') state.onKeep();
        if (state.away) throw StoreUnavailable('the test says so');
        return Reflect.apply(value, target, args);
      };
    },
  });
  const common = { bus, tasks, letters, clock, random: Math.random, prefix: PREFIX, emitter };
  const publisher = new DeadLetterPublisher({ ...common, versionOf: () => undefined });
  const keeper = new IndexSync({
    ...common,
    names: systemNames,
    capabilities: () => ['build'],
    isLeader: () => state.isLeader,
  });
  /** Advances the clock until the work is done: a queue scan waits for the queue to go quiet. */
  const done = async <T>(work: Promise<T>): Promise<T> => {
    let over = false;
    void work.finally(() => {
      over = true;
    });
    while (!over) {
      clock.advance(20);
      await new Promise(setImmediate);
    }
    return work;
  };
  /** A dead task with its dead letter in the queue and in the index. */
  const die = async (id: string): Promise<void> => {
    await tasks.submit({ ...aTask(id), capability: 'build' }, aContext(), 'd');
    await tasks.cancel(id, { state: 'dead', reason: 'deadline' });
    await publisher.publishDue();
  };
  const index = async (): Promise<void> => {
    const all = await messages();
    await stored.keep(all.map((message) => readLetter(message, SHELF)));
  };
  const messages = async () => {
    const held = [];
    for (let next = await bus.get(SHELF); next !== undefined; next = await bus.get(SHELF)) held.push(next);
    for (const delivery of held) delivery.requeue();
    return held.map(({ message }) => message);
  };
  const names = async (): Promise<string[]> =>
    (await messages()).map((message) => readLetter(message, SHELF).id).sort();
  const looks = async (keeperOf: IndexSync, times: number): Promise<void> => {
    for (let i = 0; i < times; i++) await done(keeperOf.check());
  };
  const look = (times = 1): Promise<void> => looks(keeper, times);
  return {
    clock,
    world,
    broker: world.broker,
    bus,
    tasks,
    letters: stored,
    keeper,
    publisher,
    told,
    state,
    done,
    die,
    index,
    messages,
    names,
    look,
  };
}

it('ignores a consistent index, and a new difference because counts lag', async () => {
  const { die, look, letters, names } = await stage();
  await die('t-1');
  await look(3);
  expect(await names()).toEqual(['t-1:1']);
  await letters.settle([keyOf((await letters.find('t-1:1'))!)], 'discarded');
  await look();
  expect(await names()).toEqual(['t-1:1']);
});

it('removes the message of a settled dead letter that a killed process left behind', async () => {
  const { die, look, letters, names } = await stage();
  await die('t-1');
  await die('t-2');
  await letters.settle([keyOf((await letters.find('t-1:1'))!)], 'discarded');
  await look(TWICE);
  expect(await names()).toEqual(['t-2:1']);
  expect(await letters.count()).toBe(1);
});

it('restores entries that the index lost', async () => {
  const { die, look, letters, told, world } = await stage();
  await die('t-1');
  loseKeys(world, world.keys.letter);
  told.length = 0;
  await look(TWICE);
  expect(await letters.find('t-1:1')).toMatchObject({ task: 't-1', death: 1 });
  expect(told.map(({ event }) => event)).toContain('letter.kept');
});

it('republishes a dead letter whose message was removed', async () => {
  const { die, look, bus, names, publisher } = await stage();
  await die('t-1');
  await die('t-2');
  (await bus.get(SHELF))!.ack();
  await look(TWICE);
  expect(await names()).toEqual(['t-2:1']);
  await publisher.publishDue();
  expect(await names()).toEqual(['t-1:1', 't-2:1']);
});

it('scans one queue and republishes nothing from other queues', async () => {
  const { die, keeper, bus, names, publisher, done } = await stage();
  await die('t-1');
  (await bus.get(SHELF))!.ack();
  await done(keeper.repair([deadLetterQueue(PREFIX, 'other')]));
  await publisher.publishDue();
  expect(await names()).toEqual([]);
  await done(keeper.repair([SHELF]));
  await publisher.publishDue();
  expect(await names()).toEqual(['t-1:1']);
});

it('removes a duplicate dead letter', async () => {
  const { die, look, bus, messages, names } = await stage();
  await die('t-1');
  const [{ body, headers, messageId } = { body: Buffer.from('') }] = await messages();
  await bus.publish({ exchange: '', routingKey: SHELF, body, headers: headers as never, messageId: messageId! });
  await look(TWICE);
  expect(await names()).toEqual(['t-1:1']);
});

it('creates a separate dead letter for each identical message without an id', async () => {
  const { look, bus, letters, names, index, messages } = await stage();
  const headers = { mine: 'kept' };
  for (let i = 0; i < 3; i++)
    await bus.publish({ exchange: '', routingKey: SHELF, body: Buffer.from('again'), headers, type: 'order' });
  await index();
  expect(await letters.count()).toBe(1);
  await look(TWICE);
  expect(await letters.count()).toBe(3);
  expect(new Set(await names()).size).toBe(3);
  for (const message of await messages()) {
    expect(message).toMatchObject({ type: 'order', headers: { mine: 'kept' } });
    expect(await letters.find(readLetter(message, SHELF).id)).toMatchObject({ death: 0, excerpt: 'again' });
  }
  await look(TWICE);
  expect(await letters.count()).toBe(3);
  expect(await names()).toHaveLength(3);
});

describe('periodic checks', () => {
  async function turning() {
    const made = await stage();
    const service = made.keeper.service();
    service.start();
    const turns = async (ms: number): Promise<number> => {
      const before = made.state.looks;
      for (const until = made.clock.now() + ms; made.clock.now() < until;) {
        made.clock.advance(100);
        await new Promise(setImmediate);
      }
      return made.state.looks - before;
    };
    return { ...made, service, turns };
  }

  it('run every 15 seconds, on one manager at a time', async () => {
    const { service, state, turns } = await turning();
    expect(await turns(4 * TURN_MS + 500)).toBe(4);
    state.isLeader = false;
    expect(await turns(4 * TURN_MS)).toBe(0);
    state.isLeader = true;
    service.stop();
    expect(await turns(4 * TURN_MS)).toBe(0);
  });

  it('back off on a difference that cannot be repaired', async () => {
    const { service, bus, letters, index, turns } = await turning();
    // A message without a task, removed manually: its body no longer exists anywhere.
    await bus.publish({ exchange: '', routingKey: SHELF, body: Buffer.from('lost'), messageId: 'stray' });
    await index();
    (await bus.get(SHELF))!.ack();
    const often = await turns(10 * TURN_MS);
    expect(await turns(10 * TURN_MS)).toBeLessThan(often);
    expect(await letters.count()).toBe(1);
    service.stop();
  });

  it('report a store outage and continue', async () => {
    const { service, state, told, turns } = await turning();
    state.away = true;
    await turns(TURN_MS + 500);
    expect(told).toContainEqual(expect.objectContaining({ event: 'loop.failed', loop: 'letter keeper' }));
    state.away = false;
    expect(await turns(2 * TURN_MS)).toBe(2);
    service.stop();
  });
});

it('lose no dead letter if the connection drops during a scan', async () => {
  const { broker, bus, die, done, keeper, names, state } = await stage();
  for (const id of ['t-1', 't-2', 't-3']) await die(id);
  let cuts = 0;
  state.onKeep = () => {
    cuts += 1;
    if (cuts === 1) broker.cut(bus);
  };
  await done(keeper.repair([SHELF]));
  expect(cuts).toBeGreaterThan(1);
  expect(await names()).toEqual(['t-1:1', 't-2:1', 't-3:1']);
});

it('stop polling a removed queue until the index has a dead letter in it', async () => {
  const { bus, look, die, letters, world } = await stage();
  await bus.removeQueue(SHELF);
  const inspect = jest.spyOn(bus, 'inspect');
  await look(5);
  expect(inspect.mock.calls.filter(([queue]) => queue === SHELF)).toHaveLength(1);

  await bus.declare(capabilityTopology(PREFIX, 'build'));
  await die('t-1');
  await look();
  loseKeys(world, world.keys.letter);
  await look(TWICE);
  expect(await letters.count()).toBe(1);
});
