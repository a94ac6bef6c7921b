// Says where a process with these settings sends its spans. It contacts no collector.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { chosenSample, otlpUrl, samplingOf, traceExport } from '../../../../app/telemetry/trace-settings.js';
import { propertyOf } from '../../../../base/errors/record.js';
import type { Config } from '../../../../base/process/config.js';
import { redactText } from '../../../../base/telemetry/redact.js';
import type { Finding } from './findings.js';

const check = 'traces';
const next = 'correct that variable (docs/operations/tracing.md#settings)';

export function traceFindings(config: Config): Finding[] {
  const { mode, reason, isMistake } = traceExport(config);
  const level = isMistake ? 'note' : 'ok';
  if (mode === 'none') {
    const cause = `spans go only to an application's own OpenTelemetry SDK, because ${reason}`;
    return [{ check, level, cause, ...(isMistake && { next }) }];
  }
  const otlp = `${otlpUrl(config) ?? 'localhost'} (OTLP)`;
  const jaeger = `${config.MUSTER_JAEGER_ENDPOINT} (Jaeger)`;
  const collectors = redactText({ otlp, jaeger, both: `${otlp} and ${jaeger}` }[mode]);
  const { ratio, source, problem } = samplingOf(config, chosenSample(config));
  const problems = [reason, problem].filter((cause) => cause !== undefined);
  return [
    { check, level: 'ok', cause: `spans go to ${collectors}, with a sample ratio of ${ratio} from ${source}` },
    ...problems.map((cause): Finding => ({ check, level: 'note', cause, next })),
  ];
}

/** Why the tracing of the application in `folder` would receive no spans. */
export function applicationFindings(folder: string): Finding[] {
  const own = createRequire(join(folder, 'package.json'));
  const pathOf = (name: string): string | undefined => {
    try {
      return own.resolve(name);
    } catch (error) {
      if (propertyOf(error, 'code') === 'MODULE_NOT_FOUND') return undefined;
      throw error;
    }
  };
  const findings: Finding[] = [];
  const sentry = pathOf('@sentry/node/package.json');
  const version: string | undefined = sentry && own(sentry).version;
  if (Number.parseInt(version ?? '', 10) >= 11)
    findings.push({
      check,
      level: 'note',
      cause: `Sentry ${version} registers no tracer provider by default, and then receives no spans of Muster`,
      next: 'unless you already do, call Sentry.init({ enableOpenTelemetrySetup: true }) before connect()',
    });
  const api = pathOf('@opentelemetry/api');
  if (api !== undefined && api !== require.resolve('@opentelemetry/api'))
    findings.push({
      check,
      level: 'note',
      cause:
        'this project and Muster have separate copies of @opentelemetry/api, so one may lose the spans of the other',
      next: "install Muster's tarball in the project, and run 'npm dedupe'",
    });
  return findings;
}
