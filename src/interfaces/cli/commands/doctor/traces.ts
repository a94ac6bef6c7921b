// Says where a process with these settings sends its spans. It contacts no collector.
import { chosenSample, otlpUrl, samplingOf, traceExport } from '../../../../app/telemetry/trace-settings.js';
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
