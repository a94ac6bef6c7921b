// The parsers for bus messages: any input is either parsed completely or rejected with an error code.

import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { fromAmqp, toOptions } from '../../../src/base/bus/codec.js';
import type { IncomingMessage, OutgoingMessage } from '../../../src/base/bus/port.js';
import { MusterError } from '../../../src/base/errors/muster-error.js';
import { POLICIES } from '../../../src/core/policies/index.js';
import { decodeTask, parseBody } from '../../../src/core/queue/deliver/read-message.js';
import { prepareForeign } from '../../../src/core/queue/submit/prepare.js';
import { readReport } from '../../../src/core/tasks/bus-only/read-report.js';

// The encoder and decoder of the AMQP client, which have no types.
const inside = (file: string) => require(join(dirname(require.resolve('amqplib')), 'lib', file));
const defs = inside('defs.js');
const amqp = inside('api_args.js');

const RUNS = { numRuns: 100 };
const limits = { maxPayload: 1_000_000 };
const TRACE = `00-${'ab'.repeat(16)}-${'cd'.repeat(8)}-01`;

const message = (body: Buffer | object, given: Partial<IncomingMessage> = {}): IncomingMessage => ({
  exchange: 'muster.task',
  routingKey: 'task.x.p2',
  queue: 'q',
  redelivered: false,
  headers: {},
  body: Buffer.isBuffer(body) ? body : Buffer.from(JSON.stringify(body)),
  ...given,
});

/** Returns undefined if the input was rejected with a code and a message. */
function readOrRefused<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    expect(error).toBeInstanceOf(MusterError);
    expect(['MALFORMED', 'INVALID_INPUT', 'PAYLOAD_TOO_LARGE']).toContain((error as MusterError).code);
    return undefined;
  }
}

const word = fc.constantFrom(
  ...['id', 'capability', 'x', 'parameters', 'specversion', '1.0', 'data', 'data_base64', 'source', 'type'],
  ...[
    'task.completed',
    'task.started',
    'task_id',
    'agent_id',
    'output',
    'result',
    'task',
    'priority',
    'p1',
    '__proto__',
  ],
);
const anything = fc.letrec((tie) => ({
  value: fc.oneof(
    { depthSize: 'small' },
    word,
    fc.jsonValue(),
    fc.array(tie('value'), { maxLength: 3 }),
    tie('object'),
  ),
  object: fc.dictionary(word, tie('value'), { maxKeys: 8 }),
})).value;
const body = fc.oneof(
  anything.map((value) => Buffer.from(JSON.stringify(value))),
  fc.uint8Array({ maxLength: 60 }).map((bytes) => Buffer.from(bytes)),
);
const headerName = fc.constantFrom('cloudEvents_id', 'cloudEvents:source', 'ce-id', 'traceparent');
const properties = fc.record(
  {
    contentType: fc.constantFrom(
      'application/json',
      'application/cloudevents+json',
      'application/cloudevents-batch+json',
    ),
    messageId: fc.oneof(word, fc.string()),
    appId: fc.constantFrom('muster', 'other'),
    type: word,
    headers: fc.dictionary(headerName, fc.oneof(fc.string(), fc.integer(), fc.boolean())),
  },
  { requiredKeys: ['headers'] },
) as fc.Arbitrary<Partial<IncomingMessage>>;

it.each<[string, (from: IncomingMessage) => unknown]>([
  ['a body', parseBody],
  ['a task', (from) => decodeTask(from, limits)],
  ['a report', readReport],
])('parses %s or rejects it with a code, for any input', async (_, read) => {
  await fc.assert(
    fc.property(body, properties, (bytes, given) => void readOrRefused(() => read(message(bytes, given)))),
    RUNS,
  );
});

const name = fc.stringMatching(/^[a-z0-9][a-z0-9_-]{0,20}$/);
const at = fc
  .date({ min: new Date(0), max: new Date('2100-01-01'), noInvalidDate: true })
  .map((date) => date.toISOString());
const parameters = fc
  .jsonValue({ maxDepth: 4 })
  .filter((value) => value !== null && !JSON.stringify(value).includes('"__proto__"'));
const task = fc.record(
  {
    capability: name,
    parameters,
    priority: fc.constantFrom('P0', 'P3'),
    constraints: fc.record({ timeout: fc.integer({ min: 1, max: 1000 }), requires_approval: fc.boolean() }),
    assigned_to: name,
    tenant: name,
    retry: fc.record({ max_attempts: fc.integer({ min: 1, max: 100 }) }),
    not_before: at,
    deadline_at: at,
    unique: fc.record({ key: fc.string({ minLength: 1 }), for: fc.constantFrom('until_started', 60) }),
  },
  { requiredKeys: ['capability', 'parameters'] },
);

