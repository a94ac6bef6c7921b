// Invariant: a waiting task has one message, however long it waits, and gets another once that message is lost.

import { sleep } from '../../../src/base/time/clock.js';
import { POLICIES } from '../../../src/core/policies/index.js';
import { LONG_QUEUE } from '../../../src/core/queue/deliver/rules/outbox.js';
import { NO_LIMITS, prepareTask } from '../../../src/core/queue/submit/prepare.js';
import { readyTasks } from '../../../src/core/queue/task/answers.js';
import { agent, capability } from '../../../src/index.js';
import { ManualWorld } from '../../../src/interfaces/testing/index.js';
import { publishCopies } from '../../support/copies.js';
import { worldOf } from '../../support/embedded.js';
import { caseCount, IS_FULL_RUN } from '../../support/seeds.js';

const MINUTE_MS = 60_000;
const HOUR_MS = 3_600_000;
const QUEUE = 'muster.task.work.p2';

let world: ManualWorld;
let ran: unknown[];
beforeEach(async () => {
  world = await ManualWorld.open();
  ran = [];
});
afterEach(() => world.close());

const ports = () => world.client.instance.ports;
const queued = async (queue = QUEUE) => (await ports().bus.inspect(queue))?.messages;
const numbers = (length: number, first = 0) => Array.from({ length }, (_, i) => first + i);

function publish(n: number, exchange: string, routingKey: string, fields = {}): Promise<void> {
  const body = Buffer.from(JSON.stringify({ capability: 'work', parameters: n, ...fields }));
  return ports().bus.publish({ exchange, routingKey, messageId: `t${n}`, body });
}

const ENTRANCES = {
  submitted: (n: number): Promise<unknown> => world.client.submit('work', n),
  published: (n: number): Promise<unknown> => publish(n, 'muster.task', 'task.work.p2'),
};

function start(workMs: number) {
  const work = capability('work').handle(async (n) => {
    ran.push(n);
    await sleep(world.clock, workMs);
  });
  return world.until(agent('ann', work, { concurrency: 1 }).start(world.client));
}

/** An agent that is registered, but takes no task. */
async function startDrained() {
  const running = await start(0);
  await world.until(ports().agents.setDraining('ann', true));
  await world.advance(1000);
  return running;
}

async function lose(count: number): Promise<void> {
  for (const _ of numbers(count)) (await ports().bus.get(QUEUE))!.ack();
}

describe.each(Object.entries(ENTRANCES))('%s tasks', (_, send) => {
  const sendAll = async (all: number[]) => {
    await world.until(Promise.all(all.map(send)));
    await world.advance(2000);
  };

  it('keep one message each for hours', async () => {
    const ann = await startDrained();
    await sendAll(numbers(300));
    await world.advance(caseCount(24) * HOUR_MS);
    expect(await queued()).toBe(300);
    await world.until(ann.stop());
  });

  it('keep one message each while a slow agent works through them', async () => {
    const ann = await start(MINUTE_MS);
    for (const round of numbers(5)) {
      await sendAll(numbers(30, round * 30));
      await world.advance(5 * MINUTE_MS);
      expect(await queued()).toBe(30 * (round + 1) - ran.length);
    }
    await world.until(ann.stop());
  });

  it('keep one message each through pauses', async () => {
    const ann = await startDrained();
    await sendAll(numbers(50));
    for (const _ of numbers(3)) {
      await world.until(ports().agents.setPaused('work', true));
      await world.advance(HOUR_MS);
      await world.until(ports().agents.setPaused('work', false));
      await world.advance(MINUTE_MS);
    }
    expect(await queued()).toBe(50);
    await world.until(ann.stop());
  });

  it('run once after their queue was purged', async () => {
    await sendAll(numbers(700));
    await lose(700);
    const ann = await start(10);
    await world.advance(11 * MINUTE_MS);
    expect(ran.toSorted()).toEqual(numbers(700).sort());
    await world.until(ann.stop());
  });

  it('run after a loss in a queue that is never empty', async () => {
    await sendAll(numbers(4));
    await lose(1);
    const ann = await start(MINUTE_MS);
    for (const n of numbers(16, 4)) {
      await sendAll([n]);
      await world.advance(MINUTE_MS - 2000);
      expect(await queued()).toBeGreaterThan(0);
    }
    expect(ran).toContain(0);
    await world.until(ann.stop());
  });
});

it('published tasks keep one message each in a queue above their priority', async () => {
  const ann = await startDrained();
  await world.until(Promise.all(numbers(5).map((n) => publish(n, 'muster.task', 'task.work.p2', { priority: 'P3' }))));
  await world.advance(HOUR_MS);
  expect([await queued(), await queued('muster.task.work.p3')]).toEqual([5, 0]);
  await world.until(ann.stop());
});

