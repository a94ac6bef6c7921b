// Steps that a retry or replay repeats: their places in races, their keys, and how long their history is kept.
import { capability, type Flow, workflow } from 'muster';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import {
  DAY,
  delay,
  final,
  HOUR,
  offer,
  outcome,
  replay,
  result,
  start,
  useManualWorld,
  world,
} from './manual-workflows.js';

useManualWorld();

const MINUTE = 60_000;
const slowRetry = capability('order', { retry: { base_ms: HOUR, cap_ms: HOUR } });

/** Takes 40 s, and fails the first time. */
function flaky(error: Error) {
  const calls: string[] = [];
  const act = async () => {
    await delay(40_000);
    calls.push(calls.length === 0 ? 'failed' : 'charged');
    if (calls.length === 1) throw error;
    return 'charged';
  };
  return { calls, act };
}

const timers: Record<string, (flow: Flow) => Promise<unknown>> = {
  sleep: (flow) => flow.sleep('limit', MINUTE),
  event: (flow) => flow.event('limit', { expiresMs: MINUTE }),
  inbox: (flow) => flow.inbox('limit').receive({ expiresMs: MINUTE }),
};
const shapes: Record<
  string,
  (flow: Flow, limit: Promise<unknown>, charge: () => Promise<unknown>) => Promise<unknown>
> = {
  'began with it': (_, limit, charge) => Promise.race([charge(), limit]),
  'began earlier': async (flow, limit, charge) => {
    await flow.step('prepare', () => delay(10_000));
    return Promise.race([charge(), limit]);
  },
  'ran out after it failed': async (flow, limit, charge) => {
    const other = flow.step('other', () => delay(2 * MINUTE));
    return Promise.race([charge(), limit]).finally(() => other);
  },
};

describe.each(['retry', 'replay'])('after a %s', (how) => {
  describe.each(Object.entries(timers))('the time of a %s', (_, timer) => {
    it.each(Object.entries(shapes))('that %s is fully available to the step', async (_shape, shape) => {
      const { calls, act } = flaky(how === 'retry' ? new Error('busy') : final('busy'));
      const code = (_: unknown, flow: Flow) =>
        shape(
          flow,
          timer(flow).then(() => 'timed out'),
          () => flow.step('charge', act),
        );
      await offer(workflow(slowRetry, code));
      const id = await start('order');
      if (how === 'replay') {
        await world.advance(DAY / 2);
        await replay(id);
      }
      expect([await result(id), calls]).toEqual(['charged', ['failed', 'charged']]);
    });
  });
});

it.each(['ms', 'date'])('does not move a sleep (%s)', async (how) => {
  const { act } = flaky(new Error('busy'));
  const end = world.clock.now() + DAY;
  const time = how === 'ms' ? DAY : new Date(end);
  await offer(workflow(slowRetry, (_, flow) => Promise.all([flow.sleep('renew', time), flow.step('charge', act)])));
  await result(await start('order'));
  expect((world.clock.now() - end) / MINUTE).toBeCloseTo(0, 1);
});

it.each(['step', 'task'])('lets a time limit end a repeated %s that takes too long', async (kind) => {
  const began: number[] = [];
  const charge = () => (began.push(world.clock.now()) === 1 ? Promise.reject(final('busy')) : delay(10 * MINUTE));
  await offer(
    capability('charge').handle(charge),
    workflow(capability('order', { retry: { max_attempts: 1 } }), (_, flow) =>
      Promise.race([
        kind === 'step' ? flow.step('charge', charge) : flow.task('charge', 'charge'),
        flow.sleep('limit', MINUTE).then(() => 'timed out'),
      ]),
    ),
  );
  const id = await start('order');
  await world.advance(HOUR);
  await replay(id);
  expect(await result(id)).toBe('timed out');
  expect((world.clock.now() - began[1]!) / MINUTE).toBeCloseTo(1, 1);
});

it.each([HOUR, 3.5 * HOUR])(
  'keeps a late bid late, if bids close after %d ms and a task fails after 3 hours',
  async (ms) => {
    let calls = 0;
    await offer(
      capability('render', { retry: { max_attempts: 1 } }).handle(async (_, context) => {
        await context.sleep('work', 3 * HOUR);
        if (++calls === 1) throw new Error('busy');
      }),
      workflow(slowRetry, async (_, flow) => {
        const bid = Promise.race([flow.event('bid'), flow.sleep('close', ms)]);
        return (await Promise.all([bid, flow.task('render', 'render', {})]))[0] ?? 'no bid';
      }),
    );
    const id = await start('order');
    world.clock.after(ms + MINUTE, () => void world.client.workflows.send(id, 'bid', 'late'));
    await world.advance(3 * HOUR + MINUTE);
    await replay(id);
    expect(await result(id)).toBe('no bid');
  },
);

