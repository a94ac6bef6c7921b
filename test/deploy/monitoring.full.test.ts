// Rules and dashboard queries: promtool parses every expression and tests the alerts, every referenced metric exists in
// the code, and every alert has a runbook. Each check is also run on a mistake that it must detect.

import { parse } from 'yaml';
import { createMetrics } from '../../src/app/telemetry/metrics.js';
import { settings } from '../../src/base/process/config.js';
import { systemClock } from '../../src/base/time/clock.js';
import { createProgram } from '../../src/interfaces/cli/main.js';
import { queries, type Rule, ruleFiles, rules } from './monitoring.js';
import { filledIn, metricsIn } from './promql.js';
import { filesBelow, inFolder, itWith, read, run } from './tools.js';

// External tools validate the files sequentially.
jest.setTimeout(180_000);

const { deployFiles } = require('../../scripts/generate/deploy.cjs') as {
  deployFiles(of: typeof settings): Record<string, string>;
};

it('generated files are up to date', () => {
  for (const [file, content] of Object.entries(deployFiles(settings)))
    expect([file, read(file)]).toEqual([file, content]);
  // A renamed dashboard leaves no stale file.
  expect(filesBelow('deploy/grafana/dashboards')).toEqual(
    Object.keys(deployFiles(settings))
      .filter((file) => file.startsWith('deploy/grafana/'))
      .sort(),
  );
});

describe('promtool', () => {
  const withTool = itWith('promtool');

  withTool('accepts the rules', () => {
    const judged = run('promtool', ['check', 'rules', '--lint=all', '--lint-fatal', ...ruleFiles], {
      cwd: process.cwd(),
    });
    expect(judged).toMatchObject({ ok: true });
    expect(judged.said).toContain(`SUCCESS: ${rules.filter(({ record }) => record).length} rules found`);
  });

  withTool('rejects an invalid rule', () => {
    const wrong = read(ruleFiles[0]!).replace('max(muster_breakers_open)', 'max(muster_breakers_open');
    expect(wrong).not.toBe(read(ruleFiles[0]!));
    inFolder({ 'rules.yml': wrong }, (cwd) =>
      expect(run('promtool', ['check', 'rules', 'rules.yml'], { cwd })).toMatchObject({ ok: false }),
    );
  });

  const tests = filesBelow('deploy/prometheus/tests', '.yml');
  withTool('passes the tests of every alert and recording rule', () => {
    expect(run('promtool', ['test', 'rules', ...tests])).toMatchObject({ ok: true });
  });

  // Testing all alerts takes several seconds.
  const onlyRule = (text: string, alert: string): string => {
    const { groups } = parse(text) as { groups: { rules: { alert?: string }[] }[] };
    const kept = groups.map((group) => ({ ...group, rules: group.rules.filter((rule) => rule.alert === alert) }));
    return JSON.stringify({ groups: kept.filter(({ rules }) => rules.length > 0) });
  };
  const onlyTests = (text: string, alert: string): string => {
    const { tests, ...rest } = parse(text) as { tests: { alert_rule_test?: { alertname: string }[] }[] };
    const kept = tests.map(({ alert_rule_test: asked = [], ...test }) => ({
      ...test,
      alert_rule_test: asked.filter(({ alertname }) => alertname === alert),
    }));
    return JSON.stringify({ ...rest, tests: kept.filter(({ alert_rule_test: asked }) => asked.length > 0) });
  };

  type Planted = [tests: string, alert: string, how: string, right: string, wrong: string];
  withTool.each<Planted>([
    [
      'alerts',
      'MusterAgentsSilent',
      'whose threshold was turned round',
      '(agent_heartbeat_lag_seconds) > 60',
      '(agent_heartbeat_lag_seconds) < 60',
    ],
    ...[
      'absent(up{job="muster", component="api"})',
      'absent(up{job="muster", component="agents"})',
      'absent(up{job="rabbitmq"})',
      'absent(up{job="rabbitmq-queues"})',
      'sum by (job) (up{job="rabbitmq-queues"}) == 0',
    ].map((part): Planted => ['absent', 'MusterTargetsAbsent', `without ${part}`, part, 'vector(1) < 0']),
    [
      'first-burst',
      'MusterDeadLettersArrive',
      'that forgets what was not there before',
      '(muster_letters_kept_total unless present_over_time(muster_letters_kept_total[30m] offset 30m))\n            or ',
      '',
    ],
  ])('%s.yml notices %s %s', (tests, alert, _, right, wrong) => {
    const text = read('deploy/prometheus/rules/alerts.yml');
    expect(text).toContain(right);
    const files = (alerts: string) => ({
      'alerts.yml': onlyRule(alerts, alert),
      'recording.yml': read('deploy/prometheus/rules/recording.yml'),
      'test.yml': onlyTests(read(`deploy/prometheus/tests/${tests}.yml`).replaceAll('../rules/', ''), alert),
    });
    const judge = (cwd: string) => run('promtool', ['test', 'rules', 'test.yml'], { cwd });
    expect(inFolder(files(text), judge)).toMatchObject({ ok: true });
    expect(inFolder(files(text.replace(right, wrong)), judge)).toMatchObject({
      ok: false,
      said: expect.stringContaining(alert),
    });
  });

  /** Wraps each expression in a rule, since promtool has no other way to parse many at a time. */
  const asRules = (expressions: readonly string[]): string =>
    JSON.stringify({
      groups: [{ name: 'all', rules: expressions.map((expr, i) => ({ record: `q:n${i}`, expr: filledIn(expr) })) }],
    });

  withTool('parses every query of the dashboards', () => {
    inFolder({ 'queries.yml': asRules(queries.map(([, expr]) => expr)) }, (cwd) => {
      const judged = run('promtool', ['check', 'rules', 'queries.yml'], { cwd });
      expect(judged.said).toContain(`SUCCESS: ${queries.length} rules found`);
    });
    inFolder({ 'queries.yml': asRules(['sum by (le (rate(x[$__rate_interval])))']) }, (cwd) =>
      expect(run('promtool', ['check', 'rules', 'queries.yml'], { cwd }).ok).toBe(false),
    );
  });

  withTool('finds no problem in the metrics of a process', async () => {
    const { registry } = createMetrics({ clock: systemClock });
    const plain = await registry.metrics();
    const { spawnSync } = await import('node:child_process');
    const { toolPath } = require('../../scripts/install/deploy-tools.cjs') as { toolPath(name: string): string };
    const lint = (input: string) => spawnSync(toolPath('promtool'), ['check', 'metrics'], { input, encoding: 'utf8' });
    expect(lint(plain)).toMatchObject({ status: 0, stderr: '' });
    expect(lint('# TYPE x_total gauge\nx_total 1\n').status).not.toBe(0);
  });
});

