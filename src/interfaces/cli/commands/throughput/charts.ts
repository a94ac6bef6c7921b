// `muster charts`: the figures of the dashboard's charts, summed over their range.

import { formatDuration } from '../../../../base/time/duration.js';
import type { ChartSeries, Charts, Percentiles } from '../../../../modules/views/throughput/charts/contract.js';
import { showCharts } from '../../../operations/throughput.js';
import { table } from '../../output/output.js';
import { performs } from '../../program/performs.js';

export const charts = performs(showCharts, ({ output, answer, given }) =>
  output.result(answer, () => linesOf(answer, given.by ?? 'group')),
);

function linesOf({ total, groups, other }: Charts, by: string): string | string[] {
  if (total.points.every((point) => point === null)) return 'Nothing was recorded in this range: no API was running.';
  return table(
    [by, 'completed', 'failed', 'retried', 'queue time p95', 'run time p95', 'queued', 'utilization', 'cost'],
    [
      ...groups.map((group) => rowOf(group.name, group)),
      ...(other === undefined ? [] : [rowOf('(other)', other)]),
      rowOf('(all)', total),
    ],
  );
}

function rowOf(name: string, { overall }: ChartSeries): string[] {
  const { completed, dead, retried, queue_ms, run_ms, queued, utilization, cost } = overall;
  const costs = Object.entries(cost).map(([unit, amount]) => `${amount} ${unit}`);
  return [
    name,
    ...[completed, dead, retried].map(String),
    p95(queue_ms),
    p95(run_ms),
    String(queued ?? '-'),
    utilization === null ? '-' : `${Math.round(utilization * 100)}%`,
    costs.join(', ') || '-',
  ];
}

const p95 = (times: Percentiles | null): string => (times === null ? '-' : formatDuration(times.p95));
