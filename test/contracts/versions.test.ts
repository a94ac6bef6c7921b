// Adjacent versions share one bus: a reader ignores unknown fields, and tolerates fields that the other version does
// not send. Every contract is tested with generated messages, and against the schemas and messages of each release
// (test/upgrade/record.cjs).
import Ajv2020 from 'ajv/dist/2020';
import addFormats from 'ajv-formats';
import * as fc from 'fast-check';
import { z } from 'zod';
import { report } from '../../src/core/tasks/bus-only/contract.js';
import { unaskedStart } from '../../src/core/tasks/bus-only/release-0.6/unasked-start.js';
import { type Schema, schemaChanges } from '../support/schema-changes.js';
import type { TaskRecording } from '../upgrade/recording.js';
import { BEFORE_0_7, LATEST, RELEASES, readFixture } from '../upgrade/releases.js';
import { CONTRACTS, schemaOf } from './published/contracts.js';

/** Messages between the processes of an installation, which other versions read. */
const MESSAGES = [
  'task',
  'report',
  'start-request',
  'request',
  'response',
  'run-response',
  'report-response',
  'outcome',
  'event',
  'agent',
  'capability',
];
/**
 * Written by users or their programs. Unknown fields are rejected to catch typos, including fields of later versions.
 */
const SUBMITTED = ['run', 'schedule', 'limit', 'pattern'];
/** Produced and printed by one process, for people and for programs that select the fields they need. */
const PRINTED = [
  'task-reply',
  'run-reply',
  'agent-record',
  'task-record',
  'run-record',
  'schedule-record',
  'dead-letter',
  'vote',
  'thread',
  'message',
  'workflow',
];

const AT = '2026-01-02T03:04:05.678Z';
const retry = {
  max_attempts: 5,
  base_ms: 10,
  factor: 3,
  cap_ms: 1000,
  retry_on: ['A'],
  never_retry: ['B'],
  max_rate_limited: 9,
  max_outage_ms: 60_000,
  pause_limit: 'model',
};
const untrusted = { source: 'webhook:pr', read_by: 'browse', via: ['triage'], omitted: 1 };
const task = {
  id: 'pr-17',
  capability: 'code-review',
  priority: 'high',
  parameters: { a: [{ b: 1 }] },
  constraints: { timeout: 60, requires_approval: true, risk: 0.2 },
  assigned_to: 'ann',
  requires: ['gpu'],
  route: 'queue',
  limits: ['gpu'],
  locks: ['db:orders'],
  tenant: 'acme',
  order_key: 'chat:42',
  retry,
  not_before: AT,
  deadline_at: AT,
  expiration_ms: 60_000,
  unique: { key: 'k', for: 60 },
  schedule: { name: 'nightly', at: AT },
  workflow_type: 'release',
  event_source: '/shop',
  fork_of: 'order-7',
  edited_in: 'a:1',
  source_id: '2027/001',
  defaults: '0.3',
  step: 'summarize 3',
  detached: true,
  results_of: [{ key: 'tests', task: 't' }],
  parent: 'p',
  root: 'r',
  hops: 2,
  ancestors: ['r'],
  detached_ancestor: 'p',
  labels: { customer: 'Acme' },
  added_labels: ['customer'],
  budgeted: true,
  untrusted,
  submitted_by: 'planner',
  trace_extras: { tracestate: 'shop=eu1', baggage: 'plan=gold' },
  traceparent: `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`,
};
const large = {
  capability: 'review',
  parameters: null,
  parameters_blob: { blob: 'store/root/name', size: 2_000_000, sha256: 'ab'.repeat(32), digest: 'd' },
};
const debounced = { capability: 'review', unique: { key: 'k', debounce_ms: 5000, max_wait_ms: 60_000 } };
const replacing = { capability: 'review', unique: { key: 'k', replace: true }, replaceable: true };
const published = { capability: 'review', delay_ms: 1, deadline_ms: 2, budget: { usd: 1 }, on_budget_spent: 'ask' };
const refused = { code: 'ECONNREFUSED', message: 'refused' };
const error = {
  code: 'CLONE_FAILED',
  message: 'repository not found',
  stack: 'at x',
  cause: refused,
  errors: [refused],
};
const breaker = { window_ms: 1000, volume: 3, percent: 50, open_ms: 100, max_open_ms: 1000, ignore: ['A'] };
const capability = {
  name: 'docs',
  description: 'd',
  parameters: {},
  result: {},
  cost_estimate: '~1',
  workflow_versions: ['2', '1'],
  label_fields: { repo: 'repo' },
  route_by: 'language',
  timeout_ms: 60_000,
  expiration_ms: 60_000,
  tags: ['t'],
  retry,
  breaker,
  expose: { protocols: ['mcp'], budget: { usd: 1 }, reveal: ['tools'] },
  untrusted: 'ask',
  accepts_untrusted: false,
  limits: ['openai=1200'],
};
const card = {
  pools: ['review'],
  agent_id: 'ann',
  agent_name: 'Ann',
  version: '1.0.0',
  base_url: 'http://ann.example',
  request_delivery: 'none',
  strict_events: true,
  asks_to_start: true,
  validates_input: true,
  process_id: 'p1',
  muster_version: '0.8.0',
  queues_on_demand: true,
  release: 'r1',
  reserve_p0: 1,
  defaults: '0.3',
  capabilities: [capability],
  capacity: 2,
  tags: ['t'],
  metadata: { team: 'web' },
};
/**
 * Samples with all fields, in addition to the contract's examples. A field that appears in neither fails a test below.
 */