it('lets a new event win against a repeated task, though an older timer is held back', async () => {
  let calls = 0;
  await offer(
    capability('deploy').handle((_, context) =>
      ++calls === 1 ? Promise.reject(final('no')) : context.sleep('work', HOUR),
    ),
    workflow('order', (_, flow) => {
      void flow.sleep('remind', 2 * HOUR);
      return Promise.race([flow.task('deploy', 'deploy'), flow.event('abort')]);
    }),
  );
  const id = await start('order');
  await world.advance(3 * HOUR);
  await replay(id);
  await world.advance(MINUTE);
  await world.client.workflows.send(id, 'abort', 'aborted');
  expect(await result(id)).toBe('aborted');
});

it('does not hold back the steps of the context within a repeated step', async () => {
  const { act } = flaky(final('no'));
  await offer(
    workflow('order', (_, { step, sleep, context }) =>
      Promise.race([
        step('charge', () => act().then(() => context.once('mail', () => 'mailed'))),
        sleep('limit', MINUTE),
      ]),
    ),
  );
  const id = await start('order');
  await world.advance(HOUR);
  await replay(id);
  expect(await result(id)).toBe('mailed');
});

it('counts a timer from the completion that led to it, also if that was held back', async () => {
  let isBroken = true;
  await offer(
    workflow('order', async (_, flow) => {
      const bid = flow.sleep('opens', MINUTE).then(() => flow.event('bid', { expiresMs: MINUTE }));
      const render = flow.step('render', () => (isBroken ? Promise.reject(final('no')) : 1));
      return (await Promise.all([bid, render]))[0] ?? 'no bid';
    }),
  );
  const id = await start('order');
  await world.advance(HOUR);
  isBroken = false;
  await replay(id);
  await world.advance(5000);
  expect(await world.client.task(id)).toMatchObject({ status: 'completed', result: 'no bid' });
});

it.each(['all', 'allSettled'] as const)(
  'repeats all failures of %s, though a timer led to another step',
  async (how) => {
    let isBroken = true;
    await offer(
      capability('part').handle(() => delay(MINUTE).then(() => (isBroken ? Promise.reject(final('no')) : 1))),
      workflow('order', async (_, flow) => {
        void flow.sleep('slow', 10_000).then(() => flow.step('mail', () => 1));
        const parts: unknown[] = await flow[how]('part', [
          ['part', {}],
          ['part', {}],
          ['part', {}],
        ]);
        if (parts.some((part) => (part as { error?: unknown }).error)) throw final('incomplete');
        return parts.length;
      }),
    );
    const id = await start('order');
    await outcome(id);
    isBroken = false;
    await replay(id);
    expect(await result(id)).toBe(3);
  },
);

it('counts the attempts of a step that fails beside a timer', async () => {
  let calls = 0;
  const charge = () => delay(3000).then(() => Promise.reject(new Error(`declined ${++calls} times`)));
  await offer(workflow('order', (_, flow) => Promise.all([flow.sleep('minimum', 2000), flow.step('charge', charge)])));
  expect(await outcome(await start('order'))).toMatchObject({ error: { message: 'declined 3 times' } });
});

it('does not repeat a step that failed after the code had acted on its time limit', async () => {
  const { calls, act } = flaky(new Error('busy'));
  await offer(
    workflow(slowRetry, async (_, flow) => {
      if (await Promise.race([flow.step('charge', act), flow.sleep('limit', 35_000)])) return;
      await flow.step('release', () => delay(MINUTE));
      throw new Error('timed out');
    }),
  );
  expect(await outcome(await start('order'))).toMatchObject({ status: 'dead', error: { message: 'timed out' } });
  expect(calls).toEqual(['failed']);
});

