import { z } from 'zod';
import { deadLetterQueue, exchangeName } from '../../../src/base/bus/topology.js';
import type { Context } from '../../../src/core/worker/attempt/context.js';
import { capability } from '../../../src/core/worker/capability.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

jest.setTimeout(120_000);

let fleet: World;
let desk: DeadLetters;
let mode: 'fail' | 'work' = 'fail';
const ran: string[] = [];
const work = capability('work', {
  input: z.object({ n: z.number() }),
  retry: { max_attempts: 1 },
}).handle(({ n }, context: Context) => {
  ran.push(context.id);
  if (mode === 'fail') throw Object.assign(new Error(`number ${n} is bad`), { code: 'BAD_NUMBER' });
  return n;
});

beforeEach(async () => {
  mode = 'fail';
  ran.length = 0;
  // These tests need tasks to die, so breakers are disabled.
  fleet = await world({ settings: { MUSTER_BREAKER_VOLUME: 1_000_000 } });
  await fleet.manager();
  await fleet.join('ann', work, { concurrency: 8 });
  desk = await DeadLetters.of(fleet.client.instance, 'ann@desk');
});
afterEach(() => fleet.close());

async function dead(count: number): Promise<string[]> {
  const tasks = await Promise.all(Array.from({ length: count }, (_, n) => fleet.client.submit('work', { n })));
  await kept(count);
  return tasks.map(({ id }) => id);
}
const kept = (count: number) =>
  eventually(
    () => fleet.client.instance.ports.letters.count(),
    (seen) => seen === count,
    { withinMs: 40_000 },
  );
const inQueue = (queue: string, count: number) =>
  eventually(
    async () => (await fleet.client.instance.ports.bus.inspect(queue))?.messages,
    (seen) => seen === count,
    { withinMs: 40_000 },
  );
async function publish(exchange: 'task' | 'submit' | 'result', key: string, body: string, options: object = {}) {
  const channel = await (await fleet.amqp()).createConfirmChannel();
  channel.publish(exchangeName(fleet.prefix, exchange), key, Buffer.from(body), { persistent: true, ...options });
  await channel.waitForConfirms();
  await channel.close();
}

describe('a replay', () => {
  it('retries every dead letter under its id, and leaves nothing behind', async () => {
    const ids = await dead(5);
    mode = 'work';
    const report = await desk.replay({ filter: {} });
    expect(report).toMatchObject({ selected: 5, redriven: 5, refused: [], left: 0 });
    expect(report.stopped).toBeUndefined();
    expect(await Promise.all(ids.map((id) => fleet.client.result(id)))).toEqual([0, 1, 2, 3, 4]);
    expect(await desk.select({})).toEqual([]);
    await inQueue(deadLetterQueue(fleet.prefix, 'work'), 0);
    expect(
      fleet
        .seen('letter.redriven')
        .map(({ letter }) => letter)
        .sort(),
    ).toEqual(ids.map((id) => `${id}:1`).sort());
  });
});

it('rebuilds a lost index from the queues, without settled dead letters', async () => {
  const ids = await dead(6);
  await publish('result', 'x', 'not json');
  await kept(7);
  const before = (await desk.select({})).map(({ id }) => id).sort();
  await desk.discard({ ids: [ids[0]!] }, 'enough of it');
  mode = 'work';
  await fleet.client.instance.taskCommands.redrive({ id: ids[1]!, death: 1 });
  await fleet.redis.unlink(`${fleet.prefix}:letters`, `${fleet.prefix}:letter`);
  expect(await desk.select({})).toEqual([]);
  await desk.rebuild();
  const after = (await desk.select({})).map(({ id }) => id).sort();
  expect(after).toEqual(before.filter((id) => id !== `${ids[0]}:1` && id !== `${ids[1]}:1`));
  await inQueue(deadLetterQueue(fleet.prefix, 'work'), 4);
});
