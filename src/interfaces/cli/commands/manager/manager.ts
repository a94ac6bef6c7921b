// `muster manager`: runs a manager in this process, until Ctrl-C.

import { serve } from '../../../../app/client/serve.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { quote } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitOnInterrupt, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { retryWhileUnreachable } from '../../runtime/retry-while-unreachable.js';

export async function manager(
  output: Output,
  _words: readonly (string | undefined)[],
  options: Options,
): Promise<number> {
  output.belongsToLog();
  const port = text(options, 'metricsPort');
  if (port !== undefined && !(/^\d{1,5}$/.test(port) && Number(port) <= 65_535)) {
    throw InvalidInput('--metrics-port', `${quote(port)} is not a port; use a number from 0 to 65535`);
  }
  liveConfig();
  const interruption = listenForInterrupt();
  const start = () => serve({ signals: false, ...(port === undefined ? {} : { metricsPort: Number(port) }) });
  const running = await exitOnInterrupt(
    interruption,
    retryWhileUnreachable(start, (line) => output.note(line)),
    () => undefined,
  );
  const metrics = running.metricsUrl;
  output.result({ instance: running.instance.id, metrics_url: metrics ?? null }, () => {
    const { id, config } = running.instance;
    const where = metrics === undefined ? '' : `, metrics at ${output.address(metrics, config.MUSTER_METRICS_HOST)}`;
    return `${id} is running${where}${output.stopHint}`;
  });
  await untilInterrupted(interruption);
  await running.stop();
  return interruption.signal.reason === 'SIGINT' ? EXITS.interrupted.code : EXITS.ok.code;
}
