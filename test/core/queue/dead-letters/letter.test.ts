// Any dead letter survives a round trip through a queue, a file and an edit. A failure prints its seed.
import * as fc from 'fast-check';
import type { IncomingMessage, OutgoingMessage } from '../../../../src/base/bus/port.js';
import { linesOf } from '../../../../src/base/files/lines.js';
import { deadLetter, exportedLetter } from '../../../../src/core/queue/dead-letters/contract.js';
import { fingerprintOf, letterMessage, readLetter } from '../../../../src/core/queue/dead-letters/letter.js';
import { applyAssignment, applyPatch } from '../../../../src/modules/dead-letters/edit.js';
import { anyText } from '../../../support/any-text.js';

const RUNS = { numRuns: 100 };
const QUEUE = 'muster.dlq.build';

/** Text that spreadsheets, terminals and line readers misinterpret. */
const text = fc.oneof(
  anyText(40),
  fc.constantFrom('=1+1', '+A1', '-2', '@SUM(A1)', '\u0000\u001b[31m', 'a\r\nb\u2028c', '"', '\ufeff', '007', '1e999'),
);
const headers = fc.dictionary(
  fc.oneof(
    fc.constantFrom(
      ...['x-muster-letter', 'x-muster-death', 'x-muster-died-at', 'x-muster-reason', 'x-muster-history'],
      ...['x-muster-key', 'x-first-death-time', 'x-first-death-reason', 'x-first-death-queue', 'x-muster-attempts'],
    ),
    fc.string({ maxLength: 20 }),
  ),
  fc.oneof(text, fc.double(), fc.integer(), fc.boolean()),
);
const incoming = fc
  .record({ headers, body: fc.uint8Array({ maxLength: 400 }), routingKey: text, messageId: fc.option(text) })
  .map(
    ({ headers: given, body, routingKey, messageId }): IncomingMessage => ({
      exchange: '',
      queue: QUEUE,
      redelivered: false,
      headers: given,
      body: Buffer.from(body),
      routingKey,
      ...(messageId === null ? {} : { messageId }),
    }),
  );
const arrived = (message: OutgoingMessage): IncomingMessage => ({
  ...message,
  headers: message.headers ?? {},
  queue: QUEUE,
  redelivered: false,
});

it('reads any message in a dead-letter queue as an exportable dead letter', async () => {
  await fc.assert(
    fc.property(incoming, (message) => {
      const letter = readLetter(message, QUEUE);
      expect(deadLetter.safeParse(letter).error).toBeUndefined();
      const line = { letter, encoding: 'base64', body: message.body.toString('base64') };
      expect(exportedLetter.parse(JSON.parse(JSON.stringify(line)))).toEqual(line);
    }),
    RUNS,
  );
});

it("believes no header of a message with an event's routing key", async () => {
  await fc.assert(
    fc.property(incoming, (message) => {
      const headers = { ...message.headers, 'x-muster-key': 'task.build.p2', 'x-muster-given-up': true };
      const letter = readLetter({ ...message, headers, routingKey: 'event.x.task.build.b' }, QUEUE);
      expect(letter).toMatchObject({ capability: 'unknown', reason: 'malformed', source: 'event' });
      expect(letter.task).toBeUndefined();
    }),
    RUNS,
  );
});

it('produces the same dead letter from a re-imported message', async () => {
  const letters = fc.record({ task: fc.boolean(), code: text, message: text, agent: text, body: text });
  await fc.assert(
    fc.property(letters, ({ task, code, message, agent, body }) => {
      const error = { code: code || 'E', message };
      const made = readLetter(
        arrived({
          exchange: '',
          routingKey: 'task.build.p1',
          body: Buffer.from(body),
          messageId: task ? 'abc' : 'any',
          headers: {
            ...(task ? { 'x-muster-letter': 'abc:2', 'x-muster-death': 2 } : { 'x-muster-letter': 'aside-1' }),
            'x-muster-died-at': '2026-01-02T03:04:05.678Z',
            'x-muster-reason': 'malformed',
            'x-muster-error-code': error.code,
            'x-muster-error-message': message,
            'x-muster-agent': agent,
          },
        }),
        QUEUE,
      );
      expect(made).toMatchObject({ error, fingerprint: fingerprintOf(made.reason, error) });
      const again = readLetter(arrived(letterMessage('muster', made, { body: Buffer.from(body), headers: {} })), QUEUE);
      expect(again).toEqual({ ...made, content_type: 'application/json' });
    }),
    RUNS,
  );
});