// ---------------------------------------------------------------- names

/** The metric names that a process actually serves, including every gauge with a source. */
async function known(): Promise<Set<string>> {
  const nothing = () => 0;
  const { registry } = createMetrics({
    clock: systemClock,
    gauges: {
      bus: () => 'ready',
      store: () => true,
      registrySize: () => ({ active: 0, busy: 0, offline: 0 }),
      heartbeatLag: () => new Map(),
      counts: () => ({ ready: [0, 0, 0, 0], timers: 0, running: 0 }),
      workflows: () => new Map(),
      limits: () => [],
      backlog: () => ({ nowMs: 0, waits: [], startable: [], isApproximate: false }),
      stuck: () => [],
      stoppedTriggers: nothing,
      deadLetters: nothing,
      openBreakers: nothing,
      slots: () => new Map(),
      streams: () => ({ open: { sse: 0, websocket: 0 }, most: 0 }),
      lostSpans: nothing,
      activeLocks: nothing,
      storage: () => ({}),
      memory: () => undefined,
      problems: () => [],
    },
  });
  const names = new Set(['up', ...rules.flatMap(({ record }) => record ?? [])]);
  for (const [, name, type] of (await registry.metrics()).matchAll(/^# TYPE (\S+) (\S+)$/gm)) {
    const parts =
      type === 'histogram' ? ['_bucket', '_count', '_sum'] : type === 'summary' ? ['', '_count', '_sum'] : [''];
    for (const part of parts) names.add(`${name}${part}`);
  }
  return names;
}

const unknown = (expr: string, names: ReadonlySet<string>): string[] =>
  metricsIn(expr).filter((name) => !names.has(name) && !name.startsWith('rabbitmq_'));

it('refers only to metrics that the code has (rabbitmq-scrape.full.test.ts checks those of RabbitMQ)', async () => {
  const names = await known();
  const wrong = queries.flatMap(([where, expr]) => unknown(expr, names).map((name) => `${where}: ${name}`));
  expect(wrong).toEqual([]);
  expect(queries.flatMap(([, expr]) => metricsIn(expr)).length).toBeGreaterThan(100);
  expect(unknown('sum(rate(muster_tasks_started[5m]))', names)).toEqual(['muster_tasks_started']);
  expect(unknown('muster_task_wait_seconds > 1', names)).toEqual(['muster_task_wait_seconds']);
});

it.each([
  ['sum by (le, x) (rate(a_bucket{b="c_d"}[5m])) / on (z) group_left (y) b:c:d', ['a_bucket', 'b:c:d']],
  ['absent(a) or on () vector(0) == bool 1 unless b offset 5m', ['a', 'b']],
  ['deriv(sum(a:b)[30m:1m]) > 1e3', ['a:b']],
])('extracts the metrics of %s', (expr, names) => {
  expect(metricsIn(expr)).toEqual(names);
});

// ---------------------------------------------------------------- alerts

const alerts = rules.filter((rule): rule is Rule & { alert: string } => rule.alert !== undefined);

describe('alerts', () => {
  const runbooks = read('docs/runbooks.md');
  const section = (name: string): string => (runbooks.split(`\n## ${name}\n`)[1] ?? '').split('\n## ')[0]!;

  it.each(alerts.map((rule) => [rule.alert, rule] as const))(
    '%s has a severity, a description and a runbook link',
    (name, rule) => {
      expect(['critical', 'warning']).toContain(rule.labels?.severity);
      expect(rule.annotations?.summary).toMatch(/^\S.*\.$/);
      expect(rule.annotations?.runbook).toBe(`docs/runbooks.md#${name.toLowerCase()}`);
      const text = section(name);
      expect(text).toMatch(/\*\*Meaning\*\*/);
      expect(text).toMatch(/\*\*Remedy\*\*/);
      // Three commands, in a block to copy.
      expect(/```sh\n([\s\S]*?)\n```/.exec(text)?.[1]?.split('\n')).toHaveLength(3);
    },
  );

  it('the runbooks mention no unknown alert', () => {
    const sections = [...runbooks.matchAll(/^## ((?:Muster|RabbitMQ)\w+)$/gm)].map((match) => match[1]);
    expect(sections).toEqual(alerts.map(({ alert }) => alert));
  });

  it('the runbooks use only existing commands and options', () => {
    const program = createProgram();
    const wrong = [...runbooks.matchAll(/^muster (.*?)(?:\s+#.*)?$|`muster ([^`]+)`/gm)].flatMap(
      ([line, first, second]) => {
        const words = (first ?? second!).split(' ');
        let command = program;
        for (let next = command; next !== undefined;) {
          command = next;
          next = command.commands.find((child) => child.name() === words[0])!;
          if (next !== undefined) words.shift();
        }
        const options = command.options.flatMap(({ short, long }) => [short, long]);
        const unknownOptions = words.filter((word) => word.startsWith('-') && !options.includes(word));
        // A command may have both an action and subcommands: 'audit' and 'audit verify'.
        const isGroup =
          command.commands.length > 0 && command.registeredArguments.length + command.options.length === 0;
        return command === program || isGroup || unknownOptions.length > 0 ? [line] : [];
      },
    );
    expect(wrong).toEqual([]);
  });

  interface Test {
    readonly input_series: readonly { readonly values: string }[];
    readonly alert_rule_test?: readonly { readonly alertname: string; readonly exp_alerts: readonly unknown[] }[];
  }
  const testsOf = (file: string): Test[] => (parse(read(`deploy/prometheus/tests/${file}`)) as { tests: Test[] }).tests;
  /** For each test: the alert, and whether it fires at each evaluation. */
  const played = (tests: readonly Test[]): unknown[] =>
    tests.map(({ alert_rule_test: looks = [] }) => [
      looks[0]?.alertname,
      ...looks.map(({ exp_alerts: expected }) => Math.min(1, expected.length)),
    ]);

  it('cover each Prometheus job that is down or absent', () => {
    const { scrape_configs: jobs } = parse(read('deploy/compose/prometheus/prometheus.yml')) as {
      scrape_configs: { job_name: string; dns_sd_configs: { names: string[] }[] }[];
    };
    const all = alerts.map(({ expr }) => expr).join('\n');
    for (const { job_name: job, dns_sd_configs: found } of jobs) {
      expect(all).toMatch(new RegExp(`up\\{job="${job}"\\}\\)? == 0`));
      const named = found.flatMap(({ names }) => names);
      const services = job === 'muster' ? named : [undefined];
      for (const service of services) {
        const labels = service === undefined ? `job="${job}"` : `job="${job}", component="${service}"`;
        expect(all).toContain(`absent(up{${labels}}`);
      }
    }
  });

  it('are each tested as inactive and then as firing', () => {
    expect(played(testsOf('alerts.yml'))).toEqual(alerts.map(({ alert }) => [alert, 0, 1]));
  });

  it('are tested with an initially absent counter if they count new events', () => {
    const counting = alerts.filter(({ expr }) => /increase\(|:increase/.test(expr)).map(({ alert }) => alert);
    // This counter has no labels, so it exists from the start, and it must rise for longer than a first burst.
    const others = counting.filter((alert) => alert !== 'MusterSpansLost');
    const tests = testsOf('first-burst.yml');
    expect(played(tests)).toEqual(others.map((alert) => [alert, 0, 1, 0]));
    for (const { values } of tests.flatMap(({ input_series: series }) => series)) expect(values).toMatch(/^_x20 /);
  });
});