const WHOLE: Readonly<Record<string, readonly object[]>> = {
  task: [task, published, debounced, replacing, large],
  capability: [capability],
  agent: [card],
  report: [
    { type: 'agent.register', agent: card },
    { type: 'agent.heartbeat', agent_id: 'ann', in_flight: 1, holding: ['a'] },
    { type: 'task.progressed', task_id: 'a', agent_id: 'ann', attempt: 2, fraction: 1, note: 'n' },
    { type: 'task.completed', task_id: 'a', agent_id: 'ann', attempt: 2, output: {} },
    { type: 'task.skipped', task_id: 'a', agent_id: 'ann', attempt: 2, reason: 'nothing to do' },
    {
      type: 'task.failed',
      task_id: 'a',
      agent_id: 'ann',
      attempt: 2,
      error,
      retryable: true,
      retry_after_seconds: 1,
      rate_limited: true,
      pause_limit: 'model',
    },
  ],
  request: [
    {
      event_type: 'agent_request',
      event_id: 'e',
      source_agent: 'a',
      target_agent: 'b',
      action: 'x',
      parameters: {},
      callback_url: 'http://a.example',
      priority: 'low',
      timeout_seconds: 1,
      correlation_id: 'c',
      untrusted,
      created_at: AT,
    },
  ],
  response: [
    {
      event_type: 'agent_response',
      event_id: 'e',
      request_id: 'r',
      source_agent: 'a',
      target_agent: 'b',
      status: 'error',
      result: 1,
      error,
      untrusted,
      duration_ms: 1,
      created_at: AT,
    },
  ],
  'report-response': [
    { status: 'accepted', rejoined: true, lost: ['a'], heartbeat_seconds: 15 },
    {
      status: 'accepted',
      task: {
        id: 'a',
        attempt: 1,
        capability: 'x',
        parameters: null,
        parameters_blob: large.parameters_blob,
        tenant: 'acme',
        token: 1,
        timeout_seconds: 1,
        deadline_at: AT,
        traceparent: '',
        trace_extras: { tracestate: 'shop=eu1', baggage: 'plan=gold' },
      },
    },
    { status: 'refused', error },
  ],
  'run-response': [
    { status: 'refused', error },
    { status: 'accepted', run: 'r', tasks: [], omitted_tasks: 100_000 },
    { status: 'accepted', run: 'r', tasks: ['r.a'], deduplicated: true },
  ],
  outcome: [{ id: 'a', status: 'dead', reason: 'timeout', attempt: 1, agent: 'ann-1', output: 1, error, untrusted }],
};
const samplesOf = (name: string): readonly object[] => [...CONTRACTS[name]!.examples, ...(WHOLE[name] ?? [])];

it('every contract is classified', () => {
  expect([...MESSAGES, ...SUBMITTED, ...PRINTED].sort()).toEqual(Object.keys(CONTRACTS).sort());
});

