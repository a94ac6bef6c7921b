// The handler logger accepts its arguments in either order, and never throws.
import * as fc from 'fast-check';
import { createHandlerLog, type Log } from '../../../src/base/telemetry/handler-log.js';

/** The lines that `use` writes. They also go to stderr. */
function linesOf(use: (log: Log) => void, level = 'info'): Record<string, unknown>[] {
  const lines: Record<string, unknown>[] = [];
  const sink = { write: (line: string) => void lines.push(JSON.parse(line)), close: async () => {} };
  use(createHandlerLog(level, {}, sink).about({ task_id: 't1' }));
  return lines;
}

const error = new Error('declined');
const err = expect.objectContaining({ message: 'declined' });

it.each<[unknown[], object]>([
  [['charging', { order: 1 }], { msg: 'charging', order: 1 }],
  [[{ order: 1 }, 'charging'], { msg: 'charging', order: 1 }],
  [[{ order: 1 }, 'card %s', 'visa'], { msg: 'card visa', order: 1 }],
  [['%d cards', 2], { msg: '2 cards' }],
  [['cards', 2], { msg: 'cards', value: 2 }],
  [[error], { msg: 'declined', err }],
  [[error, 'charging'], { msg: 'charging', err }],
  [['charging', error], { msg: 'charging', err }],
  [[{}, 'as %j', { secret: { pin: 1, word: 'x' } }], { msg: 'as {"secret":[redacted]}' }],
])('writes the arguments %j', (args, line) => {
  expect(linesOf((log) => Reflect.apply(log.info, undefined, args))).toMatchObject([{ task_id: 't1', ...line }]);
});

it('writes debug lines only at that level', () => {
  expect(linesOf((log) => log.debug('detail'))).toEqual([]);
  expect(linesOf((log) => log.debug('detail'), 'debug')).toMatchObject([{ level: 'debug', msg: 'detail' }]);
});

it('writes exactly one line for any arguments', async () => {
  const revoked = Proxy.revocable({}, {});
  revoked.revoke();
  const throwing = Object.defineProperty({}, 'field', {
    enumerable: true,
    get: () => {
      throw error;
    },
  });
  const deep = Array.from({ length: 50_000 }).reduce((inner) => ({ inner }), {});
  const awkward = [revoked.proxy, throwing, deep, Symbol('s'), 1n, () => 1, Object.create(null), undefined, error];
  const argument = fc.oneof(
    fc.nat(awkward.length - 1).map((at) => () => awkward[at]),
    fc.anything({ maxDepth: 1 }).map((value) => () => value),
  );
  await fc.assert(
    fc.property(fc.array(argument, { maxLength: 3 }), (makers) => {
      const args = makers.map((make) => make());
      expect(linesOf((log) => Reflect.apply(log.error, undefined, args))).toMatchObject([{ level: 'error' }]);
    }),
    { numRuns: 40 },
  );
});
