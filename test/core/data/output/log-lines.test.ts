// A stored log line is valid JSON within its size limit, whatever was logged.
import * as fc from 'fast-check';
import { redact } from '../../../../src/base/telemetry/redact.js';
import { encodeLine, MAX_LINE_BYTES } from '../../../../src/core/data/output/logs/rules.js';

const about = { at: 1, level: 'info', agent: 'a'.repeat(128) } as const;
const encoded = (message: string, fields: object) =>
  encodeLine({ ...about, message, fields: redact(fields) as object });

it('keeps a line that fits unchanged', async () => {
  await fc.assert(
    fc.property(fc.string(), fc.jsonValue({ maxDepth: 2 }), (message, value) => {
      const line = { ...about, message, fields: { value } };
      expect(JSON.parse(encodeLine(line))).toEqual(JSON.parse(JSON.stringify(line)));
    }),
  );
});

it('fits any line, and keeps both ends of its message', async () => {
  const long = fc.tuple(fc.constantFrom('a', '\u0000', '😀', '"'), fc.nat(20_000)).map(([unit, n]) => unit.repeat(n));
  const fields = fc.dictionary(fc.oneof(fc.string(), long), fc.oneof(long, fc.anything({ withBigInt: true })));
  await fc.assert(
    fc.property(long, fields, (middle, fields) => {
      const message = `first ${middle} last`;
      const json = encodeLine({ ...about, message, fields });
      const line = JSON.parse(json);
      expect(Buffer.byteLength(json)).toBeLessThanOrEqual(MAX_LINE_BYTES);
      expect(line.message).toMatch(/^first \P{Surrogate}* last$/u);
      expect(line.message === message || line.truncated).toBe(true);
    }),
    { numRuns: 60 },
  );
});

it('keeps the small fields beside a large one', () => {
  expect(JSON.parse(encoded('got', { body: 'x'.repeat(100_000), status: 502 }))).toMatchObject({
    fields: { status: 502 },
    truncated: true,
  });
});

it('stores cycles, and does not expand shared objects exponentially', () => {
  const cycle: Record<string, unknown> = { count: 1n };
  cycle.self = cycle;
  expect(JSON.parse(encoded('a', cycle)).fields).toEqual({ count: '1', self: '[Circular]' });
  const shared = Array.from({ length: 40 }).reduce<object>((inner) => Array(10).fill(inner), {});
  expect(JSON.parse(encoded('a', { shared })).truncated).toBe(true);
});
