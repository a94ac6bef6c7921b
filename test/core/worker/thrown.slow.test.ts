// A handler may throw any value. The value becomes a descriptive error record, and only the attempt ends.
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { runInNewContext } from 'node:vm';
import * as fc from 'fast-check';
import { z } from 'zod';
import type { RunningAgent } from '../../../src/app/agent/agent.js';
import { agent } from '../../../src/app/agent/define.js';
import type { Client } from '../../../src/app/client/client.js';
import { connect } from '../../../src/app/client/connect.js';
import { errorRecord } from '../../../src/base/errors/record.js';
import { TaskDead } from '../../../src/core/queue/task/errors.js';
import { capability } from '../../../src/core/worker/capability.js';

const boom = (): never => {
  throw new Error('a getter that throws');
};
const withMessage = (message: unknown, more: object = {}) => Object.assign(new Error('x'), { message, ...more });
const circular = Object.assign(new Error('in a circle'), { cause: undefined as unknown });
circular.cause = new Error('half way', { cause: circular });
const chain = Array.from({ length: 1000 }).reduce<Error>(
  (cause, _, i) => new Error(`level ${i}`, { cause }),
  new Error(),
);

class Unreadable extends Error {
  override get message(): string {
    return boom();
  }
  get code(): string {
    return boom();
  }
  override get cause(): unknown {
    return boom();
  }
}
const revoked = Proxy.revocable({}, {});
revoked.revoke();
const trap = new Proxy(new Error('hidden'), { get: boom, getPrototypeOf: boom, has: boom, ownKeys: boom });

/** Thrown values, each with the code and message of its record. */
const THROWN: readonly (readonly [string, unknown, string, string | RegExp])[] = [
  ['an error', new TypeError('no'), 'TypeError', 'no'],
  ['one with a code', withMessage('gone', { code: 'ENOENT' }), 'ENOENT', 'gone'],
  ['one with a number for a code', withMessage('duplicate', { name: 'MongoError', code: 11000 }), '11000', 'duplicate'],
  ['one whose message is an object', withMessage({ field: 'email' }), 'Error', "{ field: 'email' }"],
  ['one whose message is missing', withMessage(undefined), 'Error', 'no message'],
  ['one whose name and stack are objects', withMessage('odd', { name: {}, stack: [1] }), 'Error', 'odd'],
  ['one that cannot be read', new Unreadable(), 'Error', /./],
  ['a proxy that refuses all', trap, 'THROWN', /./],
  ['a revoked proxy', revoked.proxy, 'THROWN', /./],
  ['a plain object', { code: 'CARD_DECLINED', message: 'the bank says no' }, 'CARD_DECLINED', 'the bank says no'],
  ['a frozen object', Object.freeze({ status: 404, text: 'no' }), 'THROWN', "{ status: 404, text: 'no' }"],
  ['an object without prototype', Object.assign(Object.create(null), { code: 'BARE' }), 'BARE', /BARE/],
  ['a text', 'just a text', 'THROWN', 'just a text'],
  ['a number', 42, 'THROWN', '42 was thrown'],
  ['a symbol', Symbol('s'), 'THROWN', 'Symbol(s) was thrown'],
  ['undefined', undefined, 'THROWN', 'undefined was thrown'],
  ['null', null, 'THROWN', 'null was thrown'],
  ['a function', function later() {}, 'THROWN', '[Function: later] was thrown'],
  ['a DOMException', new DOMException('stopped', 'AbortError'), 'AbortError', 'stopped'],
  ['one of another realm', runInNewContext("new RangeError('far away')"), 'RangeError', 'far away'],
  [
    'a cause',
    new TypeError('fetch failed', { cause: withMessage('refused', { code: 'ECONNREFUSED' }) }),
    'TypeError',
    'fetch failed: refused',
  ],
  [
    'a cause that is told already',
    new Error('lost: refused', { cause: new Error('refused') }),
    'Error',
    'lost: refused',
  ],
  ['a cause that is a text', new Error('lost.', { cause: 'the cat' }), 'Error', 'lost. the cat'],
  ['causes in a circle', circular, 'Error', 'in a circle: half way'],
  [
    'several',
    new AggregateError([new Error('one'), 'two', new Error('one')], 'all failed'),
    'AggregateError',
    'all failed: one; two',
  ],
  [
    'several without a message',
    new AggregateError([new Error('::1'), new Error('127.0.0.1')]),
    'AggregateError',
    '::1; 127.0.0.1',
  ],
  [
    'a zod error',
    z.object({ to: z.object({ name: z.string() }) }).safeParse({ to: {} }).error,
    'ZodError',
    /^to\.name: .*string/,
  ],
  ['half a character', 'half \ud83d', 'THROWN', 'half \ufffd'],
];

