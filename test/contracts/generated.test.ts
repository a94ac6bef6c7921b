// The generated files are up to date, and the JSON Schemas agree with zod on valid and invalid samples.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import Ajv2020 from 'ajv/dist/2020';
import addFormats from 'ajv-formats';
import * as events from '../../src/app/catalog.js';
import * as topology from '../../src/base/bus/topology.js';
import * as redaction from '../../src/base/telemetry/redact-text.js';
import * as api from '../../src/interfaces/api/api.js';
import * as contracts from './published/contracts.js';

const root = path.resolve(__dirname, '../..');
const { documents } = require('../../scripts/generate/schemas.cjs') as {
  documents(parts: object): Record<string, string>;
};
const { version } = JSON.parse(readFileSync(path.join(root, 'package.json'), 'utf8')) as { version: string };
const files = documents({ contracts, topology, events, api, redaction, version });
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

it.each(Object.keys(files))('%s is up to date (otherwise run npm run generate)', (file) => {
  expect(read(file)).toBe(files[file]);
});

it('schemas/ contains no other files', () => {
  const there = readdirSync(path.join(root, 'schemas')).map((file) => `schemas/${file}`);
  expect(there.sort()).toEqual(
    Object.keys(files)
      .filter((file) => file.startsWith('schemas/'))
      .sort(),
  );
});

const ajv = new Ajv2020({ strict: true, strictTypes: false, allErrors: true });
addFormats(ajv);
const validators = Object.fromEntries(
  Object.keys(contracts.CONTRACTS).map((name) => [name, ajv.compile(JSON.parse(files[`schemas/${name}.json`]!))]),
);
const both = (name: string, value: unknown) => {
  const { schema, io } = contracts.CONTRACTS[name]!;
  const parsed = schema.safeParse(value);
  // Muster sends values with their defaults filled in, so a value that zod had to complete is not one that Muster would
  // send.
  const zod =
    parsed.success && (io === 'input' || JSON.stringify(sorted(parsed.data)) === JSON.stringify(sorted(value)));
  return { zod, ajv: validators[name]!(value) };
};

function sorted(value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
  return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
}

const samples = Object.entries(contracts.CONTRACTS).flatMap(([name, { examples }]) =>
  examples.map((example, i) => [name, i, example] as const),
);
describe.each(samples)('%s, sample %i', (name, _, example) => {
  it('is valid according to zod and the schema', () => {
    expect(both(name, example)).toEqual({ zod: true, ajv: true });
  });

  // Each field of the sample is omitted, and then given a value of another type. Both validators must agree on the
  // result.
  const sample = example as Record<string, unknown>;
  const mistakes = Object.keys(sample).flatMap((field) => {
    const { [field]: __, ...without } = sample;
    return [without, { ...sample, [field]: 1.5 }, { ...sample, [field]: null }, { ...sample, [field]: { x: ['#'] } }];
  });
  it('gets the same result from both validators with one field missing or invalid', () => {
    const wrong = [...mistakes, { ...sample, unknown_field: true }, [], null, 'text', 7];
    for (const value of wrong) {
      const { zod, ajv: schema } = both(name, value);
      expect({ value, verdict: schema }).toEqual({ value, verdict: zod });
    }
  });
});

const planted: readonly (readonly [string, string, unknown])[] = [
  ['task', 'a hostile name', { capability: 'a.b' }],
  ['task', 'a capability of 300 characters', { capability: 'a'.repeat(300) }],
  ['task', 'a priority out of range', { capability: 'x', priority: 11 }],
  ['task', 'a date that is none', { capability: 'x', deadline_at: 'tomorrow' }],
  ['task', 'a traceparent that is none', { capability: 'x', traceparent: '00-1-2-3' }],
  ['run', 'no tasks', { tasks: [] }],
  ['run', 'a typo', { tasks: [{ capability: 'x', afterr: ['y'] }] }],
  ['run', 'an unknown failure rule', { tasks: [{ capability: 'x', on_failure: 'ignore' }] }],
  ['agent', 'capacity 0', { agent_id: 'a', agent_name: 'A', capabilities: [], capacity: 0 }],
  ['agent', 'an id with a dot', { agent_id: 'a.b', agent_name: 'A', capabilities: [] }],
  ['report', 'an unknown type', { type: 'task.done', task_id: 'a', agent_id: 'b' }],
  ['report', 'more than whole', { type: 'task.progressed', task_id: 'a', agent_id: 'b', fraction: 1.1 }],
  ['request', 'another event type', { event_type: 'agent_response' }],
  ['event', 'an upper-case topic', { event: 'Task.Done', at: '2026-01-02T03:04:05Z', source: 'x' }],
];
it.each(planted)('%s: %s is rejected by zod and by the schema', (name, _, value) => {
  expect(both(name, value)).toEqual({ zod: false, ajv: false });
});

describe('every schema', () => {
  it.each(Object.keys(contracts.CONTRACTS))('%s has an id, a title, a description and examples', (name) => {
    const schema = JSON.parse(files[`schemas/${name}.json`]!) as Record<string, unknown>;
    expect(schema.$schema).toBe('https://json-schema.org/draft/2020-12/schema');
    expect(schema.$id).toBe(`${contracts.SCHEMA_BASE}${name}.json`);
    expect(schema.title).toEqual(expect.any(String));
    expect(schema.description).toMatch(/\.$/);
    expect((schema.examples as unknown[]).length).toBeGreaterThan(0);
  });
});

describe('docs/asyncapi.json', () => {
  const document = JSON.parse(files['docs/asyncapi.json']!) as Record<string, never>;
  const at = (pointer: string): unknown =>
    pointer
      .slice(2)
      .split('/')
      .reduce<unknown>((node, step) => (node as Record<string, unknown> | undefined)?.[step], document);

  it('has no dangling references', () => {
    const references = [...JSON.stringify(document).matchAll(/"\$ref":"([^"]+)"/g)].map((match) => match[1]!);
    expect(references.length).toBeGreaterThan(20);
    expect(references.filter((reference) => !reference.startsWith('#/') || at(reference) === undefined)).toEqual([]);
  });

  it('names only exchanges of the topology, with their types', () => {
    const known = new Map(topology.baseTopology('muster').exchanges.map(({ name, type }) => [name, type]));
    for (const channel of Object.values(document.channels!) as {
      bindings: { amqp: { exchange?: { name: string; type: string } } };
    }[]) {
      const { exchange } = channel.bindings.amqp;
      if (exchange !== undefined) expect(known.get(exchange.name)).toBe(exchange.type);
    }
  });

  it('declares every parameter of an address, and has a channel for every operation', () => {
    for (const channel of Object.values(document.channels!) as { address: string; parameters?: object }[]) {
      const used = [...channel.address.matchAll(/\{(\w+)\}/g)].map((match) => match[1]);
      expect(Object.keys(channel.parameters ?? {}).sort()).toEqual(used.sort());
    }
    for (const operation of Object.values(document.operations!) as { action: string; channel: { $ref: string } }[]) {
      expect(['send', 'receive']).toContain(operation.action);
      expect(at(operation.channel.$ref)).toBeDefined();
    }
  });
});
