// A step that a retry or replay repeats meets the timers as they were when it first began.
import { capability, type Flow, workflow } from 'muster';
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
    it.each(Object.entries(shapes))('that %s is whole for the step', async (_shape, shape) => {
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
        await world.advance(DAY);
        await replay(id);
      }
      expect([await result(id), calls]).toEqual(['charged', ['failed', 'charged']]);
    });
  });
});

it('gives a long timer back only the time from the failed attempt of the step to the next', async () => {
  const { act } = flaky(new Error('busy'));
  const attempts: number[] = [];
  const charge = () => {
    attempts.push(world.clock.now());
    return act();
  };
  await offer(
    workflow(slowRetry, (_, flow) =>
      Promise.all([flow.sleep('renew', 2 * DAY), flow.sleep('wait', DAY).then(() => flow.step('charge', charge))]),
    ),
  );
  const began = world.clock.now();
  await result(await start('order'));
  expect((world.clock.now() - began - 2 * DAY) / MINUTE).toBeCloseTo((attempts[1]! - attempts[0]!) / MINUTE, 1);
});

it('does not move a sleep until a date', async () => {
  const { act } = flaky(new Error('busy'));
  const date = new Date(world.clock.now() + DAY);
  await offer(workflow(slowRetry, (_, flow) => Promise.all([flow.sleep('renew', date), flow.step('charge', act)])));
  await result(await start('order'));
  expect((world.clock.now() - date.getTime()) / HOUR).toBeCloseTo(0, 1);
});

it('keeps the order of events that arrive while a timer is stopped', async () => {
  const { act } = flaky(new Error('busy'));
  await offer(
    workflow(slowRetry, async (_, flow) => {
      const first = Promise.race([flow.event('cancel'), flow.event('paid', { expiresMs: DAY })]);
      return (await Promise.all([first, flow.step('charge', act)]))[0];
    }),
  );
  const id = await start('order');
  await world.advance(2 * MINUTE);
  await world.client.workflows.send(id, 'paid', 'paid');
  await world.advance(MINUTE);
  await world.client.workflows.send(id, 'cancel', 'cancel');
  expect(await result(id)).toBe('paid');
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
  const replayNextDay = async (id: string) => {
    await world.advance(DAY);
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
    expect(await replayNextDay(await start('order'))).toBe('room');
  });

  it('a new timer does not count from a step that kept its old result', async () => {
    let isBroken = true;
    await offer(
      workflow('order', async (_, flow) => {
        await flow.step('book', () => 'room', { undo });
        await flow.step('notify', () => 1);
        if (isBroken) throw final('no');
        return flow.event('paid', { expiresMs: HOUR });
      }),
    );
    const id = await start('order');
    await world.advance(DAY);
    isBroken = false;
    await replay(id);
    await world.advance(MINUTE);
    await world.client.workflows.send(id, 'paid', 'in time');
    expect(await result(id)).toBe('in time');
  });
});

it.each(['subtask', 'subtasks', 'once'])('gives each undo its own keys for %s', async (how) => {
  const refunded: unknown[] = [];
  let isBroken = true;
  await offer(
    capability('refund').handle((input) => refunded.push((input as { n: number }).n)),
    workflow('order', async (_, flow) => {
      for (const n of [1, 2, 3])
        await flow.step(`charge ${n}`, () => n, {
          undo: async (_charge, context) => {
            if (how === 'subtask') await context.subtask('refund', 'refund', { n });
            if (how === 'subtasks') await context.subtasks('refund', 'refund', [{ n }]);
            if (how === 'once') await context.once('refund', () => refunded.push(n));
            if (isBroken && n > 1) throw final('the ledger is down');
          },
        });
      throw final('no');
    }),
  );
  const undoTask = `${await start('order')}.undo-1`;
  expect(await outcome(undoTask)).toMatchObject({ error: { code: 'UNDO_INCOMPLETE' } });
  isBroken = false;
  await replay(undoTask);
  await result(undoTask);
  expect(refunded).toEqual([3, 2, 1]);
});