describe('errorRecord', () => {
  it.each(THROWN)('converts %s', (_, thrown, code, message) => {
    const record = errorRecord(thrown);
    expect(record.code).toBe(code);
    if (typeof message === 'string') expect(record.message).toBe(message);
    else expect(record.message).toMatch(message);
  });

  it('keeps causes and nested errors with their codes, also when given its own records', () => {
    const refused = withMessage('refused', { code: 'ECONNREFUSED', errors: [new Error('::1')] });
    const record = errorRecord(new Error('lost', { cause: refused }));
    expect(record).toMatchObject({
      code: 'Error',
      cause: { code: 'ECONNREFUSED', stack: expect.stringContaining('thrown.slow.test'), errors: [{ message: '::1' }] },
    });
    expect(errorRecord(JSON.parse(JSON.stringify(record)))).toEqual(record);
  });

  it('bounds the size of a record', () => {
    const wide = new AggregateError(Array(100_000).fill(chain), 'x'.repeat(50_000_000));
    for (const large of [chain, wide, withMessage({ list: Array(100_000).fill('x') })])
      expect(JSON.stringify(errorRecord(large)).length).toBeLessThan(30_000);
  });

  it('returns JSON for any value, and never throws', async () => {
    const anything = fc.anything({
      withBigInt: true,
      withDate: true,
      withMap: true,
      withSet: true,
      withNullPrototype: true,
    });
    const fields = fc.record(
      {
        code: anything,
        name: anything,
        message: anything,
        stack: anything,
        cause: anything,
        errors: anything,
        issues: anything,
      },
      { requiredKeys: [] },
    );
    await fc.assert(
      fc.property(
        fc.oneof(
          anything,
          fields,
          fields.map((own) => Object.assign(new Error('e'), own)),
        ),
        (thrown) => {
          const { code, message, stack } = errorRecord(thrown);
          expect([typeof code, typeof message, typeof (stack ?? '')]).toEqual(['string', 'string', 'string']);
          expect(errorRecord(thrown)).toEqual(JSON.parse(JSON.stringify(errorRecord(thrown))));
        },
      ),
      { numRuns: 200 },
    );
  });
});

describe('a handler that throws', () => {
  const settings = { MUSTER_PREFIX: 'thrown', MUSTER_LOG_LEVEL: 'silent', MUSTER_TRACES: 'none' };
  const throwNth = (input: unknown) => {
    throw THROWN[(input as { n: number }).n]![1];
  };
  let client: Client;
  let thrower: RunningAgent;
  beforeAll(async () => {
    client = await connect({ memory: true, settings });
    const once = { breaker: false, retry: { max_attempts: 1 } } as const;
    const offers = [
      capability('throw', once).handle(throwNth),
      capability('throw-once', once).handle((input, context) => context.once('effect', () => throwNth(input))),
      capability('throw-guarded', once).handle((input, context) =>
        context.breaker('outside', () => throwNth(input), { volume: 1000 }),
      ),
    ];
    thrower = await agent('thrower', offers, { requests: 100 }).start(client);
  });
  afterAll(async () => {
    await thrower.stop();
    await client.close();
  });

  it.each(['throw', 'throw-once', 'throw-guarded'])('fails its task with the error record: %s', async (name) => {
    const tasks = await Promise.all(THROWN.map((_, n) => client.submit(name, { n })));
    const outcomes = await Promise.all(tasks.map((task) => client.outcome(task)));
    expect(outcomes.map(({ error }) => error?.code)).toEqual(THROWN.map(([, , code]) => code));
  });

  it('responds to requests with the error, without stack traces', async () => {
    const replies = await Promise.all(THROWN.map((_, n) => client.ask('thrower', 'throw', { n })));
    expect(replies.map(({ error }) => error?.code)).toEqual(THROWN.map(([, , code]) => code));
    expect(JSON.stringify(replies)).not.toContain('thrown.slow.test');
  });

  it('survives a workspace that cannot be removed, which is reported to the operator', async () => {
    const root = join(mkdtempSync(join(tmpdir(), 'thrown-')), 'workspaces');
    const host = await connect({ memory: true, settings: { ...settings, WORKSPACE_DIR: root } });
    const lock = capability('lock').handle((_, context) => {
      // A symlink to itself: even root can neither read nor remove paths below it.
      rmSync(dirname(context.workspace), { recursive: true });
      symlinkSync(root, root);
    });
    const locker = await agent('locker', lock).start(host);
    const failed: string[] = [];
    locker.instance.emitter.on((record) => {
      if (record.event === 'loop.failed') failed.push(`${record.loop}: ${record.error}`);
    });
    expect((await client.outcome(await client.submit('lock'))).status).toBe('completed');
    await locker.stop();
    await host.close();
    rmSync(dirname(root), { recursive: true });
    expect(failed).toEqual([expect.stringMatching(/^remove the workspace .*ELOOP/)]);
  });

  it('does not affect a subscription', async () => {
    const heard: unknown[] = [];
    let done = (): void => undefined;
    const all = new Promise<void>((resolve) => {
      done = resolve;
    });
    await client.subscribe('thrown.*', ({ data }) => {
      if (heard.push(data) === THROWN.length) done();
      throwNth(data);
    });
    for (const n of THROWN.keys()) await client.publish('thrown.it', { n });
    await all;
    expect(heard).toEqual([...THROWN.keys()].map((n) => ({ n })));
  });

  it.each([
    ['its code', { code: 'CARD_DECLINED', message: 'no' }],
    ['its class, though it has a code', withMessage('no', { name: 'CARD_DECLINED', code: 7 })],
    ['the code of a cause', new Error('payment failed', { cause: { code: 'CARD_DECLINED' } })],
    [
      'what a task died of that it waited for',
      TaskDead('t', 'r', 'm', 't', { cause: { code: 'CARD_DECLINED', message: 'no' } }),
    ],
  ])('is not retried if the retry policy lists %s', async (_, thrown) => {
    let runs = 0;
    const never = { max_attempts: 3, base_ms: 1, never_retry: ['CARD_DECLINED'] };
    const charge = capability('charge', { retry: never }).handle(() => {
      runs += 1;
      throw thrown;
    });
    const till = await agent('till', charge).start(client);
    expect(await client.outcome(await client.submit('charge'))).toMatchObject({
      status: 'dead',
      reason: 'not_retryable',
    });
    expect(runs).toBe(1);
    await till.stop();
  });
});
