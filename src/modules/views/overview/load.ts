// Samples the queues and slots of the fleet, for charts.

import { busySlots } from '../../../core/registry/contract.js';
import { readWaits } from '../backlog/read.js';
import { countBy } from '../backlog/waits.js';
import type { FleetLoad } from '../throughput/charts/recorder.js';
import type { OverviewStores } from './ports.js';

export async function readLoad(stores: OverviewStores): Promise<FleetLoad> {
  const { agents, waits, running } = await readWaits(stores);
  const total = { queued: 0, busy: 0, slots: 0 };
  const capabilities = new Map<string, typeof total>();
  const of = (capability: string) => capabilities.getOrInsert(capability, { queued: 0, busy: 0, slots: 0 });
  const online = agents.filter(({ status }) => status !== 'offline');
  for (const agent of online) {
    total.slots += agent.capacity;
    total.busy += busySlots(agent);
    for (const { name } of agent.capabilities) of(name).slots += agent.capacity;
  }
  for (const [capability, tasks] of running.counts) of(capability).busy = tasks;
  for (const [capability, tasks] of countBy(waits, ({ queued }) => queued)) {
    of(capability).queued = tasks;
    total.queued += tasks;
  }
  return { total, capabilities };
}
