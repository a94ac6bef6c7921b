// `muster api`: runs the HTTP API in this process, until Ctrl-C.

import { serveApi } from '../../../api/serve.js';
import { readPort } from '../../input/option-values.js';
import { dashboardUrl } from '../../output/dashboard-address.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitCodeAfterStop, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { startWhenReachable } from '../../runtime/retry-while-unreachable.js';

export async function api(output: Output, _words: Args, options: Options): Promise<number> {
  output.belongsToLog();
  const port = optional(options, 'port', readPort);
  const host = text(options, 'host');
  const config = liveConfig();
  const interruption = listenForInterrupt();
  const start = () => serveApi({ signals: false, settings: { MUSTER_API_PORT: port, MUSTER_API_HOST: host } });
  const served = await startWhenReachable(output, interruption, start);
  const { url, instance } = served;
  const page = dashboardUrl(url);
  const at = output.address(url, host ?? config.MUSTER_API_HOST);
  output.result(
    { instance, url, page },
    () =>
      `${instance} serves ${at}, the dashboard at ${dashboardUrl(at)}, the API reference at ${at}/docs${output.stopHint}`,
  );
  await untilInterrupted(interruption);
  await served.stop();
  return exitCodeAfterStop(interruption);
}
