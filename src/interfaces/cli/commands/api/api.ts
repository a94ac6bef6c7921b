// `muster api`: runs the HTTP API in this process, until Ctrl-C.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { serveApi } from '../../../api/serve.js';
import { quote } from '../../input/option-values.js';
import { dashboardUrl } from '../../output/dashboard-address.js';
import type { Output } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitOnInterrupt, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';
import { retryWhileUnreachable } from '../../runtime/retry-while-unreachable.js';

export async function api(output: Output, _words: readonly (string | undefined)[], options: Options): Promise<number> {
  output.belongsToLog();
  const [port, host] = [text(options, 'port'), text(options, 'host')];
  if (port !== undefined && !(/^\d{1,5}$/.test(port) && Number(port) <= 65_535))
    throw InvalidInput('--port', `${quote(port)} is not a port; use a number from 0 to 65535`);
  const config = liveConfig();
  const interruption = listenForInterrupt();
  const start = () =>
    serveApi({
      signals: false,
      settings: {
        MUSTER_API_PORT: port,
        MUSTER_API_HOST: host,
      },
    });
  const served = await exitOnInterrupt(
    interruption,
    retryWhileUnreachable(start, (line) => output.note(line)),
    () => undefined,
  );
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
  return interruption.signal.reason === 'SIGINT' ? EXITS.interrupted.code : EXITS.ok.code;
}
