// The public surface changes only with an upgrade step (breaks.ts): commands, HTTP operations, settings, errors, metrics,
// chart values and types since the latest release, and Redis keys and queues since every release. Additions pass; a failure
// names what was removed or changed. Message fields are compared in versions.test.ts.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import type { Command, Option } from 'commander';
import { parse as parseYaml } from 'yaml';
import { z } from 'zod';
import { errorTable, KEYS, keysFor, loadMetrics } from '../../src/app/catalog.js';
import * as topology from '../../src/base/bus/topology.js';
import { settings } from '../../src/base/process/config.js';
import type { MetricSpec } from '../../src/base/telemetry/define-metric.js';
import { createProgram } from '../../src/interfaces/cli/main.js';
import { exitOfCode } from '../../src/interfaces/cli/program/exits.js';
import { httpChanges, httpSurface, type OpenApi } from '../support/http-changes.js';
import { type Schema, schemaChanges } from '../support/schema-changes.js';
import { typeChanges } from '../types/changes.js';
import { changesSinceReleases, lost } from './recordings.js';

const root = path.resolve(__dirname, '../..');
const json = (file: string) => JSON.parse(readFileSync(path.join(root, file), 'utf8'));

const setOf = (names: readonly string[]): Record<string, true> => Object.fromEntries(names.map((name) => [name, true]));

describe('commands', () => {
  const valueFor = ({ required, optional }: Pick<Option, 'required' | 'optional'>): string =>
    required ? 'needed' : optional ? 'may be given' : 'none';

  const shapeOf = (command: Command) => ({
    takes: Object.fromEntries([
      ...command.registeredArguments.map(({ variadic, defaultValue, argChoices }, i) => [
        `argument ${i + 1}`,
        { variadic, default: defaultValue, choices: setOf(argChoices ?? []) },
      ]),
      ...command.options.flatMap((option) =>
        [option.long, option.short]
          .filter((name) => name != null)
          .map((name) => [
            name,
            {
              value: valueFor(option),
              variadic: option.variadic,
              default: option.defaultValue,
              choices: setOf(option.argChoices ?? []),
            },
          ]),
      ),
    ]),
    needs: setOf([
      ...command.registeredArguments.flatMap(({ required }, i) => (required ? [`argument ${i + 1}`] : [])),
      ...command.options.flatMap(({ mandatory, long }) => (mandatory ? [long!] : [])),
    ]),
  });

  const allOf = (command: Command, words: readonly string[]): [string, ReturnType<typeof shapeOf>][] => [
    [words.join(' '), shapeOf(command)],
    ...command.commands.flatMap((one) =>
      [one.name(), ...one.aliases()].flatMap((name) => allOf(one, [...words, name])),
    ),
  ];

  // Converted to JSON, since undefined values are not recorded.
  const now = JSON.parse(JSON.stringify(Object.fromEntries(allOf(createProgram(), ['muster']))));
  type Commands = Record<string, ReturnType<typeof shapeOf>>;

  it('accept the same arguments and options', () => {
    const changes = (before: Commands) =>
      lost(Object.fromEntries(Object.entries(before).map(([name, { takes }]) => [name, { takes }])), now);
    expect(changesSinceReleases('commands', now, changes)).toEqual([]);
  });

  it('have no new required arguments or options', () => {
    const more = (before: Commands) =>
      Object.entries(before).flatMap(([name, { needs }]) =>
        Object.keys(now[name]?.needs ?? {})
          .filter((one) => !(one in needs))
          .map((one) => `${name} needs ${one}`),
      );
    expect(changesSinceReleases('commands', now, more)).toEqual([]);
  });
});

it('every HTTP operation keeps its requests and responses compatible', () => {
  const now = httpSurface(json('docs/openapi.json') as OpenApi);
  expect(changesSinceReleases('http', now, httpChanges)).toEqual([]);
});

it('settings accept the same values, with the same defaults', () => {
  // No setting is required.
  const now = { ...z.toJSONSchema(settings, { io: 'output' }), required: [] } as Schema;
  const changes = (before: Schema) => schemaChanges({ schema: before }, { schema: now }, 'sent');
  expect(changesSinceReleases('settings', now, changes)).toEqual([]);
});