describe('after compensation', () => {
  const undo = () => undefined;
  const replayLater = async (id: string) => {
    await world.advance(DAY / 2);
    await replay(id);
    return result(id);
  };

  it.each(Object.entries(timers))('a %s that began before an undone step starts again', async (_, timer) => {
    const { act } = flaky(final('no'));
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('quote', () => 1);
        const limit = timer(flow).then(() => 'timed out');
        await flow.step('prepare', () => delay(10_000));
        const room = await Promise.race([flow.step('book', () => delay(40_000).then(() => 'room'), { undo }), limit]);
        await flow.step('charge', act);
        return room;
      }),
    );
    expect(await replayLater(await start('order'))).toBe('room');
  });

  it('every race keeps its original winner', async () => {
    const { act } = flaky(final('no'));
    await offer(
      workflow('order', async (_, flow) => {
        const limit = flow.sleep('limit', MINUTE).then(() => 'late');
        const book = flow.step('book', () => delay(2000).then(() => 'room'), { undo });
        const room = await Promise.race([book, flow.event('abort')]);
        const paid = await Promise.race([flow.event('paid'), limit]);
        await flow.sleep('grace', HOUR);
        await flow.step('charge', act);
        await flow.sleep('replay', HOUR);
        return [room, paid];
      }),
    );
    const id = await start('order');
    await world.client.workflows.send(id, 'abort', 'aborted');
    await world.advance(2 * MINUTE);
    await world.client.workflows.send(id, 'paid', 'paid');
    expect(await replayLater(id)).toEqual(['room', 'late']);
  });

  it.each(['once', 'subtask'])('a step repeats its context.%s', async (how) => {
    const log: string[] = [];
    const { act } = flaky(final('no'));
    await offer(
      capability('pay').handle(() => log.push('pay')),
      workflow('order', async (_, { context, step }) => {
        const pay = () =>
          how === 'once' ? context.once('pay', () => log.push('pay')) : context.subtask('pay', 'pay', {});
        await step('pay', pay, { undo: () => log.push('refund') });
        await step('ship', act);
      }),
    );
    await replayLater(await start('order'));
    expect(log).toEqual(['pay', 'refund', 'pay']);
  });

  it.each([
    ['book', ['book', 'quote', 'book', 'quote', 'quote']],
    ['quote', ['book', 'quote', 'book', 'quote']],
  ])('and a replay, a restore to %s repeats the steps that follow it in the code', async (point, expected) => {
    const log: string[] = [];
    const { act } = flaky(final('no'));
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('book', () => log.push('book'), { undo });
        await flow.step('quote', () => log.push('quote'));
        await flow.update('count', ({ n = 0 }) => ({ n: Number(n) + 1 }));
        await flow.step('charge', act);
        await flow.event('go');
      }),
    );
    const id = await start('order');
    await world.advance(HOUR);
    await replay(id);
    await world.advance(HOUR);
    await world.until(world.client.workflows.restoreCheckpoint(id, point));
    await world.advance(HOUR);
    expect([log, (await world.client.workflows.getState(id))!.state]).toEqual([expected, { n: 1 }]);
  });

  it('a new timer does not count from a step that kept its old result', async () => {
    let isBroken = true;
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('book', () => 'room', { undo });
        await flow.context.once('notify', () => 1);
        if (isBroken) throw final('no');
        return flow.event('paid', { expiresMs: HOUR });
      }),
    );
    const id = await start('order');
    await world.advance(DAY / 2);
    isBroken = false;
    await replay(id);
    await world.advance(MINUTE);
    await world.client.workflows.send(id, 'paid', 'in time');
    expect(await result(id)).toBe('in time');
  });
});

