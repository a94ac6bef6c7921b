// Reads the unfinished work of each service of a release.
import type { ReleaseRecord } from '../../../core/policies/releases/store.js';
import type { CoreStores } from '../../../core/stores.js';

/** How many pinned tasks and runs of a release are attributed to its services. */
const MAX_READ = 1000;

export interface Work {
  readonly pinned: number;
  /** In all services of the release. */
  readonly allPinned: number;
  readonly hasRuns: boolean;
  /** Some work of the release was not read, and may belong to this service. */
  readonly isUncertain: boolean;
}

type Source = Pick<CoreStores, 'releases'>;

export async function readWork(stores: Source, records: readonly ReleaseRecord[]): Promise<Map<ReleaseRecord, Work>> {
  const names = [...new Set(records.map(({ name }) => name))];
  const totals = await stores.releases.countPinned(names);
  const work = new Map<ReleaseRecord, Work>();
  const read = async (name: string, allPinned: number): Promise<void> => {
    const services = records.filter((each) => each.name === name);
    const isAlone = services.length === 1;
    const runs = await stores.releases.runs(name, isAlone ? 1 : MAX_READ);
    const pins = isAlone || allPinned === 0 ? [] : await pinnedCapabilities(stores, name);
    for (const service of services) {
      const isOwn = (capability: string): boolean => isAlone || service.capabilities.includes(capability);
      work.set(service, {
        pinned: isAlone ? allPinned : pins.filter(isOwn).length,
        allPinned,
        hasRuns: runs.some(({ capability }) => isOwn(capability)),
        isUncertain: Math.max(pins.length, runs.length) >= MAX_READ,
      });
    }
  };
  await Promise.all(names.map((name, i) => read(name, totals[i]!)));
  return work;
}

async function pinnedCapabilities({ releases }: Source, name: string): Promise<string[]> {
  const found: string[] = [];
  let cursor: string | undefined;
  do {
    const page = await releases.pinned(name, cursor);
    found.push(...page.capabilities.slice(0, MAX_READ));
    cursor = page.next;
  } while (cursor !== undefined && found.length < MAX_READ);
  return found;
}