it('a published task that is stored late does not make the tasks behind it look lost', async () => {
  const ann = await startDrained();
  // The default exchange makes no copy for the managers, so the test can deliver that copy late.
  await world.until(publish(0, '', QUEUE));
  await world.until(Promise.all(numbers(5, 1).map(ENTRANCES.submitted)));
  await world.advance(3 * MINUTE_MS);
  await world.until(publish(0, 'muster.ingest', 'task.work.p2'));
  await world.advance(100);
  await lose(1);
  const claim = { id: 't0', holder: 'bus:cat', redelivered: false, queue: 'work.p2' };
  expect(await ports().tasks.claim(claim)).toMatchObject({ outcome: 'granted' });
  await world.until(world.client.cancel('t0'));
  await world.advance(HOUR_MS);
  expect(await queued()).toBe(5);
  await world.until(ann.stop());
});

it('addressed tasks that expire in their inbox get no further message, and run once', async () => {
  const ann = await startDrained();
  await world.until(Promise.all(numbers(20).map((n) => publish(n, 'muster.agent', 'ann'))));
  await world.advance(20 * MINUTE_MS);
  expect(await queued('muster.inbox.ann')).toBe(0);
  await world.until(ports().agents.setDraining('ann', false));
  await world.advance(MINUTE_MS);
  expect(ran).toEqual(numbers(20));
  await world.until(ann.stop());
});

it.each([
  ['waits for the confirm of a slow sender behind a backlog', 1, 15_000, 1],
  ['publishes for a sender that never reports a confirm', 1, 35_000, 2],
  ['does not wait for a sender while the queue is empty', 0, 3000, 1],
])('the relay %s', async (_, backlog, afterMs, messages) => {
  const ann = await startDrained();
  await world.until(Promise.all(numbers(backlog).map(ENTRANCES.submitted)));
  const context = { owner: '', traceparent: '', root: 'unsent', hops: 0 };
  await ports().tasks.submit(prepareTask('unsent', { capability: 'work' }, '', NO_LIMITS, POLICIES), context, '');
  await world.advance(afterMs);
  expect(await queued()).toBe(messages);
  await world.until(ann.stop());
});

// These take more than a minute of CPU time.
if (IS_FULL_RUN)
  describe('a long queue', () => {
    const COUNT = LONG_QUEUE + 100;
    /** Running all of them takes about 20 s of CPU time, which other files compete for. */
    const RUN_ALL_MS = 300_000;

    /** Fills the queue, and waits until each task has had its first check. */
    async function fill() {
      const ann = await startDrained();
      await world.until(Promise.all(numbers(COUNT).map(ENTRANCES.published)));
      await world.advance(11 * MINUTE_MS);
      return ann;
    }

    async function checkedInTenMinutes(): Promise<Set<string>> {
      const spy = jest.spyOn(worldOf(world.client).server, 'evaluate');
      await world.advance(10 * MINUTE_MS + 5000);
      const due = spy.mock.results.flatMap(({ value }, i) =>
        spy.mock.calls[i]![0].path.endsWith('/due') ? value : [],
      );
      spy.mockRestore();
      return new Set(readyTasks(due.map(([task]) => task)).map(({ id }) => id));
    }

    it('has only its oldest tasks checked every ten minutes', async () => {
      const ann = await fill();
      expect([(await checkedInTenMinutes()).size, await queued()]).toEqual([250, COUNT]);
      await world.until(ann.stop());
    });

    it(
      'gets all its messages back within ten minutes of a purge',
      async () => {
        const ann = await fill();
        await lose(COUNT);
        await world.until(ports().agents.setDraining('ann', false));
        await world.advance(10 * MINUTE_MS);
        expect(ran.toSorted()).toEqual(numbers(COUNT).sort());
        await world.until(ann.stop());
      },
      RUN_ALL_MS,
    );

    it('is checked in full while its oldest tasks are queued at its end', async () => {
      const ann = await fill();
      await lose(300);
      await world.until(
        publishCopies(
          world.client,
          numbers(300).map((n) => `t${n}`),
        ),
      );
      await world.advance(11 * MINUTE_MS);
      expect((await checkedInTenMinutes()).size).toBe(COUNT);
      await world.until(ann.stop());
    });

    it(
      'gets back a lost message from its end when the tasks before it have started',
      async () => {
        const ann = await fill();
        await world.advance(10 * MINUTE_MS);
        const { bus } = ports();
        const deliveries = await Promise.all(numbers(COUNT).map(() => bus.get(QUEUE)));
        deliveries.pop()!.ack();
        for (const delivery of deliveries) delivery!.requeue();
        await world.until(ports().agents.setDraining('ann', false));
        await world.advance(MINUTE_MS);
        expect(ran.toSorted()).toEqual(numbers(COUNT).sort());
        await world.until(ann.stop());
      },
      RUN_ALL_MS,
    );
  });