it('preserves every task field in every envelope and in the stored form', async () => {
  await fc.assert(
    fc.property(task, name, fc.string({ minLength: 1 }), (given, id, source) => {
      const envelope = { specversion: '1.0', type: 't', id, source };
      const encoded = Buffer.from(JSON.stringify(given)).toString('base64');
      const structured = { contentType: 'application/cloudevents+json' };
      const forms = [
        message(given, { messageId: id }),
        message({ id, ...given }),
        message({ ...envelope, data: given }, structured),
        message({ ...envelope, data_base64: encoded }, structured),
        message(given, { headers: { cloudEvents_id: id, cloudEvents_source: source } }),
      ];
      const plain = JSON.parse(JSON.stringify(given));
      for (const form of forms) {
        const decoded = decodeTask(form, limits);
        expect(decoded).toMatchObject({ id, foreign: true, unknown: [] });
        expect(decoded.task).toMatchObject(plain);
        const stored = JSON.parse(prepareForeign(decoded.id, decoded.task, TRACE, limits, POLICIES).body);
        expect(stored).toMatchObject(plain);
      }
    }),
    { ...RUNS, numRuns: 30 },
  );
});

it('maps each event source and id to a unique task', async () => {
  const events = fc.uniqueArray(
    fc.tuple(fc.constantFrom('', '/a', '/b', 'urn:x'), fc.string({ minLength: 1, maxLength: 3 })),
    {
      selector: (pair) => JSON.stringify(pair),
    },
  );
  await fc.assert(
    fc.property(events, (pairs) => {
      const ids = pairs.map(([source, id]) => {
        const envelope = { specversion: '1.0', type: 't', id, source, data: { capability: 'x' } };
        const decoded = decodeTask(message(envelope, { contentType: 'application/cloudevents+json' }), limits);
        return decoded.otherId ?? decoded.id;
      });
      expect(new Set(ids).size).toBe(pairs.length);
    }),
    RUNS,
  );
});

it('preserves a message through AMQP encoding', async () => {
  const short = fc.string({ maxLength: 60, unit: 'grapheme' });
  const scalar = fc.oneof(
    fc.string({ unit: 'grapheme' }),
    fc.boolean(),
    fc.double({ noNaN: true, noDefaultInfinity: true }),
  );
  const headerNames = fc
    .string({ minLength: 1, maxLength: 30 })
    .filter((text) => !/^(x-|CC$|BCC$|__proto__$)/.test(text));
  const outgoing = fc.record(
    {
      messageId: short,
      correlationId: short,
      replyTo: short,
      type: short,
      appId: short,
      contentType: short,
      timestamp: fc.nat(),
      headers: fc.dictionary(headerNames, scalar, { maxKeys: 5 }),
    },
    { requiredKeys: ['contentType', 'headers'] },
  );
  await fc.assert(
    fc.property(outgoing, (given) => {
      const sent = { exchange: 'e', routingKey: 'k', body: Buffer.from('{}'), ...given } as OutgoingMessage;
      const fields = amqp.publish('e', 'k', toOptions(sent, true, true));
      const frame: Buffer = defs.encodeProperties(defs.BasicProperties, 1, 2, fields);
      // Skips the frame header and the content class and size.
      const decoded = defs.decode(defs.BasicProperties, frame.subarray(7 + 12, -1));
      const raw = {
        fields: { exchange: 'e', routingKey: 'k', redelivered: false },
        properties: decoded,
        content: sent.body,
      };
      const { headers, ...properties } = fromAmqp(raw as unknown as Parameters<typeof fromAmqp>[0], 'q');
      const { headers: saidHeaders, ...said } = sent;
      expect(properties).toMatchObject(said);
      expect({ ...headers }).toEqual({ ...saidHeaders });
    }),
    RUNS,
  );
});

it('reads a task with only the common fields as it reads any other', async () => {
  const nested = (depth: number): unknown => (depth === 0 ? 1 : [nested(depth - 1)]);
  const odd = fc.constantFrom(null, 7, '', 'Not a name', 'a.b.c', 'p1', 'high', ['x'], {});
  const usually = (...values: unknown[]) => fc.oneof({ weight: 5, arbitrary: fc.constantFrom(...values) }, odd);
  const fields = {
    id: usually('Run-1', 'run.key'),
    capability: usually('x'),
    priority: usually('P0', 'P3'),
    parameters: fc.oneof(fc.jsonValue(), fc.constantFrom(62, 63, 64, 65, 66).map(nested)),
  };
  const read = (body: object) => {
    try {
      return decodeTask(message(body, { messageId: undefined }), limits);
    } catch (error) {
      return (error as Error).message;
    }
  };
  // `status` is ignored, but keeps the message from the shortcut.
  const property = fc.property(fc.record(fields, { requiredKeys: [] }), (body) => {
    expect(read(body)).toEqual(read({ ...body, status: 'pending' }));
  });
  await fc.assert(property, { numRuns: 500 });
});
