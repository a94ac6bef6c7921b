// The releases of a partitioned installation. Agents join every partition, so each has all records, and its own pins.
import type { ReleaseStore } from '../../../core/policies/releases/store.js';
import { PartitionRouter } from './router.js';

export function joinReleaseStores(stores: readonly ReleaseStore[]): ReleaseStore {
  const router = new PartitionRouter(stores);
  const { first } = router;
  const countPinned: ReleaseStore['countPinned'] = async (names) => {
    const all = await router.all((store) => store.countPinned(names));
    return names.map((_, i) => all.reduce((sum, counts) => sum + counts[i]!, 0));
  };
  return {
    stored: () => first.stored(),
    copy: async (releases) => void (await router.all((store) => store.copy(releases))),
    all: () => first.all(),
    promote: async (...args) => void (await router.all((store) => store.promote(...args))),
    async remove(name) {
      const [count] = await countPinned([name]);
      return count === 0 && (await router.all((store) => store.remove(name)))[0]!;
    },
    async pinned(name, cursor = '0') {
      const [at, own] = cursor.split(' ');
      const partition = Number(at);
      const { next, ...page } = await stores[partition]!.pinned(name, own);
      if (next !== undefined) return { ...page, next: `${partition} ${next}` };
      return partition + 1 < stores.length ? { ...page, next: String(partition + 1) } : page;
    },
    countPinned,
    runs: async (...args) => (await router.all((store) => store.runs(...args))).flat(),
    moveRun: (run, ...rest) => router.of(run.id).moveRun(run, ...rest),
    superseded: (...args) => first.superseded(...args),
  };
}
