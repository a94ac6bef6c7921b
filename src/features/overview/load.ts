// Samples the queues and slots of the fleet, for charts.
import { busySlots } from '../registry/contract.js';
import type { Stores } from '../stores.js';
import type { FleetLoad } from '../throughput/charts/recorder.js';
import { PAGE_SIZE } from './ready-count.js';

/** Bounds the time that a sample takes in Redis. */
const MAX_QUEUED = 20_000;

export async function readLoad({ agents, overviews }: Pick<Stores, 'agents' | 'overviews'>): Promise<FleetLoad> {
  const total = { queued: 0, busy: 0, slots: 0 };
  const capabilities = new Map<string, typeof total>();
  const of = (capability: string): typeof total => {
    const load = capabilities.get(capability) ?? { queued: 0, busy: 0, slots: 0 };
    capabilities.set(capability, load);
    return load;
  };
  const online = (await agents.all()).filter(({ status }) => status !== 'offline');
  for (const agent of online) {
    total.slots += agent.capacity;
    total.busy += busySlots(agent);
    for (const { name } of agent.capabilities) of(name).slots += agent.capacity;
  }
  const working = online.filter(({ in_flight }) => in_flight > 0).map(({ instance }) => instance);
  for (const [capability, tasks] of await overviews.countRunning(working)) of(capability).busy = tasks;
  for (let skip = 0; skip < MAX_QUEUED; skip += PAGE_SIZE) {
    const { scanned, counts } = await overviews.countReady(skip, PAGE_SIZE);
    for (const [capability, tasks] of counts) {
      of(capability).queued += tasks;
      total.queued += tasks;
    }
    if (scanned < PAGE_SIZE) break;
  }
  return { total, capabilities };
}
