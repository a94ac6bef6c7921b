// Metrics of releases, by which an autoscaler can start and stop their agents.
import { gauge, many, type Now, readingFrom } from '../../../base/telemetry/define-metric.js';
import type { Release } from './contract.js';

/** Functions that return the current values of gauges. They are called at each scrape. */
export interface ReleaseSources {
  releases?(): Now<readonly Release[]>;
}

const read = readingFrom<ReleaseSources>();

export const releaseNeeded = gauge(
  'muster_release_needed',
  '1 if a release takes new work or has unfinished work. 0 if its agents can be shut down.',
  { release: many },
  read('releases', (all) => all.map(({ name, can_shut_down }) => [{ release: name }, can_shut_down ? 0 : 1])),
);
export const releasePinnedTasks = gauge(
  'muster_release_pinned_tasks',
  'Unfinished tasks that are pinned to a release.',
  { release: many },
  read('releases', (all) => all.map(({ name, pinned }) => [{ release: name }, pinned])),
);
