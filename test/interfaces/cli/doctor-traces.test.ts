// `muster doctor` says where spans go, by the same decision that starts the exporters.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { loadConfig } from '../../../src/base/process/config.js';
import { applicationFindings, traceFindings } from '../../../src/interfaces/cli/commands/doctor/traces.js';

const COLLECTOR = { OTEL_EXPORTER_OTLP_ENDPOINT: 'http://ann:hunter2@collector:4318/' };
const RATIO = { OTEL_TRACES_SAMPLER: 'parentbased_traceidratio', OTEL_TRACES_SAMPLER_ARG: '0.01' };

it.each([
  [{}, 'ok', 'go to http://[redacted]@collector:4318/v1/traces (OTLP), with a sample ratio of 1 from the default'],
  [{ OTEL_EXPORTER_OTLP_ENDPOINT: '' }, 'ok', 'because OTEL_EXPORTER_OTLP_ENDPOINT is not set'],
  [{ OTEL_EXPORTER_OTLP_ENDPOINT: 'collector:4318' }, 'note', 'is not an http or https URL'],
  [{ OTEL_EXPORTER_OTLP_ENDPOINT: 'collector:4317', OTEL_EXPORTER_OTLP_PROTOCOL: 'grpc' }, 'ok', 'collector:4317 ('],
  [{ OTEL_TRACES_EXPORTER: 'none' }, 'ok', 'because OTEL_TRACES_EXPORTER is none'],
  [{ OTEL_TRACES_EXPORTER: 'zipkin' }, 'note', 'because OTEL_TRACES_EXPORTER is zipkin'],
  [{ OTEL_TRACES_EXPORTER: 'console, otlp' }, 'ok', '(OTLP)'],
  [{ OTEL_TRACES_EXPORTER: 'none', MUSTER_TRACES: 'jaeger' }, 'ok', '(Jaeger)'],
  [{ OTEL_SDK_DISABLED: 'TRUE' }, 'ok', 'because OTEL_SDK_DISABLED is true'],
  [RATIO, 'ok', 'ratio of 0.01 from OTEL_TRACES_SAMPLER=parentbased_traceidratio'],
  [{ ...RATIO, MUSTER_TRACE_SAMPLE: '1' }, 'ok', 'ratio of 1 from MUSTER_TRACE_SAMPLE'],
  [{ ...RATIO, OTEL_TRACES_SAMPLER_ARG: '1%' }, 'note', 'OTEL_TRACES_SAMPLER_ARG is 1%'],
  [{ OTEL_TRACES_SAMPLER: 'xray' }, 'note', 'OTEL_TRACES_SAMPLER is xray'],
])('reports %j', (variables, level, cause) => {
  const findings = traceFindings(loadConfig({ ...COLLECTOR, ...variables }, '/'));
  expect(findings.at(-1)).toMatchObject({ level, cause: expect.stringContaining(cause) });
});

it.each([
  ['@sentry/node', '10.78.3', []],
  ['@sentry/node', '11.30.0', ['enableOpenTelemetrySetup']],
  ['@opentelemetry/api', '1.10.0', ['npm dedupe']],
])('says why a project with %s %s would receive no spans', (name, version, advice) => {
  const project = mkdtempSync(join(tmpdir(), 'muster-project-'));
  const folder = join(project, 'node_modules', name);
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'package.json'), JSON.stringify({ version }));
  writeFileSync(join(folder, 'index.js'), '');
  const findings = applicationFindings(project);
  rmSync(project, { recursive: true });
  expect(findings.map(({ next }) => next)).toEqual(advice.map((words) => expect.stringContaining(words)));
});
