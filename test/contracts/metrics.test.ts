// The metrics follow the naming rules of `promtool check metrics`, and docs/reference/metrics.md matches them.
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { loadMetrics } from '../../src/app/catalog.js';
import type { LabelValues, MetricSpec } from '../../src/base/telemetry/define-metric.js';
import { generated, table } from '../support/generated.js';

const { metrics } = loadMetrics();
const page = path.resolve(__dirname, '../../docs/reference/metrics.md');

function list(): string {
  const values = (set: LabelValues): string =>
    'cap' in set ? `at most ${set.cap}` : set.map((v) => `\`${v}\``).join(' ');
  const labels = (spec: MetricSpec): string =>
    Object.entries(spec.labels)
      .map(([label, set]) => `\`${label}\`: ${values(set)}`)
      .join('<br>');
  const rows = metrics.map((spec) => [`\`${spec.name}\``, spec.type, labels(spec), spec.help]);
  return table(['Name', 'Type', 'Labels', 'Description'], rows);
}

it('matches docs/reference/metrics.md', () => generated('docs/reference/metrics.md', 'metrics', list()));

it('includes every metric that docs/reference/metrics.md mentions', () => {
  const known = metrics.flatMap((spec) => [spec.name, ...Object.keys(spec.labels)]);
  const prose = readFileSync(page, 'utf8').replace(list(), '');
  const mentioned = prose.match(/\b(muster|agent|resource|workflow)s?_[a-z_]+\b/g)!;
  const base = (name: string): string => name.replace(/_(bucket|sum|count)$/, '');
  expect(mentioned.filter((name) => !known.includes(name) && !known.includes(base(name)))).toEqual([]);
});

it('includes the required metric names', () => {
  const required = [
    'agent_registry_size',
    'agent_registry_lookups_total',
    'agent_registry_lookup_duration_seconds',
    'agent_heartbeat_lag_seconds',
    'agent_requests_total',
    'agent_request_duration_seconds',
    'agent_request_errors_total',
    'agent_request_timeouts_total',
    'workflows_active',
    'workflow_duration_seconds',
    'workflow_steps_total',
    'workflow_failures_total',
  ];
  expect(metrics.map((spec) => spec.name)).toEqual(expect.arrayContaining(required));
});

it('names each metric once', () => {
  const names = metrics.map((spec) => spec.name);
  expect(names).toEqual([...new Set(names)]);
});

const UNITS =
  /(^|_)(ms|millis|milliseconds?|us|microseconds?|ns|s|sec|minutes?|hours?|days?|kb|mb|kilobytes|percent)(_|$)/;

describe.each(metrics.map((spec) => [spec.name, spec] as const))('%s', (name, spec) => {
  it('follows the naming rules', () => {
    expect(name).toMatch(/^[a-z][a-z0-9]*(_[a-z0-9]+)*$/);
    expect(name).not.toMatch(UNITS);
    expect(name).not.toMatch(/(counter|gauge|histogram|summary|metric)/);
    expect(name.endsWith('_total')).toBe(spec.type === 'counter');
    expect(name).not.toMatch(/_(count|sum|bucket|info)$/);
    if (spec.type === 'histogram') expect(name).toMatch(/_seconds$/);
  });

  it('has help text', () => {
    expect(spec.help).toMatch(/^[A-Z0-9].*\.$|, 0 to 1\.$/);
    expect(spec.help).not.toMatch(/[\n|\\]/);
  });

  it('has only bounded labels, and no ids', () => {
    for (const [label, values] of Object.entries(spec.labels)) {
      expect(label).toMatch(/^[a-z]+(_[a-z]+)*$/);
      expect(['le', 'quantile', 'task', 'run', 'id', 'message', 'job', 'instance']).not.toContain(label);
      expect('cap' in values ? values.cap : values.length).toBeLessThanOrEqual(500);
    }
  });

  it('has ascending buckets, if any', () => {
    expect(spec.buckets ?? []).toEqual([...(spec.buckets ?? [])].sort((a, b) => a - b));
    expect(spec.buckets !== undefined).toBe(spec.type === 'histogram');
  });
});
