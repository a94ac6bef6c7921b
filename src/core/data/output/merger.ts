// The manager's service that merges the chunks of steps that have ended.
import { repeat, type Service } from '../../../base/async/service.js';
import { waitForAll } from '../../../base/async/wait-for-all.js';
import type { CoreInstance } from '../../instance.js';
import type { CoreStores } from '../../stores.js';
import { merge, refer, resultOf } from './merged.js';
import type { ItemsRecord, Replacement, ResultRef, Unmerged } from './store.js';

const EVERY_MS = 2000;
/** Time for a step's result to reach the history. */
const SETTLED_MS = 1000;
/** The items of one merged record, in characters of JSON. It keeps a page small. */
const MAX_MERGED = 65_536;
/** A result is searched among this many of the latest history entries. */
const MAX_ENTRIES = 256;
const ENTRIES_PER_READ = 16;

export function outputMerger({ ports, emitter }: CoreInstance): Service {
  const mergeAll = async (signal: AbortSignal): Promise<void> => {
    while (await mergeSome(ports, SETTLED_MS)) if (signal.aborted) return;
  };
  return repeat('merge output', mergeAll, { clock: ports.clock, emitter, everyMs: EVERY_MS, startsWithWait: true });
}

type Ports = Pick<CoreStores, 'output' | 'workflows'>;

/** Resolves to whether there was anything to merge. After a failure, a task's chunks stay as they are. */
export async function mergeSome(ports: Ports, ageMs: number): Promise<boolean> {
  const due = await ports.output.takeUnmerged(ageMs);
  await waitForAll(due.map((unmerged) => mergeTask(ports, unmerged)));
  return due.length > 0;
}

async function mergeTask({ output, workflows }: Ports, unmerged: Unmerged): Promise<void> {
  const results = unmerged.runs.flat().flatMap(({ items }) => items.flatMap((item) => resultOf(item) ?? []));
  const refs = await findResults(workflows, unmerged.id, new Set(results));
  const replacements = unmerged.runs.flatMap(bySize).flatMap((records): Replacement[] => {
    const record = merge(records, refs);
    const { last, items } = records[0]!;
    return record === undefined ? [] : [{ first: last - items.length + 1, replaces: records.length, record }];
  });
  await output.merge(unmerged, replacements);
}

function bySize(run: readonly ItemsRecord[]): ItemsRecord[][] {
  const groups: ItemsRecord[][] = [];
  let room = 0;
  for (const record of run) {
    const size = JSON.stringify(record.items).length;
    if (size > room) {
      groups.push([]);
      room = MAX_MERGED;
    }
    groups.at(-1)!.push(record);
    room -= size;
  }
  return groups;
}

/** Entries never change, so any that contains a result will do. */
async function findResults(
  workflows: Ports['workflows'],
  id: string,
  missing: Set<string>,
): Promise<Map<string, ResultRef>> {
  const refs = new Map<string, ResultRef>();
  const length = missing.size === 0 ? 0 : ((await workflows.find(id))?.entries ?? 0);
  for (let end = length; missing.size > 0 && end > Math.max(0, length - MAX_ENTRIES); end -= ENTRIES_PER_READ) {
    const after = Math.max(0, end - ENTRIES_PER_READ);
    for (const entry of await workflows.log(id, after, end - after))
      for (const json of missing) {
        const ref = refer(json, entry);
        if (ref === undefined) continue;
        refs.set(json, ref);
        missing.delete(json);
      }
  }
  return refs;
}
