// An event stream reader is repeatedly disconnected at arbitrary bytes, and its API is killed. It must still receive
// every stored event exactly once and in order.
import { Chance } from '../../src/interfaces/testing/simulation/seeded-random.js';
import { CuttingProxy } from '../support/cutting-proxy.js';
import { EventReader } from '../support/event-source.js';
import { eventually } from '../support/eventually.js';
import { serving } from '../support/http.js';
import { countingWork, figure } from '../support/load.js';
import { seedOr } from '../support/seeds.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(300_000);

const SEED = seedOr(20_261);
const CUTS = 100;

let w: World;
const closing: (() => unknown)[] = [];
beforeEach(async () => {
  w = await world();
  await w.manager();
  const { offer } = countingWork(1);
  await w.join('hand', offer, { concurrency: 8 });
});
afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close();
  await w.close();
});

/** Submits tasks in small batches until it is stopped. */
function load(): () => Promise<string[]> {
  const tasks: string[] = [];
  let stopped = false;
  const submitting = (async () => {
    while (!stopped) {
      const some = await Promise.all(Array.from({ length: 4 }, () => w.client.submit('work', {})));
      await Promise.all(some.map((task) => w.client.outcome(task)));
      tasks.push(...some.map(({ id }) => id));
    }
  })();
  return async () => {
    stopped = true;
    await submitting;
    return tasks;
  };
}

async function stored(): Promise<{ id: string; event: string; data: string }[]> {
  const entries = await w.client.instance.ports.feed.read('0', 1_000_000);
  if (entries === 'lost') throw new Error('unreachable');
  return entries.map(({ id, event, text }) => ({ id, event, data: text }));
}

async function expectWhole(reader: EventReader, tasks: readonly string[]): Promise<void> {
  const completed = (event: string, data: string) =>
    event === 'task.completed' && tasks.includes(JSON.parse(data).task);
  await eventually(
    async () => (await stored()).filter(({ event, data }) => completed(event, data)).length,
    (count) => count === tasks.length,
    { withinMs: 60_000, everyMs: 100 },
  );
  // Other processes may have emitted events about the last tasks that are stored after their completion.
  let kept = await stored();
  const missing = async (): Promise<number> => {
    kept = await stored();
    return kept.length - reader.received.length;
  };
  // On a timeout, the comparison below shows the difference.
  await eventually(missing, (count) => count === 0, { withinMs: 60_000 }).catch(() => undefined);
  const seqs = reader.received.map(({ id }) => Number(id.split('-')[0]));
  // Checked first, since its failure is easier to read.
  expect(seqs).toEqual(kept.map((_, i) => i + 1));
  expect(reader.received).toEqual(kept);
  expect(kept.filter(({ event }) => event === 'gap')).toEqual([]);
  expect(reader.refused).toBeUndefined();
}

it(`misses nothing over ${CUTS} cuts at any byte`, async () => {
  const chance = Chance.of(SEED, 'cuts');
  const http = await serving(w.client);
  const proxy = await CuttingProxy.start(http.api.url, () => (proxy.cuts < CUTS ? chance.below(6000) : undefined));
  closing.push(
    () => http.stop(),
    () => proxy.stop(),
  );
  const reader = new EventReader(() => `${proxy.url}/api/v1/events?after=0`);
  closing.push(() => reader.stop());
  const unload = load();
  await reader.until(() => proxy.cuts >= CUTS, 200_000);
  const tasks = await unload();
  await expectWhole(reader, tasks);
  figure(`seed ${SEED}: ${proxy.cuts} cuts, ${reader.received.length} events of ${tasks.length} tasks`);
});

it('misses nothing when the API that writes the feed is killed and another takes over', async () => {
  const first = await w.spawnApi();
  const second = await w.spawnApi();
  let url = first.url;
  const reader = new EventReader(() => `${url}/api/v1/events?after=0`);
  closing.push(() => reader.stop());
  const unload = load();
  await reader.until(() => reader.received.length > 200, 60_000);
  url = second.url;
  await first.kill();
  const before = reader.received.length;
  await reader.until(() => reader.received.length > before + 200, 60_000);
  const third = await w.spawnApi();
  url = third.url;
  await second.kill();
  const later = reader.received.length;
  await reader.until(() => reader.received.length > later + 200, 60_000);
  await expectWhole(reader, await unload());
  expect(reader.ended).toBeGreaterThanOrEqual(2);
});

it('receives events that were announced while no API was running', async () => {
  const first = await w.spawnApi();
  let url = first.url;
  const reader = new EventReader(() => `${url}/api/v1/events?after=0`);
  closing.push(() => reader.stop());
  const unload = load();
  await reader.until(() => reader.received.length > 50, 60_000);
  await first.kill();
  const tasks = await unload();
  const more = await Promise.all(Array.from({ length: 50 }, () => w.client.submit('work', {})));
  await Promise.all(more.map((task) => w.client.outcome(task)));
  const next = await w.spawnApi();
  url = next.url;
  await expectWhole(reader, [...tasks, ...more.map(({ id }) => id)]);
});
