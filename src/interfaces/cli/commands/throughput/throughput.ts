// `muster throughput`: finished tasks and their durations per capability.

import { sum } from '../../../../base/counts.js';
import { formatDuration } from '../../../../base/time/duration.js';
import type { Series, Throughput } from '../../../../modules/views/throughput/contract.js';
import { checked } from '../../../operations/operation.js';
import { showThroughput } from '../../../operations/throughput.js';
import { readDuration } from '../../input/option-values.js';
import { type Output, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withStores } from '../../runtime/connections.js';

/** Columns of a chart. */
const WIDTH = 30;
const BARS = '▁▂▃▄▅▆▇█';

export async function throughput(output: Output, _words: Args, options: Options): Promise<void> {
  const spanMs = readDuration(text(options, 'since') ?? '1h', '--since');
  const { capability } = options;
  const seen = await withStores(async (stores) => {
    const since = new Date((await stores.now()) - spanMs).toISOString();
    return showThroughput.run(
      stores,
      checked(showThroughput, { since, ...(capability && { capability }) }, 'The input'),
    );
  });
  output.result(seen, () => linesOf(seen));
}

function linesOf({ total, capabilities }: Throughput): string | string[] {
  if (capabilities.length === 0) return 'No tasks finished in this period.';
  const rows = [...capabilities, { capability: 'all', ...total }].map(({ capability, ...series }) => [
    capability,
    String(sum(series.completed)),
    String(sum(series.dead)),
    String(sum(series.retried)),
    typical(series),
    chart(series.completed),
  ]);
  return table(['capability', 'completed', 'failed', 'retried', 'typical time', 'completed over time'], rows);
}

/** The typical duration in the last minute in which tasks completed. */
function typical({ typical_ms }: Series): string {
  const last = typical_ms.findLast((ms) => ms !== null);
  return last == null ? '-' : formatDuration(last);
}

function chart(counts: readonly number[]): string {
  const each = Math.max(1, Math.ceil(counts.length / WIDTH));
  const sums: number[] = [];
  for (let end = counts.length; end > 0; end -= each) sums.unshift(sum(counts.slice(Math.max(0, end - each), end)));
  const max = Math.max(1, ...sums);
  return sums.map((count) => (count === 0 ? ' ' : BARS[Math.ceil((count / max) * BARS.length) - 1])).join('');
}
