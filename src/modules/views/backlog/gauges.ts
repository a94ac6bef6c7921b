// Reads the backlog for the gauges of metrics.ts.

import type { Bus } from '../../../base/bus/port.js';
import { sharesOfNewWork } from '../../../core/policies/releases/fitting.js';
import { readTags } from '../../../core/queue/routing/names.js';
import { brokerStateOf } from '../../../core/worker/outages/alarms.js';
import type { OverviewStores } from '../overview/ports.js';
import type { BacklogSources, Startable } from './metrics.js';
import { type Load, readWaits, WorkReader } from './read.js';
import { stuckNeeds } from './stuck.js';
import type { Wait } from './waits.js';

/** Each task is drawn when it is dispatched. Until some wait for the canary, its share is estimated. */
function startableByRelease(wait: Wait, load: Load): Startable[] {
  const { capability, release, version, tags = '', startable } = wait;
  const row = (tasks: number, name = '') => ({ capability, release: name, tags: readTags(tags).join(','), tasks });
  if (release !== undefined) return [row(startable, release)];
  // Without a ready agent, no release is named: the newest one may have no Deployment any more.
  const shares = sharesOfNewWork(wait, load.agents, load.ranks);
  const [current, canary] = shares.keys();
  const isDrawn = load.waits.some((each) => each.isDrawn && each.capability === capability && each.release === canary);
  if (version !== undefined || isDrawn) return [row(startable, current)];
  return [...shares].map(([name, percent]) => row((startable * percent) / 100, name));
}

/** Stuck work is a source of its own, because it may need PostgreSQL, and autoscalers must not. */
export function backlogSources(ports: OverviewStores & { readonly bus: Bus }): BacklogSources {
  const reader = new WorkReader();
  let reading: Promise<Load> | undefined;
  const shared = (): Promise<Load> => {
    reading ??= readWaits(ports).finally(() => {
      reading = undefined;
    });
    return reading;
  };
  return {
    async backlog() {
      const load = await shared();
      const { nowMs, waits, backlog } = load;
      const startable = waits.flatMap((wait) => startableByRelease(wait, load)).filter(({ tasks }) => tasks > 0);
      return { nowMs, waits, startable, isApproximate: backlog.isApproximate || backlog.isMore };
    },
    stuck: async () => stuckNeeds(await reader.read(ports, brokerStateOf(ports.bus.state), await shared())),
  };
}
