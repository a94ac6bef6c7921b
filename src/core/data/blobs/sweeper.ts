// Deletes the blobs of trees that are gone. Every manager runs this. The index releases a tree's blobs only after two
// checks, an hour apart, have found it gone, which covers the time between writing a blob and submitting its task.

import { Memoized } from '../../../base/async/memoized.js';
import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import { splitTaskId } from '../../../base/names.js';
import { isKnown, partitionOf } from '../../../base/partitions.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { CoreInstance } from '../../instance.js';
import type { VerifiedStore } from './blobs.js';
import { BLOB_KEY, rootsOfArtifactsIn } from './contract.js';
import type { DueTree, TreeUse } from './store.js';

const INTERVAL_MS = 300_000;
/** The number of trees that are checked concurrently. */
const BATCH = 20;
/** A task that Redis lost is restored when its message is claimed, which may be much later. */
export const LOST_TREE_MS = 30 * 86_400_000;

type Deps = Pick<CoreInstance, 'ports' | 'blobs' | 'emitter'>;

export function blobSweeper(instance: CoreInstance): Service {
  const { ports, config, emitter } = instance;
  const isConfigured = config.MUSTER_BLOBS !== undefined && ports.blobStore === undefined;
  let announced = new Memoized(() => instance.blobs.announce());
  const iterate = async (signal: AbortSignal): Promise<void> => {
    if (isConfigured) await announced.get();
    if ((await ports.blobIndex.location()) !== undefined && (await instance.blobs.available()))
      await instance.blobs.defendOwnership();
    await sweepBlobs(instance, signal);
  };
  const loop = repeat('blobs', iterate, { clock: ports.clock, emitter, everyMs: INTERVAL_MS });
  let off: Cancel | undefined;
  return {
    async start() {
      off = emitter.on(
        () => {
          // Redis may have lost the location.
          announced = new Memoized(() => instance.blobs.announce());
          loop.runNow();
        },
        (name) => name === 'store.rewound',
      );
      void loop.start();
      // Programs find a directory through Redis as soon as the manager is ready. The loop reports a failure.
      if (config.MUSTER_BLOBS?.startsWith('file:')) await announced.made?.catch(() => undefined);
    },
    stop() {
      off?.();
      return loop.stop();
    },
  };
}

/** Checks all trees that are due. If any store fails to respond, it rejects without counting that tree as gone. */
export async function sweepBlobs(deps: Deps, signal?: AbortSignal): Promise<void> {
  const { blobIndex, clock } = deps.ports;
  const referredTo = recent(clock, () => rootsOfLettersAndSchedules(deps));
  for (let due = await blobIndex.due(BATCH); due.length > 0 && !signal?.aborted; due = await blobIndex.due(BATCH)) {
    // In the wrong store, deleting would succeed without effect, and the blobs would leave the index.
    const owned = await deps.blobs.owned();
    if (owned === undefined) return;
    await waitForAll(
      due.map(async (tree) => {
        const keys = await blobIndex.record(tree.root, await useOf(deps, tree, referredTo));
        if (keys.length > 0) await deleteBlobs(deps, owned, tree.root, keys);
      }),
    );
  }
}

/** Shares the result of `read` for INTERVAL_MS. A sweep may last so long that both checks of a tree belong to it. */
function recent<T>(clock: Clock, read: () => Promise<T>): () => Promise<T> {
  let last: { readonly at: number; readonly result: Promise<T> } | undefined;
  return () => {
    const at = clock.monotonic();
    if (last === undefined || at - last.at >= INTERVAL_MS) last = { at, result: read() };
    return last.result;
  };
}

async function useOf({ ports }: Deps, tree: DueTree, referredTo: () => Promise<ReadonlySet<string>>): Promise<TreeUse> {
  const { root, usedAt } = tree;
  if (!isKnown(root, ports.partitions)) return 'unknown';
  if (await ports.archives?.[partitionOf(root)]?.holds(root)) return 'used';
  // A run whose results a waiting handler reads is retained, and so is found here.
  if ((await ports.tasks.treeTasks(root, { limit: 1 })).tasks.length > 0) return 'used';
  // A message without `root` may belong to a tree, but an edit of its dead letter stores the input under its own run.
  if ((await ports.tasks.find(root)) !== undefined || (await ports.tasks.findRun(root)) !== undefined) return 'used';
  // A history may have no task, or outlive it in PostgreSQL.
  if ((await ports.workflows.find(root)) !== undefined) return 'used';
  if ((await referredTo()).has(root)) return 'used';
  if ((await ports.recovery?.isComplete()) === false) return 'unknown';
  const mayBeLost = (await ports.tasks.lastDataLoss()) >= usedAt && ports.clock.now() < usedAt + LOST_TREE_MS;
  return mayBeLost ? 'unknown' : 'gone';
}

async function rootsOfLettersAndSchedules({ ports }: Deps): Promise<ReadonlySet<string>> {
  const roots = new Set(rootsOfArtifactsIn(JSON.stringify(await ports.schedules.list())));
  // A task message that an agent could not read has only a message id.
  for await (const letters of ports.letters.all())
    for (const { root, run, message_id = '' } of letters) roots.add(root ?? run ?? splitTaskId(message_id).run);
  return roots;
}

async function deleteBlobs(
  deps: Deps,
  { store, location }: VerifiedStore,
  root: string,
  keys: readonly string[],
): Promise<void> {
  const { ports, emitter } = deps;
  // Agents can write to the index, so an entry may name any file. A copy of an installation lists those of the original.
  const folder = `${location.id}/${splitTaskId(root).run}/`;
  const own = keys.filter((blob) => BLOB_KEY.test(blob) && blob.startsWith(folder));
  try {
    for (const key of own) await store.delete(key);
  } catch (error) {
    reportFailure(emitter, 'delete blobs', error);
    // Defers this tree, so that one blob that cannot be deleted does not block all others.
    return void (await ports.blobIndex.record(root, 'unknown'));
  }
  await ports.blobIndex.remove(root, keys);
  emitter.emit('blobs.deleted', { root, blobs: own.length });
}