// ---------------------------------------------------------------- unknown fields are ignored

/** All objects in a value, starting with the value itself. The keys of `labels` and `budget` are users' data, not fields. */
function objectsIn(value: unknown): Record<string, unknown>[] {
  if (typeof value !== 'object' || value === null) return [];
  const inside = Object.entries(value).flatMap(([key, item]) =>
    ['labels', 'label_fields', 'budget'].includes(key) ? [] : objectsIn(item),
  );
  return Array.isArray(value) ? inside : [value as Record<string, unknown>, ...inside];
}

/** Every field of an object that the schema names, as a path. */
function fieldsOf(schema: Schema, at = ''): string[] {
  const branches = [
    ...(schema.anyOf ?? []),
    ...(schema.oneOf ?? []),
    ...(schema.items === undefined ? [] : [schema.items]),
  ];
  const fields = Object.entries(schema.properties ?? {});
  return [
    ...branches.flatMap((branch) => (branch ? fieldsOf(branch, at) : [])),
    ...fields.flatMap(([field, of]) => [`${at}/${field}`, ...fieldsOf(of, `${at}/${field}`)]),
  ];
}
function pathsOf(value: unknown, at = ''): string[] {
  if (Array.isArray(value)) return value.flatMap((item) => pathsOf(item, at));
  if (typeof value !== 'object' || value === null) return [];
  return Object.entries(value).flatMap(([field, inside]) => [`${at}/${field}`, ...pathsOf(inside, `${at}/${field}`)]);
}

const schemaNow = (name: string): Schema => schemaOf(name, 'draft-2020-12') as Schema;

describe.each(MESSAGES)('%s', (name) => {
  const { schema } = CONTRACTS[name]!;
  const samples = samplesOf(name);

  it('has a sample of each of its fields', () => {
    const shown = new Set(samples.flatMap((sample) => pathsOf(sample)));
    expect(fieldsOf(schemaNow(name)).filter((field) => !shown.has(field))).toEqual([]);
  });

  it('is parsed identically with unknown fields in any of its objects', async () => {
    const field = fc.string({ maxLength: 12 }).map((text) => `of a later version ${text}`);
    const added = fc.dictionary(field, fc.jsonValue({ maxDepth: 2 }), { minKeys: 1, maxKeys: 2 });
    const message = fc.constantFrom(...samples);
    await fc.assert(
      fc.property(message, fc.nat(), added, (sample, where, more) => {
        const strange = structuredClone(sample);
        const objects = objectsIn(strange);
        Object.assign(objects[where % objects.length]!, more);
        const read = schema.parse(strange) as object;
        for (const object of objectsIn(read)) for (const key of Object.keys(more)) delete object[key];
        expect(read).toEqual(schema.parse(sample));
      }),
      { numRuns: 300 },
    );
  });
});

it.each(SUBMITTED)('%s: an unknown field is rejected by name', (name) => {
  const { schema, examples } = CONTRACTS[name]!;
  for (const example of examples) {
    const { success, error: refusal } = schema.safeParse({ ...example, of_a_later_version: 1 });
    expect(success).toBe(false);
    expect(JSON.stringify(refusal!.issues)).toContain('of_a_later_version');
  }
});

// ---------------------------------------------------------------- against each release

type Schemas = Readonly<Record<string, Schema & { examples: readonly object[] }>>;