describe('after its retention, a dead workflow', () => {
  const log: string[] = [];
  async function die(beside?: (flow: Flow) => Promise<unknown>): Promise<string> {
    const { act } = flaky(final('no'));
    log.length = 0;
    await offer(
      capability('pack').handle(() => delay(HOUR).then(() => log.push('pack'))),
      workflow('order', async (_, flow) => {
        await flow.step('charge', () => log.push('charge'));
        await Promise.all([flow.step('ship', act), beside?.(flow)]);
      }),
    );
    const id = await start('order', {}, { idempotencyKey: 'order-1' });
    await world.advance(3 * DAY);
    expect(await world.client.task(id)).toBeUndefined();
    expect(await world.client.workflows.getState(id)).toMatchObject({ status: 'failed' });
    return id;
  }

  it('continues where it failed', async () => {
    const id = await die();
    expect(await replay(id)).toMatchObject({ refused: [] });
    await result(id);
    expect(log).toEqual(['charge']);
  });

  it('is not continued by a new task with its id', async () => {
    const id = await die();
    expect(await start('order', {}, { idempotencyKey: 'order-1' })).toBe(id);
    await result(id);
    expect(log).toEqual(['charge', 'charge']);
  });

  it('is refused if the result of one of its tasks has expired', async () => {
    const id = await die((flow) => flow.task('pack', 'pack'));
    expect((await replay(id)).refused).toMatchObject([{ code: 'FORGOTTEN', why: expect.stringContaining("'pack'") }]);
  });

  it('cannot be restored before it is replayed', async () => {
    const restored = world.client.workflows.restoreCheckpoint(await die(), 'charge');
    await expect(world.until(restored)).rejects.toMatchObject({ code: 'NOT_SUPPORTED' });
  });

  it('is replayed only after its dead task, which runs once', async () => {
    let calls = 0;
    await offer(
      capability('pay').handle(() => (++calls === 1 ? Promise.reject(final('no')) : calls)),
      workflow('order', (_, flow) => flow.task('pay', 'pay')),
    );
    const id = await start('order');
    const [task] = await world.client.tasks({ capability: 'pay' });
    await world.advance(3 * DAY);
    expect((await replay(id)).refused).toMatchObject([{ why: expect.stringContaining(task!.id) }]);
    for (const each of [task!.id, id]) await replay(each);
    expect(await result(id)).toBe(2);
  });

  it('is deleted with its dead letter', async () => {
    const id = await die();
    const letters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(letters.discard({ task: id }, 'given up'));
    await world.advance(DAY + HOUR);
    expect(await world.client.workflows.getState(id)).toBeUndefined();
  });
});

describe('a workflow that fails while a step awaits a step of the context', () => {
  it.each(['running', 'later'])('waits for a context.once (%s), and repeats only what failed', async (when) => {
    const log: string[] = [];
    const { act } = flaky(new Error('busy'));
    const code = (_: unknown, flow: Flow) => {
      const book = async () => {
        if (when === 'later') await delay(MINUTE);
        await flow.context.once('seat', () => delay(MINUTE).then(() => log.push('seat')));
        return log.push('booked');
      };
      return Promise.all([flow.step('book', book), flow.step('charge', act)]);
    };
    await offer(workflow('order', code));
    const id = await start('order');
    await world.advance(5 * MINUTE);
    expect([(await world.client.task(id))?.status, log]).toEqual(['completed', ['seat', 'booked']]);
  });

  it.each(['running', 'later'])('does not wait for a context.subtask (%s), which runs once', async (when) => {
    const log: string[] = [];
    const { act } = flaky(new Error('busy'));
    const code = (_: unknown, flow: Flow) => {
      const book = async () => {
        if (when === 'later') await delay(MINUTE);
        return flow.context.subtask('seat', 'seat', {});
      };
      return Promise.all([flow.step('book', book), flow.step('charge', act)]);
    };
    const seat = capability('seat').handle(() => delay(MINUTE).then(() => log.push('seat')));
    await offer(workflow('order', code), seat);
    const id = await start('order');
    await world.advance(5 * MINUTE);
    expect([(await world.client.task(id))?.status, log]).toEqual(['completed', ['seat']]);
  });
});

describe('a context.once that fails within a step', () => {
  it('runs again with that step, though other steps began before the code awaited it', async () => {
    const { calls, act } = flaky(new Error('busy'));
    const code = async (_: unknown, flow: Flow) => {
      const paid = flow.step('pay', () => flow.context.once('charge', act));
      await flow.step('pack', () => delay(MINUTE));
      await flow.step('label', () => 'label');
      return paid;
    };
    await offer(workflow('order', code));
    expect([await result(await start('order')), calls]).toEqual(['charged', ['failed', 'charged']]);
  });

  it('runs again when the step is retried after a suspension', async () => {
    const { calls, act } = flaky(new Error('busy'));
    const retry = { max_attempts: 3, base_ms: HOUR, cap_ms: HOUR };
    await offer(workflow('order', (_, flow) => flow.step('pay', () => flow.context.once('charge', act), { retry })));
    expect([await result(await start('order')), calls]).toEqual(['charged', ['failed', 'charged']]);
  });

  it('is final once the code of the step has fallen back on another', async () => {
    const { calls, act } = flaky(new Error('busy'));
    const later = flaky(new Error('busy'));
    const code = (_: unknown, { step, context }: Flow) =>
      step('pay', async () => {
        const paid = await context.once('card', act).catch(() => context.once('invoice', () => 'invoiced'));
        await later.act();
        return paid;
      });
    await offer(workflow('order', code));
    expect([await result(await start('order')), calls]).toEqual(['invoiced', ['failed']]);
  });
});