it('errors keep their code, HTTP status and exit code', () => {
  const traits = [...errorTable].map(([code, { status, retryable }]) => [
    code,
    { status, retryable, exit: exitOfCode(code) },
  ]);
  const now = Object.fromEntries(traits);
  expect(changesSinceReleases('errors', now, lost)).toEqual([]);
});

it('metrics keep their type, labels, values and buckets', () => {
  const labelsOf = ({ labels }: MetricSpec) =>
    Object.entries(labels).map(([label, values]) => [label, 'cap' in values ? {} : setOf(values)]);
  const all = loadMetrics().metrics.map((metric) => [
    metric.name,
    {
      type: metric.type,
      labels: Object.fromEntries(labelsOf(metric)),
      buckets: setOf((metric.buckets ?? []).map(String)),
    },
  ]);
  const now = Object.fromEntries(all);
  expect(changesSinceReleases('metrics', now, lost)).toEqual([]);
});

it('Redis keys and channels keep their names and types', () => {
  const keys: Readonly<Record<string, unknown>> = { ...keysFor('muster') };
  const all = Object.entries(KEYS).map(([kind, { description }]) => [
    typeof keys[kind] === 'function' ? (keys[kind] as (...of: string[]) => string)('a.b', 'c', 'd') : keys[kind],
    /^\w+/.exec(description)![0],
  ]);
  const now = Object.fromEntries(all);
  // Only releases up to 0.4 wrote the keys `unplaced`, which expire within an hour. A channel stores nothing.
  // The sets `reserved` only repeated a field of their tasks, and were deleted when their agent left.
  const retired = /^muster:(unplaced|reserved|instance:#counts):/;
  const changes = (before: unknown) => lost(before, now).filter((change) => !retired.test(change));
  expect(changesSinceReleases('redis', now, changes)).toEqual([]);
});

it('exchanges, queues and bindings keep their declarations, since RabbitMQ rejects different arguments', () => {
  const { baseTopology, ladderTopology, feedTopology, capabilityTopology } = topology;
  const { inboxTopology, inboxReturns, instanceTopology } = topology;
  const parts = [
    ...[baseTopology, ladderTopology, feedTopology].map((part) => part('muster')),
    capabilityTopology('muster', 'build'),
    ...[inboxTopology, inboxReturns].map((part) => part('muster', 'ann')),
    instanceTopology('muster', 'ann-k3j9x2'),
  ];
  // Even an added argument makes a queue incompatible.
  const whole = (of: object = {}): string =>
    Object.entries(of)
      .map(([name, value]) => `${name}=${value}`)
      .sort()
      .join(' ');
  const now = {
    exchanges: Object.fromEntries(parts.flatMap(({ exchanges }) => exchanges.map((one) => [one.name, whole(one)]))),
    queues: Object.fromEntries(parts.flatMap(({ queues }) => queues.map((one) => [one.name, whole(one.arguments)]))),
    bindings: setOf(parts.flatMap(({ bindings }) => bindings.map(whole))),
  };
  expect(changesSinceReleases('rabbitmq', now, lost)).toEqual([]);
});

describe('the values of the Helm chart', () => {
  it('accept what they accepted', () => {
    const sourceOf = (schema: Schema) => ({ schema, named: schema.definitions as Record<string, Schema> });
    const changes = (before: Schema, now: Schema) => schemaChanges(sourceOf(before), sourceOf(now), 'sent');
    expect(changesSinceReleases('chart-schema', json('deploy/k8s/chart/values.schema.json'), changes)).toEqual([]);
  });

  it('keep their defaults, except for the tags of images', () => {
    const now = parseYaml(readFileSync(path.join(root, 'deploy/k8s/chart/values.yaml'), 'utf8'), (key, value) =>
      key === 'image' && typeof value === 'string' ? value.split(':')[0] : value,
    );
    expect(changesSinceReleases('chart-defaults', now, lost)).toEqual([]);
  });
});

it('packages and programs keep their names', () => {
  const { exports, bin } = json('package.json');
  const now = { exports: setOf(Object.keys(exports)), bin: setOf(Object.keys(bin)) };
  expect(changesSinceReleases('package', now, lost)).toEqual([]);
});

it('every entry point keeps its exports and their types', () => {
  const printed = execFileSync(process.execPath, [path.join(root, 'test/types/describe.mjs')], { maxBuffer: 2 ** 26 });
  expect(changesSinceReleases('types', JSON.parse(String(printed)), typeChanges)).toEqual([]);
});
