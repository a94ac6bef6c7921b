// An installation in memory, whose clock can skip hours.

import { Client } from '../../../src/app/client/client.js';
import { Instance } from '../../../src/app/instance.js';
import { startManager } from '../../../src/app/manager/manager.js';
import { MemoryWorld, portsOf } from '../../../src/app/memory-stores.js';
import { loadConfig } from '../../../src/base/process/config.js';
import { SkippingClock } from '../../../src/interfaces/testing/server/skipping-clock.js';
import { TimeSkipper } from '../../../src/interfaces/testing/server/time-skipper.js';
import { WAYS } from '../ways/index.js';
import type { StartAgent } from '../ways/way.js';
import { type Installation, serveApi, settingsFor } from './installation.js';

/** Background services run between two skips. */
const SKIP_MS = 600_000;

export async function openInMemory(folder: string): Promise<Installation> {
  const config = loadConfig(settingsFor(folder), '/');
  const clock = new SkippingClock();
  // Begin with a month, so that no skip renews a tenant's budget.
  const today = new Date();
  clock.skip(Date.UTC(today.getUTCFullYear(), today.getUTCMonth() + 1) - today.getTime());
  const world = new MemoryWorld({ clock });
  const time = new TimeSkipper(clock, world);
  const managerPorts = portsOf(world);
  const manager = await startManager(managerPorts, config, 0, () => managerPorts.close());

  const clients: Client[] = [];
  async function connect(name: string): Promise<Client> {
    const ports = portsOf(world);
    const instance = await Instance.open(ports, config, name);
    const client = new Client(instance, () => instance.close().then(() => ports.close()));
    clients.push(client);
    return client;
  }

  const client = await connect('api');
  const api = await serveApi(client);
  return {
    api: api.url,
    client,
    connect,
    startAgent: async (way, setup) => (WAYS[way]().agent as StartAgent)(await connect('clerk'), setup),
    virtualTime: {
      hurry: () => clock.hurry(),
      async skip(ms) {
        for (let skipped = 0; skipped < ms; skipped += SKIP_MS) {
          time.skip(SKIP_MS);
          await time.settle(0);
        }
      },
    },
    async close() {
      await api.stop();
      await Promise.all(clients.map((each) => each.close()));
      await manager.stop();
      world.broker.close();
      clock.clear();
    },
  };
}
