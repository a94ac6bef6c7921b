// Runs in every manager, and enables a partition for new runs once all agents know it. During a rolling restart that
// adds partitions, some agents do not know them yet.

import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../../core/instance.js';

const INTERVAL_MS = 10_000;

export function partitionExtender({ ports, emitter }: CoreInstance): Service[] {
  const { partitions, clock } = ports;
  if (partitions === undefined) return [];
  // Delay the first iteration, so that agents that start at the same time have registered.
  return [
    repeat('partitions', () => partitions.extend(), { clock, emitter, everyMs: INTERVAL_MS, startsWithWait: true }),
  ];
}
