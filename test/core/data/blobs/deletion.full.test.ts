// Deletion of blobs, in memory with a manual clock. Invariant: a blob exists while a task, a history or a dead letter
// refers to it, and is deleted after all of them are gone.

import { Readable } from 'node:stream';
import * as fc from 'fast-check';
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { loadConfig } from '../../../../src/base/process/config.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import type { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import { sweepBlobs } from '../../../../src/core/data/blobs/sweeper.js';
import { createEmitter } from '../../../../src/core/emitter.js';
import type { DeadLetter } from '../../../../src/core/queue/dead-letters/contract.js';
import { keyOf } from '../../../../src/core/queue/dead-letters/store.js';
import { agent, capability, NonRetryableError, workflow } from '../../../../src/index.js';
import { ManualWorld } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { aLetter } from '../../../support/letter-of.js';
import { caseCount } from '../../../support/seeds.js';

const HOUR_MS = 3_600_000;
const LARGE = 'x'.repeat(1_100_000);
const keysIn = (stored: unknown): string[] =>
  [...JSON.stringify(stored).matchAll(/"blob\\*":\\*"([^"\\]+)/g)].map(([, key]) => key!);

const place = fc.constantFrom('root', 'child', 'run', 'child run');
const command = fc.oneof(
  fc.record({ does: fc.constant('submit'), place, fails: fc.boolean() }),
  fc.record({ does: fc.constantFrom('discard', 'import', 'replay') }),
  fc.record({ does: fc.constant('wait'), hours: fc.constantFrom(1, 3, 23, 27) }),
);
type Command = typeof command extends fc.Arbitrary<infer One> ? One : never;

async function check(commands: readonly Command[]): Promise<void> {
  const world = await ManualWorld.open();
  const { client } = world;
  const { tasks, workflows, letters, blobStore } = client.instance.ports;
  const { blobs } = blobStore as MemoryBlobStore;
  const deadLetters = await world.until(DeadLetters.of(client.instance));
  const started = new Set<string>();
  const exported: string[] = [];
  const work = workflow('work', async ({ fails }: { fails: boolean }, flow) => {
    const { id, artifact } = flow.context;
    const isReplay = started.has(id);
    started.add(id);
    await flow.step('large', () => LARGE);
    await artifact('file', id);
    if (fails && !isReplay) throw new NonRetryableError('no');
    return LARGE;
  });
  const submit = (by: typeof client, where: string, fails: boolean): Promise<unknown> =>
    where.endsWith('run')
      ? by.run({ tasks: [{ key: 'a', capability: 'work', parameters: { fails, LARGE } }] })
      : by.submit('work', { fails, LARGE });
  const parent = capability('parent').handle(async (input, context) => {
    const { place, fails } = input as { place: string; fails: boolean };
    await submit(context.client, place, fails);
  });
  const ann = await world.until(agent('ann', [work, parent]).start(client));
  const allLetters = async (): Promise<DeadLetter[]> => (await Readable.from(letters.all()).toArray()).flat();
  const discard = async () => letters.settle((await allLetters()).map(keyOf), 'discarded');
  const run = async (one: Command): Promise<unknown> => {
    if (one.does === 'submit')
      return one.place.startsWith('child') ? client.submit('parent', one) : submit(client, one.place, one.fails);
    if (one.does === 'import') return deadLetters.import(Readable.from(exported.splice(0)));
    if (one.does === 'replay') return deadLetters.replay({ filter: { capability: 'work' } });
    await deadLetters.export({}, (line) => void exported.push(`${JSON.stringify(line)}\n`));
    return discard();
  };
  const needed = async (): Promise<string[]> => {
    const stored: unknown[] = [];
    for (const id of started) {
      const task = await tasks.find(id);
      stored.push(task, task && (await client.artifacts.list(id)), await workflows.log(id, 0, 100));
    }
    await deadLetters.bodies(await allLetters(), ({ body }) => stored.push(body?.toString()));
    return keysIn(stored);
  };
  try {
    for (const one of commands) {
      if (one.does !== 'wait') await world.until(run(one));
      // In steps of an hour, since a longer one would skip checks.
      if (one.does === 'wait') for (let n = 0; n < one.hours; n++) await world.advance(HOUR_MS);
      else await world.advance(3000);
      expect((await world.until(needed())).filter((key) => !blobs.has(key))).toEqual([]);
    }
    await discard();
    for (let n = 0; n < 5; n++) await world.advance(24 * HOUR_MS);
    expect([...blobs.keys()].filter((key) => !key.endsWith('store.txt'))).toEqual([]);
  } finally {
    await world.until(ann.stop());
    await world.close();
  }
}

