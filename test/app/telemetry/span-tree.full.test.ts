// One scenario has one span tree, whatever its entrance, the path of its tasks, and the instrumentation of its host.
// As an administrator: one process is the manager, the agent and every publisher.

import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { eventually } from '../../support/eventually.js';
import { ask } from '../../support/http.js';
import { JaegerCollector, type Span } from '../../support/jaeger-collector.js';
import { IS_FULL_RUN } from '../../support/seeds.js';
import { HOSTS, type Host, hostOptions } from '../../support/tracing-hosts/hosts.js';
import { type Settings, World } from '../../support/world.js';
import type { Scenario } from './span-tree-process.js';

jest.setTimeout(180_000);

const ENTRANCES = ['sdk', 'amqp', 'run', 'topic', 'queue', 'http', 'webhook'];
const PUBLISHER_SPAN = 'b'.repeat(16);
const extras = { tracestate: 'shop=eu1', baggage: 'plan=gold' };
const traceOf = (entrance: string): string => String(ENTRANCES.indexOf(entrance) + 1).repeat(32);

interface Path {
  readonly settings: Settings;
  readonly backlog: number;
}

const PATHS: Record<string, Path> = {
  'assigned or handed over': { settings: { MUSTER_ASSIGN: 'on' }, backlog: 0 },
  // An agent picks a retry whose message is behind a backlog.
  picked: { settings: { MUSTER_ASSIGN: 'on' }, backlog: 40 },
  consumed: { settings: { MUSTER_ASSIGN: 'off' }, backlog: 0 },
};

const EXPECTED = [
  'order #1',
  '  process order #1',
  '    submit muster.task',
  '      run',
  '        charge #2 after pack#1',
  '          process charge #1 attempt_failed',
  '          process charge #2',
  '        pack #1',
  '          process pack #1',
  '        ship #1 after charge#2 pack#1',
  '          process ship #1',
];

function linesBelow(span: Span, spans: readonly Span[], prefix: string): string[] {
  const { 'muster.task.attempt': attempt, 'error.type': error } = span.tags;
  const links = spans
    .filter(({ id }) => span.links.includes(id))
    .map(({ tags }) => `${tags['muster.capability']}#${tags['muster.task.attempt']}`)
    .sort();
  const words = [span.name.replace(prefix, 'muster'), attempt && `#${attempt}`, error, links[0] && 'after', ...links];
  const children = spans.filter(({ parent }) => parent === span.id);
  const below = children.map((child) => linesBelow(child, spans, prefix)).sort();
  return [words.filter(Boolean).join(' '), ...below.flat().map((line) => `  ${line}`)];
}

/** The id of the first ancestor that was not exported. */
function originOf({ parent }: Span, spans: readonly Span[]): string {
  const above = spans.find(({ id }) => id === parent);
  return above === undefined ? parent : originOf(above, spans);
}

function startScenario(host: Host, { backlog }: Path, w: World, collector: JaegerCollector) {
  const { execArgv, env } = hostOptions(host, collector.url);
  const scenario: Scenario = {
    settings: { ...w.settings, MUSTER_TRACES: 'otlp', OTEL_EXPORTER_OTLP_ENDPOINT: collector.url },
    backlog,
    extras,
    publishers: Object.fromEntries(ENTRANCES.map((name) => [name, `00-${traceOf(name)}-${PUBLISHER_SPAN}-01`])),
  };
  const child = fork(join(__dirname, 'span-tree-process.ts'), [JSON.stringify(scenario)], {
    execArgv: [...execArgv, '-r', join(__dirname, '../../support/register.cjs')],
    env: { ...process.env, ...env },
  });
  const shipped = new Promise<Record<string, string>[]>((resolve, reject) => {
    child.once('exit', (code) => reject(new Error(`The scenario ended with ${code}`)));
    child.on('message', (message: Record<string, string>[] | { url: string }) => {
      if (Array.isArray(message)) return resolve(message);
      const { url, ...request } = message;
      ask(url, 'POST ', request).then(({ status, text }) => status < 300 || reject(new Error(text)), reject);
    });
  });
  return { child, shipped };
}

const ALL = HOSTS.flatMap((host) => Object.keys(PATHS).map((path) => [host, path] as const));
// The other hosts need packages from a registry, and a backlog takes time.
const CASES = IS_FULL_RUN ? ALL : ALL.filter(([host, path]) => host === 'none' && path !== 'picked');

it.each(CASES)('is the same through every entrance: host %s, %s', async (host, path) => {
  const collector = await JaegerCollector.start();
  const w = await World.open({ settings: PATHS[path]!.settings });
  const { child, shipped } = startScenario(host, PATHS[path]!, w, collector);
  const exited = once(child, 'exit');
  try {
    const headers = await shipped;
    for (const [i, entrance] of ENTRANCES.entries()) {
      const attemptOf = (spans: readonly Span[], capability: string) =>
        spans.find(({ name }) => name === `process ${capability}`);
      const spans = await eventually(
        () => collector.otlpSpans().filter(({ trace }) => trace === traceOf(entrance)),
        (found) => ['order', 'run', 'charge', 'pack', 'ship'].every((one) => found.some(({ name }) => name === one)),
      );
      const order = spans.find(({ name }) => name === 'order')!;
      expect({ entrance, origin: originOf(order, spans), tree: linesBelow(order, spans, w.prefix) }).toEqual({
        entrance,
        origin: PUBLISHER_SPAN,
        tree: EXPECTED,
      });
      expect(headers[i]).toEqual({
        traceparent: `00-${traceOf(entrance)}-${attemptOf(spans, 'ship')!.id}-01`,
        ...extras,
      });
    }
  } finally {
    child.kill('SIGKILL');
    await exited;
    await w.close();
    collector.stop();
  }
});
