// Two installations, one a copy of the other's Redis, share a blob store. Only the original deletes its blobs.
import { MemoryWorld, portsOf } from '../../../../src/app/memory-stores.js';
import { loadConfig } from '../../../../src/base/process/config.js';
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { Blobs } from '../../../../src/core/data/blobs/blobs.js';
import type { BlobRef } from '../../../../src/core/data/blobs/contract.js';
import { MemoryBlobStore } from '../../../../src/core/data/blobs/memory-store.js';
import { sweepBlobs } from '../../../../src/core/data/blobs/sweeper.js';
import { createEmitter } from '../../../../src/core/emitter.js';

const SWEEP_MS = 300_000;
const HOUR_MS = 3_600_000;
let clock: ManualClock;
let store: MemoryBlobStore;
let original: Installation;
let blob: BlobRef;

type Installation = ReturnType<typeof installation>;

/** Each has a server of its own. */
function installation(isCopy = false) {
  const world = new MemoryWorld({ clock });
  // Embedded servers number their processes from 1.
  if (isCopy) world.server.save()();
  const ports = { ...portsOf(world), blobStore: store };
  return { ports, blobs: new Blobs(ports, loadConfig({}, '/')), emitter: createEmitter('manager', clock) };
}

/** It lists the blob, and has deleted the work that the blob belongs to. */
async function copyOfOriginal(): Promise<Installation> {
  const copy = installation(true);
  await copy.ports.blobIndex.setLocation((await original.ports.blobIndex.location())!);
  await copy.ports.blobIndex.add('report', blob.blob);
  return copy;
}

async function runManagers(ms: number, ...installations: Installation[]): Promise<void> {
  for (let left = ms; left > 0; left -= SWEEP_MS) {
    for (const each of installations) {
      await each.blobs.defendOwnership();
      await sweepBlobs(each);
    }
    clock.skip(SWEEP_MS);
  }
}

const exists = (ref: BlobRef): boolean => store.blobs.has(ref.blob);

beforeEach(async () => {
  clock = new ManualClock();
  store = new MemoryBlobStore();
  original = installation();
  await original.ports.workflows.write('report', { creates: { type: 'manual', hasTask: false, ifExists: 'refuse' } });
  blob = await original.blobs.put('report', 'figures');
  await runManagers(SWEEP_MS, original);
});

it.each([0, HOUR_MS])(
  'a copy that starts after %i ms reads the blobs of the original, and deletes only its own',
  async (ms) => {
    const copy = await copyOfOriginal();
    await runManagers(ms, original);
    expect(await copy.blobs.owned()).toBeUndefined();
    await runManagers(HOUR_MS, copy, original);
    const own = await copy.blobs.put('draft', 'notes');
    await runManagers(3 * HOUR_MS, copy, original);
    expect(String(await copy.blobs.read(blob))).toBe('figures');
    expect(exists(own)).toBe(false);
  },
);

it('the original still deletes its blobs beside a copy', async () => {
  const copy = await copyOfOriginal();
  const unused = await original.blobs.put('unused', 'notes');
  await runManagers(3 * HOUR_MS, copy, original);
  expect([exists(blob), exists(unused)]).toEqual([true, false]);
});

it('a copy stops deleting once the managers of the original are back', async () => {
  const copy = await copyOfOriginal();
  await runManagers(HOUR_MS, copy);
  await runManagers(3 * HOUR_MS, original, copy);
  expect(exists(blob)).toBe(true);
});

it('a server that replaces the original, as after a failover, deletes its blobs', async () => {
  await runManagers(3 * HOUR_MS, await copyOfOriginal());
  expect(exists(blob)).toBe(false);
});