async function* chunks(parts: readonly Buffer[]): AsyncGenerator<Buffer> {
  yield* parts;
}

it('explains a rejected message with the position of the JSON error, or its excessive size', () => {
  const reasonFor = (bytes: number): string =>
    readLetter(
      {
        exchange: '',
        queue: QUEUE,
        redelivered: false,
        routingKey: 'task.build.p2',
        messageId: 'big',
        headers: { 'x-first-death-reason': 'rejected', 'x-first-death-queue': 'muster.task.build.p2' },
        body: Buffer.alloc(bytes, ' '),
      },
      QUEUE,
    ).error.message;
  expect(reasonFor(10)).toContain('line 1, column 11: expected a value');
  expect(reasonFor(5_000_000)).toContain('It has 5000000 bytes: check MUSTER_MAX_PAYLOAD.');
});

it('splits a file into the same lines regardless of chunking', async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.json(), { maxLength: 8 }),
      fc.array(fc.nat(30), { maxLength: 20 }),
      fc.constantFrom('', '\ufeff'),
      async (rows, cuts, mark) => {
        const whole = Buffer.from(rows.length === 0 ? '' : `${mark}${rows.join('\n')}\n`);
        const parts: Buffer[] = [];
        let at = 0;
        for (const cut of [...cuts, whole.length]) {
          parts.push(whole.subarray(at, at + cut));
          at += cut;
        }
        const lines: (string | Error)[] = [];
        for await (const line of linesOf(chunks(parts), 1_000_000)) lines.push(line);
        expect(lines).toEqual(rows);
      },
    ),
    RUNS,
  );
});

it('reports a line that is not UTF-8, and continues', async () => {
  const lines: (string | Error)[] = [];
  for await (const line of linesOf(chunks([Buffer.from('"a"\n"\u00fc"\n"b"', 'latin1')]), 100)) lines.push(line);
  const message = expect.stringContaining('Line 2 is not valid: it is not UTF-8 (byte 0xFC at column 2)');
  expect(lines).toEqual(['"a"', expect.objectContaining({ code: 'INVALID_INPUT', message }), '"b"']);
});

it('rejects an invalid patch or assignment by name, and never mutates its input', async () => {
  const path = fc.oneof(fc.constantFrom('/a', '/a/b', '/-', '/__proto__/x', '/a/constructor', '', 'a', '/a~1b'), text);
  const operation = fc.record(
    {
      op: fc.constantFrom('add', 'remove', 'replace', 'move', 'copy', 'test', 'nonsense'),
      path,
      from: path,
      value: fc.jsonValue(),
    },
    { requiredKeys: [] },
  );
  const patch = fc.oneof(fc.array(operation, { maxLength: 4 }), fc.jsonValue());
  await fc.assert(
    fc.property(fc.jsonValue(), patch, fc.tuple(path, text), (payload, given, [place, value]) => {
      const before = JSON.stringify(payload);
      for (const change of [() => applyPatch(payload, given), () => applyAssignment(payload, `${place}=${value}`)]) {
        try {
          change();
        } catch (error) {
          expect(error).toMatchObject({ code: 'INVALID_INPUT' });
        }
      }
      expect(JSON.stringify(payload)).toBe(before);
      expect(({} as { x?: unknown }).x).toBeUndefined();
    }),
    RUNS,
  );
});

it.each(['=1+1', '+A1', '-x', '@SUM(A1)', '007', '12345678901234567890', 'a=b', '\u001b[31m'])(
  'keeps %j as a string when assigned to a field',
  (value) => {
    expect(applyAssignment({}, `field=${value}`)).toEqual({ field: value });
  },
);