describe.each(RELEASES)('release %s', (release) => {
  const schemasBefore = readFixture<Schemas>(release, 'schemas');
  const ajv = new Ajv2020({ strict: false });
  addFormats(ajv);

  describe.each(MESSAGES.filter((name) => name in schemasBefore))('[describe] %s of the previous version', (name) => {
    const before = schemasBefore[name]!;
    // The start report of an agent that did not ask is still read from queues, but is not part of the protocol.
    const readers = name === 'report' ? z.discriminatedUnion('type', [...report.options, unaskedStart]) : undefined;

    it('has no value that this version refuses', () => {
      const removed =
        readers === undefined || !BEFORE_0_7.includes(release) ? [] : ['/type does not take "task.started"'];
      const changes = schemaChanges({ schema: before }, { schema: schemaNow(name) }, 'sent');
      // A card with level 0.2 is refused with its upgrade step.
      expect(changes.filter((change) => !/^(\/agent)?\/defaults does not take "0\.2"$/.test(change))).toEqual(removed);
    });

    it('is read by this version', () => {
      for (const example of before.examples)
        expect((readers ?? CONTRACTS[name]!.schema).safeParse(example).success).toBe(true);
    });

    // Only the latest release runs beside this version.
    if (release !== LATEST) return;

    it('requires no field that this version omits', () => {
      const back = schemaChanges({ schema: schemaNow(name) }, { schema: before }, 'sent');
      // The previous version ignores fields that it does not know. An agent sends the new report only if its code skips.
      const added = name === 'report' ? ['/type does not take "task.skipped"'] : [];
      expect(back.filter((change) => !change.endsWith('is gone'))).toEqual(added);
    });

    it("accepts this version's messages", () => {
      const isValid = ajv.compile(before);
      for (const sample of CONTRACTS[name]!.examples)
        expect({ sample, valid: isValid(sample) }).toEqual({ sample, valid: true });
    });
  });

  it('every task message that the previous version left in the broker is readable', () => {
    const bodies = readFixture<TaskRecording>(release, 'tasks')
      .messages.filter(({ properties }) => properties.type === 'task')
      .map(({ body }) => JSON.parse(body) as unknown);
    expect(bodies.length).toBeGreaterThan(10);
    for (const body of bodies) expect(CONTRACTS.task!.schema.safeParse(body).error).toBeUndefined();
  });

  it.each(SUBMITTED.filter((name) => name in schemasBefore))('%s: previously valid input is still accepted', (name) => {
    expect(schemaChanges({ schema: schemasBefore[name]! }, { schema: schemaNow(name) }, 'sent')).toEqual([]);
  });

  if (release !== LATEST) return;

  it.each(PRINTED.filter((name) => name in schemasBefore))(
    '%s: previously readable fields are still present',
    (name) => {
      expect(schemaChanges({ schema: schemasBefore[name]! }, { schema: schemaNow(name) }, 'received')).toEqual([]);
    },
  );
});

describe('[describe] detection of changes between versions', () => {
  const before: Schema = {
    type: 'object',
    properties: {
      a: { type: 'string' },
      b: { enum: ['x', 'y'] },
      c: { type: 'object', properties: {} },
      d: {
        anyOf: [
          { type: 'integer', maximum: 9 },
          { type: 'array', items: { type: 'string' } },
        ],
      },
    },
    required: ['a'],
  };
  const over = (change: object): Schema => ({ ...before, ...change });
  const field = (change: Readonly<Record<string, Schema>>) => over({ properties: { ...before.properties, ...change } });
  const { a } = before.properties!;
  const changes = (after: Schema) =>
    (['sent', 'received'] as const).map((direction) => schemaChanges({ schema: before }, { schema: after }, direction));

  it.each([
    ['a field that must be there now', over({ required: ['a', 'b'] }), ['/b must be there, and was not so'], []],
    ['a field that may be missing now', over({ required: [] }), [], ['/a may be missing, and was not so']],
    ['another kind of value', field({ a: { type: 'integer' } }), ...twice('/a was string, is integer')],
    ['a value that is gone', field({ b: { enum: ['x'] } }), ['/b does not take "y"'], []],
    ['a tighter limit', field({ a: { type: 'string', maxLength: 5 } }), ['/a has maxLength 5, and had none'], []],
    ['one of several kinds', field({ d: { type: 'integer', maximum: 9 } }), ...twice('/d was array, is integer')],
    [
      'what a list holds',
      field({
        d: {
          anyOf: [
            { type: 'integer', maximum: 9 },
            { type: 'array', items: a! },
          ],
        },
      }),
      [],
      [],
    ],
    ['what was only added', field({ b: { enum: ['x', 'y', 'z'] }, e: { type: 'string' } }), [], []],
  ])('%s', (_, after, sent, received) => {
    expect(changes(after)).toEqual([sent, received]);
  });

  it('removed fields', () => {
    const gone = ['/b is gone', '/c is gone', '/d is gone'];
    expect(changes(over({ properties: { a } }))).toEqual([gone, gone]);
  });
});

function twice(change: string): [string[], string[]] {
  return [[change], [change]];
}
