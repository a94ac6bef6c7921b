// `muster manager`: runs a manager in this process, until Ctrl-C.

import { serve } from '../../../../app/client/serve.js';
import { readPort } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, optional } from '../../program/command.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitCodeAfterStop, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { startWhenReachable } from '../../runtime/retry-while-unreachable.js';

export async function manager(output: Output, _words: Args, options: Options): Promise<number> {
  output.belongsToLog();
  const metricsPort = optional(options, 'metricsPort', readPort);
  liveConfig();
  const interruption = listenForInterrupt();
  const running = await startWhenReachable(output, interruption, () => serve({ signals: false, metricsPort }));
  const metrics = running.metricsUrl;
  output.result({ instance: running.instance.id, metrics_url: metrics ?? null }, () => {
    const { id, config } = running.instance;
    const where = metrics === undefined ? '' : `, metrics at ${output.address(metrics, config.MUSTER_METRICS_HOST)}`;
    return `${id} is running${where}${output.stopHint}`;
  });
  await untilInterrupted(interruption);
  await running.stop();
  return exitCodeAfterStop(interruption);
}
