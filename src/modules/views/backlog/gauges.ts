// Reads the backlog for the gauges of metrics.ts.

import type { Bus } from '../../../base/bus/port.js';
import { standingOf } from '../../../core/queue/releases/rules.js';
import { readTags } from '../../../core/queue/routes/names.js';
import { brokerStateOf } from '../../../core/runtime/outages/alarms.js';
import type { OverviewStores } from '../overview/ports.js';
import type { BacklogSources, Startable } from './metrics.js';
import { type Load, readWaits, WorkReader } from './read.js';
import { stuckNeeds } from './stuck.js';
import type { Wait } from './waits.js';

/** Each task is drawn when it is dispatched. Until some wait for the canary, its share is estimated. */
function startableByRelease({ capability, release, version, tags = '', startable }: Wait, load: Load): Startable[] {
  const requires = readTags(tags);
  const row = (name: string, tasks: number) => ({ capability, release: name, tags: requires.join(','), tasks });
  if (release !== undefined) return [row(release, startable)];
  const tagged = load.agents.filter((agent) => requires.every((tag) => agent.tags.includes(tag)));
  const { current = '', canary } = standingOf(capability, tagged, load.ranks);
  const isDrawn = load.waits.some(
    (wait) => wait.isDrawn && wait.capability === capability && wait.release === canary?.name,
  );
  if (canary === undefined || version !== undefined || isDrawn) return [row(current, startable)];
  const share = (startable * canary.percent) / 100;
  return [row(current, startable - share), row(canary.name, share)];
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
