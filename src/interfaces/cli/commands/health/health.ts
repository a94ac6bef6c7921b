// `muster health`: queries a Muster process's health endpoint. For health checks in containers without curl.

import { localUrl } from '../../../../app/telemetry/prometheus.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { loadConfig } from '../../../../base/process/config.js';
import { quote, readDuration } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';

/** Below the usual probe timeout in Compose or Kubernetes, so that this command can still print the reason. */
const DEFAULT_TIMEOUT = '3s';

export async function health(output: Output, _words: Args, options: Options): Promise<number> {
  const path = options.ready === true ? '/readyz' : '/healthz';
  const url = new URL(path, addressOf(text(options, 'url')));
  const timeoutMs = readDuration(text(options, 'timeout') ?? DEFAULT_TIMEOUT, '--timeout');
  const { ok, report } = await fetchHealth(url, timeoutMs);
  output.result({ ok, url: url.href, report }, () => `${ok ? 'ok' : 'not ok'}: ${JSON.stringify(report)}`);
  return (ok ? EXITS.ok : EXITS.failed).code;
}

function addressOf(given: string | undefined): string {
  if (given !== undefined) {
    if (!URL.canParse(given) || !/^https?:$/.test(new URL(given).protocol)) {
      throw InvalidInput('--url', `${quote(given)} is not an http address, such as http://127.0.0.1:9464`);
    }
    return given;
  }
  const { MUSTER_METRICS_PORT: port, MUSTER_METRICS_HOST: host } = loadConfig();
  if (port === 0)
    throw InvalidInput(
      '--url',
      'it is missing, and MUSTER_METRICS_PORT is not set either; set one of them to where the process listens',
    );
  return localUrl(host, port);
}

async function fetchHealth(url: URL, timeoutMs: number): Promise<{ readonly ok: boolean; readonly report: unknown }> {
  try {
    const response = await fetch(url, { signal: AbortSignal.timeout(timeoutMs), redirect: 'error' });
    const body = await response.text();
    return { ok: response.ok, report: parsed(body) };
  } catch (error) {
    const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
    return { ok: false, report: { status: 'no_answer', why: cause instanceof Error ? cause.message : String(cause) } };
  }
}

function parsed(body: string): unknown {
  try {
    return JSON.parse(body);
  } catch {
    // Another program listens on this port.
    return { status: 'no_report', body: body.slice(0, 200) };
  }
}