it('keeps the blobs of a history that outlives its task and its dead letter', async () => {
  const submitted = (['child', 'run'] as const).map((place) => ({ does: 'submit', place, fails: true }) as const);
  const wait = (hours: 3 | 27) => ({ does: 'wait', hours }) as const;
  await check([...submitted, wait(27), { does: 'discard' }, wait(3), { does: 'import' }, { does: 'replay' }]);
});

it('keeps every blob that is referred to, and finally deletes all', async () => {
  const property = fc.property(fc.array(command, { minLength: 5, maxLength: 10 }), check);
  await fc.assert(property, { numRuns: caseCount(3), endOnFailure: true });
});

it('keeps the blobs of a task or run that belongs to another tree', async () => {
  const world = await ManualWorld.open();
  const { blobs } = world.client.instance;
  // As the first release submits: the message does not name the root.
  const below = world.client.onBehalfOf({
    traceparent: `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`,
    root: 'top',
    hops: 1,
  });
  const handles = [below.submit('nobody', {}), below.run({ tasks: [{ key: 'a', capability: 'nobody' }] })];
  const refs = await Promise.all((await world.until(Promise.all(handles))).map(({ id }) => blobs.put(id, 'a')));
  for (let n = 0; n < 4; n++) await world.advance(HOUR_MS);
  const read = await Promise.all(refs.map((ref) => blobs.read(ref).then(String, String)));
  await world.close();
  expect(read).toEqual(['a', 'a']);
});

describe('a sweep', () => {
  function open() {
    const clock = new ManualClock();
    const ports = portsOf(new MemoryWorld({ clock }));
    const blobs = new Blobs(ports, loadConfig({}, '/'));
    const deps = { ports, blobs, emitter: createEmitter('manager', clock) };
    const sweepLater = (): Promise<void> => {
      clock.skip(HOUR_MS);
      return sweepBlobs(deps);
    };
    return { clock, ports, blobs, store: ports.blobStore as MemoryBlobStore, sweepLater };
  }

  it('that never runs out of work still sees new dead letters', async () => {
    const { clock, ports, blobs, store, sweepLater } = open();
    await blobs.put('first', 'a');
    await sweepLater();
    const kept: string[] = [];
    let rounds = 0;
    const remove = store.delete.bind(store);
    // Each deletion takes an hour, in which another tree appears.
    store.delete = async (key) => {
      if (++rounds === 1) {
        kept.push((await blobs.put('dead', 'a')).blob);
        const letter = { id: 'dead:1', task: 'dead', run: 'dead', death: 1, died_at: new Date(0).toISOString() };
        await ports.letters.keep([aLetter(letter.id, letter)]);
      }
      if (rounds < 5) {
        await blobs.put(`next-${rounds}`, 'a');
        await ports.blobIndex.record(`next-${rounds}`, 'gone');
      }
      clock.skip(HOUR_MS);
      return remove(key);
    };
    await sweepLater();
    expect([...store.blobs.keys()].slice(1)).toEqual(kept);
  });

  it("deletes nothing for an index entry that is not the key of one of its owner's blobs", async () => {
    const { ports, blobs, store, sweepLater } = open();
    await ports.workflows.write('alive', { creates: { type: 'manual', hasTask: false, ifExists: 'refuse' } });
    await blobs.put('alive', 'a');
    await store.put('../../queue/outside', Readable.from([Buffer.from('a')]));
    const keys = [...store.blobs.keys()];
    for (const key of keys) await ports.blobIndex.add('gone', key);
    await sweepLater();
    await sweepLater();
    expect([...store.blobs.keys()]).toEqual(keys);
    expect(await ports.blobIndex.due(10)).toEqual([]);
  });
});
