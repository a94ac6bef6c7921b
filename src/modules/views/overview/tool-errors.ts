// Reports the capabilities whose tools have failed recently. Pure functions.

import { addCount } from '../../../base/counts.js';
import { count } from '../../../base/wording.js';
import { TOOL_ERROR } from '../../../core/queue/task/rules/tool-errors.js';
import { ALL, type Counts } from '../throughput/store.js';
import type { Need } from './contract.js';

/** `minutes`: the counts of the latest minutes, by capability. */
export function toolErrorNeeds(minutes: readonly ReadonlyMap<string, Counts>[]): Need[] {
  const totals = new Map<string, number>();
  for (const [capability, { toolErrors }] of minutes.flatMap((counts) => [...counts]))
    if (capability !== ALL && toolErrors > 0) addCount(totals, capability, toolErrors);
  return [...totals].map(([capability, calls]) => ({
    kind: 'tool_errors',
    title: `${count(calls, 'tool call')} of ${capability} failed in the last ${minutes.length} minutes`,
    note: 'The model receives the error of a tool, so the task may still complete.',
    count: calls,
    capability,
    command: `muster task list --capability ${capability} --search '${TOOL_ERROR}'`,
  }));
}
