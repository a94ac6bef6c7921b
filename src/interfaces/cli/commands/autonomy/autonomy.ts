// `muster autonomy`: the share of tasks and runs that finished without human intervention.

import type { Autonomy, AutonomySeries } from '../../../../modules/automation/autonomy/contract.js';
import { showAutonomy } from '../../../operations/autonomy.js';
import { table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const autonomy = performs(showAutonomy, ({ output, answer }) => output.result(answer, () => linesOf(answer)));

function linesOf({ target, tasks, runs, capabilities, workflows }: Autonomy): string | string[] {
  if (tasks.ended + runs.ended === 0) return 'No tasks finished in this period, or no API was running to count them.';
  const row = (name: string, { ended, by_itself, share, deeds: [top] }: AutonomySeries): string[] => [
    name,
    String(ended),
    String(by_itself),
    percent(share),
    percent(target),
    top === undefined ? '-' : `${top.deed} ${top.times}`,
  ];
  return table(
    ['type', 'finished', 'autonomous', 'share', 'target', 'top intervention'],
    [
      ...capabilities.map((one) => row(one.type, one)),
      row('all tasks', tasks),
      ...workflows.map((one) => row(`run: ${one.type}`, one)),
      ...(runs.ended === 0 ? [] : [row('all runs', runs)]),
    ],
  );
}

/** Rounded down: 94.96 % does not reach 95 %. */
const percent = (share: number | null): string => (share === null ? '-' : `${Math.floor(share * 1000) / 10} %`);
