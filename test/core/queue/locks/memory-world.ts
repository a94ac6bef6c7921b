// A LockStore in memory with its own manual clock.
import { ManualClock } from '../../../../src/base/time/manual-clock.js';
import { MemoryLockStore, MemoryLockWorld } from '../../../../src/core/queue/locks/memory-store.js';
import { MemoryRegistryWorld } from '../../../../src/core/queue/registry/memory-world.js';
import { LEASE, type LockStoreWorld } from './world.js';

export async function memoryWorld(): Promise<LockStoreWorld> {
  const clock = new ManualClock();
  const registry = new MemoryRegistryWorld(clock);
  const world = new MemoryLockWorld(registry);
  return {
    store: new MemoryLockStore(world),
    pass: (ms) => clock.advance(ms),
    async join(instance) {
      registry.owners.set(instance, instance.split('-')[0]!);
      registry.leases.set(instance, { endsAt: clock.now() + LEASE });
    },
    async giveUp(instance, cause) {
      registry.leases.set(instance, { endsAt: 0, condemned: cause });
    },
    heard: () => new Promise((resolve) => setImmediate(resolve)),
    async remember() {
      const back = [registry.remember(), world.remember()];
      return async () => {
        for (const restore of back) restore();
      };
    },
    async left() {
      const { tickets, locks, ends, goneSince, owned, checks } = world;
      return [tickets, locks, ends, goneSince, owned, checks].flatMap((map) => [...map.keys()]);
    },
    close: async () => undefined,
  };
}
