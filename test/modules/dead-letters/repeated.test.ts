// The replays that an operator repeats, or starts with RabbitMQ's tools. On virtual time.

import { agent, capability, NonRetryableError } from 'muster';
import { ManualWorld } from 'muster/testing';
import { copyOf } from '../../../src/core/queue/deliver/copy.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import type { ReplayOptions } from '../../../src/modules/dead-letters/replay.js';

let world: ManualWorld;
let ran: unknown[];
let isBankUp: boolean;

beforeEach(async () => {
  world = await ManualWorld.open();
  ran = [];
  isBankUp = false;
  const pay = capability('pay').handle((input) => {
    ran.push(input);
    if (!isBankUp) throw new NonRetryableError('The bank is down');
  });
  await agent('bank', pay).start(world.client);
  for (const n of [1, 2, 3]) await die(n);
  ran = [];
});
afterEach(() => world.close());

async function die(n: number): Promise<void> {
  await world.client.submit('pay', n);
  await world.advance(5000);
}

async function replay(options: Partial<ReplayOptions> = {}) {
  const letters = await DeadLetters.of(world.client.instance, 'ann');
  const report = await world.until(letters.replay({ filter: { capability: 'pay' }, ...options }));
  await world.advance(5000);
  return report;
}

describe('after an interrupted replay', () => {
  beforeEach(async () => {
    const abort = new AbortController();
    await replay({ rate: 1, signal: abort.signal, onReplayed: () => abort.abort() });
  });

  it('the same replay leaves out the task that has died again', async () => {
    expect(await replay()).toMatchObject({ redriven: 2, refused: [{ code: 'DIED_AGAIN' }], left: 0 });
    expect(ran.sort()).toEqual([1, 2, 3]);
  });

  it('the replay after that includes it', async () => {
    await replay();
    expect(await replay()).toMatchObject({ redriven: 3, refused: [] });
  });

  it('a replay with another filter includes it', async () => {
    expect(await replay({ filter: {} })).toMatchObject({ redriven: 3, refused: [] });
  });

  it('the same replay includes a task that has died for the first time', async () => {
    await die(4);
    expect(await replay()).toMatchObject({ redriven: 3 });
  });
});

describe('dead letters that are moved to the queue of their tasks', () => {
  const QUEUE = 'muster.dlq.pay';
  async function move(): Promise<void> {
    const { bus } = world.client.instance.ports;
    const all = await world.until(Promise.all([1, 2, 3].map(() => bus.get(QUEUE))));
    for (const delivery of all) {
      await world.until(bus.publish(copyOf(delivery!, '', 'muster.task.pay.p2')));
      delivery!.ack();
    }
    await world.advance(20_000);
  }

  it('are replayed', async () => {
    isBankUp = true;
    await move();
    expect(ran.sort()).toEqual([1, 2, 3]);
    expect((await world.until(world.client.deadLetters.list({}))).items).toEqual([]);
    expect(await world.client.instance.ports.bus.inspect(QUEUE)).toMatchObject({ messages: 0 });
  });

  it('are replayed once, if their tasks die again', async () => {
    await move();
    expect(ran).toHaveLength(3);
    expect(await world.client.instance.ports.bus.inspect(QUEUE)).toMatchObject({ messages: 3 });
  });
});
