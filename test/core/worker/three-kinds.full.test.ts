// A task's outcome does not depend on the kind of agent: the same scenarios run for SDK, HTTP and bus-only agents.

import { rescueAll } from '../../../src/core/queue/attempt/rescue.js';
import { runIdOfKey } from '../../../src/core/queue/submit/prepare.js';
import { reportsOf } from '../../../src/core/tasks/bus-only/reports.js';
import { LATE_CONFIRM_MS } from '../../support/script-constants.js';
import { CAPABILITY, Fleet, KINDS, type Kind, type TestAgent, type Work } from '../../support/three-agents.js';
import { entriesOf, outline } from '../data/output/reading.js';

const ERROR = { code: 'WET', message: 'The oats are wet.' };
const body = (task: object) => Buffer.from(JSON.stringify({ capability: CAPABILITY, ...task }));

describe.each(KINDS)('an agent %s', (kind) => {
  let fleet: Fleet;
  let ann: TestAgent;
  beforeEach(async () => {
    fleet = await Fleet.open();
    ann = await fleet.start(kind);
  });
  afterEach(async () => {
    await fleet.until(ann.stop());
    await fleet.close();
  });

  const submit = (options: object = {}) => fleet.until(fleet.client.submit(CAPABILITY, { of: 'oats' }, options));
  const next = (): Promise<Work> => fleet.until(ann.next());
  const stored = async (id: string) => (await fleet.client.task(id))!;
  const outcome = (id: string) => fleet.until(fleet.client.outcome(id));
  /** Names of task events, except for dispatch events. */
  const told = () =>
    fleet.events
      .map(({ event }) => event)
      .filter((event) => /^task\.(started|completed|retrying|put_off|dead|stale|duplicate|rescued)$/.test(event));

  it('discards the chunks of a failed attempt, even if its retry emits nothing', async () => {
    const { id } = await submit();
    const first = await next();
    const { tasks, output } = fleet.client.instance.ports;
    const token = (await tasks.token(id, (await stored(id)).agent!))!;
    const changes = [{ segment: 'first', items: ['"wrong"'] }];
    expect(await output.write({ id, token, attempt: 1, channel: 'chunks', batch: 1, changes })).toBe('stored');
    await fleet.until(first.fail(ERROR));
    await fleet.until((await next()).complete(null));
    expect(outline(await fleet.until(entriesOf(fleet.client, id)))).toEqual(['END']);
  });

  it('completes a task: the result is stored and announced once', async () => {
    const { id } = await submit();
    const work = await next();
    expect(work).toMatchObject({ id, attempt: 1, parameters: { of: 'oats' } });
    expect(await fleet.until(work.progress(0.5))).toBe('counts');
    expect(await stored(id)).toMatchObject({ status: 'running', progress: { fraction: 0.5 } });
    await fleet.advance(1000);
    expect(await fleet.until(work.complete({ flour: 1 }))).toBe('counts');
    expect(await outcome(id)).toMatchObject({ status: 'completed', output: { flour: 1 } });
    expect(told()).toEqual(['task.started', 'task.completed']);
    expect(fleet.seen('task.started')).toMatchObject([{ task: id, agent: 'ann', attempt: 1, priority: 'P2' }]);
    const [completed] = fleet.seen('task.completed');
    expect(completed!.duration_ms).toBeGreaterThanOrEqual(1000);
    expect(completed!.duration_ms).toBeLessThan(1500);
  });

  it('fails an attempt: the task is retried until its last attempt, and dies with that error', async () => {
    const { id } = await submit({ retry: { max_attempts: 2, base_ms: 100 } });
    expect(await fleet.until((await next()).fail(ERROR))).toBe('counts');
    expect(await stored(id)).toMatchObject({ status: 'retrying', failed_attempts: 1 });
    const last = await next();
    expect(last.attempt).toBe(2);
    await fleet.until(last.fail(ERROR));
    expect(await outcome(id)).toMatchObject({ status: 'dead', reason: 'attempts_exhausted', error: ERROR });
    expect(told()).toEqual(['task.started', 'task.retrying', 'task.started', 'task.dead']);
  });

  it('reports a non-retryable error: the task is not retried', async () => {
    const { id } = await submit();
    await fleet.until((await next()).fail({ ...ERROR, retryable: false }));
    expect(await outcome(id)).toMatchObject({ status: 'dead', reason: 'not_retryable', error: ERROR });
  });

  it('has secrets redacted from its errors', async () => {
    const { id } = await submit();
    const message = 'refused: amqp://ann:hunter2@10.0.0.1/';
    await fleet.until((await next()).fail({ code: 'DENIED', message, retryable: false }));
    const { error } = await outcome(id);
    expect(error!.message).toContain('refused');
    expect(error!.message).not.toContain('hunter2');
  });

  it('exceeds the timeout: the attempt ends, and later reports are ignored', async () => {
    const { id } = await submit({ timeoutMs: 1000, retry: { max_attempts: 1 } });
    const work = await next();
    expect(await outcome(id)).toMatchObject({ status: 'dead', reason: 'timeout', error: { code: 'TIMED_OUT' } });
    expect(await fleet.until(work.complete('late'))).toBe('lost');
    expect(fleet.seen('task.dead')).toMatchObject([{ task: id, attempt: 1, reason: 'timeout' }]);
  });

  it('runs a task that is cancelled: its reports are ignored', async () => {
    const { id } = await submit();
    const work = await next();
    await fleet.until(fleet.client.cancel(id));
    expect(await fleet.until(work.progress(0.9))).toBe('lost');
    expect(await fleet.until(work.complete('late'))).toBe('lost');
    expect(await stored(id)).toMatchObject({ status: 'cancelled' });
    expect(fleet.seen('task.completed')).toEqual([]);
  });

  it('reports progress after the task has ended: nothing changes', async () => {
    const { id } = await submit();
    const work = await next();
    await fleet.until(work.complete('done'));
    expect(await fleet.until(work.progress(0.1))).toBe('lost');
    expect(await stored(id)).toMatchObject({ status: 'completed' });
  });

  it('is declared lost: the next attempt counts, and its late reports do not', async () => {
    const { id } = await submit();
    const first = await next();
    const { taskCommands: manager, emitter, ports } = fleet.client.instance;
    const holder = (await stored(id)).agent!;
    await rescueAll({ tasks: ports.tasks, taskCommands: manager, emitter }, holder, 'agent_gone', { own: true });
    expect(await fleet.until(first.complete('late'))).toBe('lost');
    const second = await next();
    expect(second).toMatchObject({ id, attempt: 2 });
    expect(await fleet.until(second.complete('in time'))).toBe('counts');
    expect(await outcome(id)).toMatchObject({ status: 'completed', output: 'in time' });
    expect(await stored(id)).toMatchObject({ failed_attempts: 0, lost_attempts: 1 });
  });

  it('receives a duplicate during and after an attempt: both are dropped', async () => {
    const { id } = await submit();
    const work = await next();
    const copy = { messageId: id, appId: 'muster', headers: { 'x-muster-copy': 7 } };
    await fleet.publish({ ...copy, body: body({ id, parameters: { of: 'oats' } }) });
    const other = await submit();
    const second = await next();
    expect(second.id).toBe(other.id);
    await fleet.until(work.complete('done'));
    await fleet.publish({ ...copy, body: body({ id, parameters: { of: 'oats' } }) });
    const last = await submit();
    expect((await next()).id).toBe(last.id);
    expect(await stored(id)).toMatchObject({ status: 'completed', attempt: 1, lost_attempts: 0 });
  });

  it('receives a task that the store has lost: the task is stored again and runs', async () => {
    const id = 'forgotten.a';
    await fleet.publish({ messageId: id, appId: 'muster', body: body({ id, parameters: 1 }) });
    const work = await next();
    expect(work).toMatchObject({ id, attempt: 1, parameters: 1 });
    await fleet.until(work.complete('done'));
    expect(await outcome(id)).toMatchObject({ status: 'completed', output: 'done' });
  });

  it('receives a task that the store has lost while it is resubmitted: both are the same task', async () => {
    const spec = { idempotency_key: 'order-1', tasks: [{ key: 'a', capability: CAPABILITY }] };
    const id = `${runIdOfKey('order-1')}.a`;
    const asked = kind === 'with RabbitMQ alone' ? 'find' : 'claim';
    fleet.meanwhile(asked, () => fleet.client.run(spec));
    await fleet.publish({ messageId: id, appId: 'muster', body: body({ id }) });
    await fleet.until((await next()).complete('done'));
    expect(await outcome(id)).toMatchObject({ status: 'completed', output: 'done', attempt: 1 });
    expect(fleet.seen('message.malformed')).toEqual([]);
  });

  it('receives an external task that needs approval: it runs only after the approval', async () => {
    await fleet.publish({ messageId: 'big-1', body: body({ id: 'big-1', constraints: { requires_approval: true } }) });
    const other = await submit();
    const first = await next();
    expect(first.id).toBe(other.id);
    expect(await fleet.until(stored('big-1'))).toMatchObject({ status: 'blocked', attempt: 0 });
    await fleet.until(fleet.client.approve('big-1'));
    const work = await next();
    expect(work.id).toBe('big-1');
    await fleet.until(work.complete('done'));
    expect(await outcome('big-1')).toMatchObject({ status: 'completed', attempt: 1 });
  });

  it('receives a stale copy of a redriven task: only the new copy runs', async () => {
    const { id } = await submit();
    await fleet.until((await next()).fail({ ...ERROR, retryable: false }));
    await outcome(id);
    await fleet.until(
      fleet.client.instance.taskCommands.redrive({ id, body: String(body({ id, parameters: 'new' })) }),
    );
    await fleet.publish({ messageId: id, appId: 'muster', body: body({ id, parameters: 'old' }) });
    const work = await next();
    expect(work).toMatchObject({ id, attempt: 2, parameters: 'new' });
    await fleet.until(work.complete('done'));
    expect(await outcome(id)).toMatchObject({ status: 'completed', attempt: 2 });
  });

  it('runs past the deadline of its task: its reports are ignored', async () => {
    const { id } = await submit({ deadlineAt: new Date(fleet.clock.now() + 2000) });
    const work = await next();
    expect(await outcome(id)).toMatchObject({ status: 'dead', reason: 'deadline' });
    expect(await fleet.until(work.complete('late'))).toBe('lost');
  });

  it.each([
    ['p0', undefined, 'P0'],
    ['p3', undefined, 'P3'],
    ['p0', 'low', 'P3'],
  ])(
    'receives an external task with the key %s and the priority %s: it is retried as %s',
    async (key, own, priority) => {
      await fleet.publish({ routingKey: `task.${CAPABILITY}.${key}`, body: body({ id: 'order-1', priority: own }) });
      await fleet.until((await next()).fail(ERROR));
      await fleet.until((await next()).complete('done'));
      expect(fleet.seen('task.started')).toMatchObject([{ priority }, { priority, attempt: 2 }]);
      const child = await submit({ parent: 'order-1' });
      expect([await stored('order-1'), await stored(child.id)]).toMatchObject([{ priority }, { priority }]);
    },
  );

  it('receives an external task again under another routing key: it is a duplicate', async () => {
    await fleet.publish({ body: body({ id: 'order-1' }) });
    await fleet.until((await next()).complete('done'));
    await fleet.publish({ routingKey: `task.${CAPABILITY}.p0`, body: body({ id: 'order-1' }) });
    const other = await submit();
    expect((await next()).id).toBe(other.id);
    await fleet.advance(1000);
    expect(fleet.seen('message.malformed')).toEqual([]);
    expect(await stored('order-1')).toMatchObject({ priority: 'P2', attempt: 1 });
  });

  it('receives an external task whose unique key is held: its id names the holder, and it never runs', async () => {
    const unique = { key: 'oats' };
    const publish = (parameters: number) => fleet.publish({ body: body({ id: 'order-1', unique, parameters }) });
    /** Lets the agent read its queue. */
    const drain = async (): Promise<void> => {
      const { id } = await submit();
      const work = await next();
      expect(work.id).toBe(id);
      await fleet.until(work.complete(null));
      await fleet.advance(1000);
    };
    const { id } = await submit({ unique });
    const work = await next();
    await publish(1);
    await drain();
    await fleet.until(work.complete('done'));
    await publish(1);
    await drain();
    expect(await outcome('order-1')).toMatchObject({ id, output: 'done' });
    expect(fleet.seen('message.malformed')).toEqual([]);
    await publish(2);
    await drain();
    expect(fleet.seen('message.malformed')).toHaveLength(1);
  });

  it('receives an external task twice, then a different task with its id: the latter is set aside', async () => {
    const publish = (parameters: unknown) =>
      fleet.publish({ messageId: 'order-1', body: body({ id: 'order-1', parameters }) });
    await publish(1);
    const work = await next();
    await fleet.until(work.complete('done'));
    await publish(1);
    await publish(2);
    const other = await submit();
    expect((await next()).id).toBe(other.id);
    // An assigned task may overtake the messages.
    await fleet.advance(1000);
    expect(await outcome('order-1')).toMatchObject({ status: 'completed', output: 'done', attempt: 1 });
    expect(fleet.seen('message.malformed')).toMatchObject([{ problem: expect.stringContaining("'order-1'") }]);
  });

  it('receives events with the same id from two sources: each becomes a task', async () => {
    for (const source of ['/mill', '/bakery'])
      await fleet.publish({
        headers: { cloudEvents_id: 'event-7', cloudEvents_source: source },
        body: body({ parameters: source }),
      });
    const works = [await next(), await next()];
    expect(works.map(({ parameters }) => parameters).sort()).toEqual(['/bakery', '/mill']);
    for (const work of works) await fleet.until(work.complete(work.parameters));
    const outcomes = await Promise.all(works.map(({ id }) => outcome(id)));
    expect(outcomes.map(({ output }) => output)).toEqual(works.map(({ parameters }) => parameters));
    expect(works.map(({ id }) => id)).toContain('event-7');
  });

  it("claims a task and the store's response is lost: it runs that attempt, which is announced once", async () => {
    const { id } = await submit();
    fleet.lose('claim');
    const work = await next();
    await fleet.until(work.complete('done'));
    expect(await stored(id)).toMatchObject({ status: 'completed', attempt: 1, lost_attempts: 0 });
    expect(told()).toEqual(['task.started', 'task.completed']);
  });

  it("completes a task and the store's response is lost: the result counts and is announced once", async () => {
    const { id } = await submit();
    const work = await next();
    fleet.lose('settle');
    expect(await fleet.until(work.complete('done'))).toBe('counts');
    expect(await outcome(id)).toMatchObject({ status: 'completed', output: 'done' });
    expect(told()).toEqual(['task.started', 'task.completed']);
  });

  it("fails a task and the store's response is lost: one failure is counted and confirmed", async () => {
    const { id } = await submit({ retry: { base_ms: 10_000 } });
    const work = await next();
    fleet.lose('settle');
    expect(await fleet.until(work.fail(ERROR))).toBe('counts');
    expect(await stored(id)).toMatchObject({ status: 'retrying', failed_attempts: 1 });
    expect(told()).toEqual(['task.started', 'task.retrying']);
  });

  it('completes a task whose dependents cannot be released immediately: the result still counts', async () => {
    const leaves = Array.from({ length: 400 }, (_, i) => ({ key: `y${i}`, capability: 'other', after: ['x'] }));
    const run = await fleet.until(fleet.client.run({ tasks: [{ key: 'x', capability: CAPABILITY }, ...leaves] }));
    const work = await next();
    fleet.lose('release');
    expect(await fleet.until(work.complete('done'))).toBe('counts');
    // Behind the dependents that are already queued, the relay first waits for a late confirm.
    await fleet.advance(LATE_CONFIRM_MS + 5000);
    const states = await Promise.all(run.tasks.slice(1).map(async (id) => (await stored(id)).status));
    expect(new Set(states)).toEqual(new Set(['dispatched']));
    expect(fleet.seen('task.completed')).toHaveLength(1);
    expect(fleet.seen('task.stale')).toEqual([]);
  });

  it('asks for a delay: the attempt counts, and the next one does not start earlier', async () => {
    const { id } = await submit();
    await fleet.until((await next()).fail({ ...ERROR, retryAfterMs: 6000 }));
    const failedAt = fleet.clock.now();
    expect(await stored(id)).toMatchObject({ status: 'retrying', failed_attempts: 1 });
    await fleet.until((await next()).complete('done'));
    expect(fleet.clock.now() - failedAt).toBeGreaterThanOrEqual(6000);
  });

  it('meets a rate limit: the task is deferred without using an attempt, and the limit is paused', async () => {
    const { id } = await submit({ limits: ['mill'], retry: { max_attempts: 1 } });
    await fleet.until((await next()).fail({ ...ERROR, rateLimited: true, retryAfterMs: 3000, pauseLimit: 'mill' }));
    expect(told()).toEqual(['task.started', 'task.put_off']);
    expect(fleet.seen('limit.paused')).toMatchObject([{ limit: 'mill', ms: 3000 }]);
    await fleet.until((await next()).complete('done'));
    expect(await stored(id)).toMatchObject({ status: 'completed', failed_attempts: 0, rate_limited: 1 });
  });

  it('asks to pause a limit that its task does not name: only an agent with the SDK may', async () => {
    const { id } = await submit();
    await fleet.until((await next()).fail({ ...ERROR, rateLimited: true, pauseLimit: 'mill' }));
    expect(await stored(id)).toMatchObject({ status: 'retrying', rate_limited: 1 });
    expect(fleet.seen('limit.paused')).toHaveLength(kind === 'with the SDK' ? 1 : 0);
  });

  it("keeps failing the tasks of one tenant: only that tenant's breaker opens, and a probe closes it", async () => {
    for (let n = 0; n < 20; n++) {
      await submit({ tenant: 'acme', retry: { max_attempts: 1 } });
      await fleet.until((await next()).fail(ERROR));
    }
    await fleet.advance(100);
    const other = await submit({ tenant: 'bits' });
    await fleet.until((await next()).complete('done'));
    expect(await outcome(other.id)).toMatchObject({ status: 'completed' });
    expect(fleet.seen('breaker.opened').map(({ breaker }) => breaker)).toEqual(['tenant:work:acme']);
    const { id } = await submit({ tenant: 'acme' });
    await fleet.advance(2000);
    expect(await fleet.client.task(id)).toMatchObject({ status: 'ready', attempt: 0 });
    await fleet.until((await next()).complete('done'));
    await fleet.advance(100);
    expect(fleet.seen('breaker.closed')).toMatchObject([{ breaker: 'tenant:work:acme' }]);
  });

  it('meets an open breaker: the task is deferred without using an attempt', async () => {
    const { id } = await submit({ retry: { max_attempts: 2 } });
    await fleet.until((await next()).fail({ code: 'CIRCUIT_OPEN', message: 'The mill stands.' }));
    expect(told()).toEqual(['task.started', 'task.put_off']);
    const again = await next();
    await fleet.until(again.complete('done'));
    expect(await stored(id)).toMatchObject({ status: 'completed', failed_attempts: 0 });
  });

  it('does not get a task with a single attempt again after its handler was interrupted', async () => {
    const { id } = await submit({ retry: { max_attempts: 1 } });
    await fleet.until((await next()).fail({ code: 'CIRCUIT_OPEN', message: 'The mill stands.' }));
    // An agent must ask for the task, although it does not receive it.
    const other = await submit({ delayMs: 30_000 });
    await fleet.until((await next()).complete('done'));
    expect(await outcome(other.id)).toMatchObject({ status: 'completed' });
    expect(await stored(id)).toMatchObject({ status: 'dead', error: { code: 'INTERRUPTED' } });
  });
});

/** A deliberate difference: an agent that can be notified that its result is too large decides how to handle that. */
it.each<[Kind, object]>([
  ['with the SDK', { status: 'dead', reason: 'not_retryable', error: { code: 'PAYLOAD_TOO_LARGE' } }],
  ['over HTTP', { status: 'completed', output: 'shorter' }],
  ['with RabbitMQ alone', { status: 'completed', output: 'x'.repeat(2000) }],
])('an agent %s returns a result larger than MUSTER_MAX_VALUE', async (kind, expected) => {
  const fleet = await Fleet.open({ MUSTER_MAX_PAYLOAD: '1024', MUSTER_MAX_VALUE: '1500' });
  const ann = await fleet.start(kind);
  const { id } = await fleet.until(fleet.client.submit(CAPABILITY));
  const work = await fleet.until(ann.next());
  const told = fleet.until(work.complete('x'.repeat(2000)));
  if (kind === 'over HTTP') {
    await expect(told).rejects.toMatchObject({ code: 'PAYLOAD_TOO_LARGE' });
    await fleet.until(work.complete('shorter'));
  } else await told;
  expect(await fleet.until(fleet.client.outcome(id))).toMatchObject(expected);
  await fleet.until(ann.stop());
  await fleet.close();
});

it('the completion report of a bus-only agent also claims the task if no start was reported', async () => {
  const fleet = await Fleet.open();
  const { id } = await fleet.until(fleet.client.submit(CAPABILITY));
  const reports = await fleet.until(reportsOf(fleet.client.instance));
  const said = { type: 'task.completed', task_id: id, agent_id: 'ann', attempt: 1, output: 'done' } as const;
  expect(await fleet.until(reports.handle(said))).toEqual({ status: 'accepted' });
  // Its connection broke before the broker confirmed the report.
  expect(await fleet.until(reports.handle(said))).toEqual({ status: 'accepted' });
  expect(fleet.seen('task.started')).toMatchObject([{ task: id, attempt: 1 }]);
  expect(fleet.seen('task.completed')).toMatchObject([{ task: id, attempt: 1 }]);
  expect(fleet.seen('task.stale')).toEqual([]);
  await fleet.close();
});

it.each(KINDS)('a pause withholds a task from an agent %s', async (kind) => {
  const fleet = await Fleet.open();
  const ann = await fleet.start(kind);
  const { agents } = fleet.client.instance.ports;
  await agents.setPaused(CAPABILITY, true);
  const { id } = await fleet.until(
    fleet.client.submit(CAPABILITY, {}, kind.includes('RabbitMQ') ? {} : { assignedTo: 'ann' }),
  );
  const next = ann.next();
  await fleet.advance(2000);
  expect(await fleet.client.task(id)).toMatchObject({ status: 'ready', attempt: 0 });
  await agents.setPaused(CAPABILITY, false);
  await fleet.until((await fleet.until(next)).complete('done'));
  await fleet.until(ann.stop());
  await fleet.close();
});

it.each(KINDS)('five consecutive failures open the breaker of an agent %s', async (kind) => {
  const fleet = await Fleet.open({ MUSTER_BREAKER_VOLUME: '5' });
  const ann = await fleet.start(kind);
  for (let n = 0; n < 5; n++) {
    await fleet.until(fleet.client.submit(CAPABILITY, {}, { retry: { max_attempts: 1 } }));
    await fleet.until((await fleet.until(ann.next())).fail(ERROR));
  }
  await fleet.advance(1000);
  expect(fleet.seen('breaker.opened').map(({ breaker }) => breaker)).toContain(`capability:${CAPABILITY}`);
  await fleet.until(ann.stop());
  await fleet.close();
});

it.each<Kind>(['with the SDK', 'over HTTP', 'with RabbitMQ alone'])(
  'the large result of an agent %s goes to the blob store',
  async (kind) => {
    const fleet = await Fleet.open({ MUSTER_MAX_PAYLOAD: '1024' });
    const ann = await fleet.start(kind);
    const { id } = await fleet.until(fleet.client.submit(CAPABILITY));
    await fleet.until((await fleet.until(ann.next())).complete('x'.repeat(2000)));
    expect(await fleet.until(fleet.client.result(id))).toBe('x'.repeat(2000));
    expect(await fleet.until(fleet.client.tasks())).toMatchObject([{ result_blob: { size: 2002 } }]);
    await fleet.until(ann.stop());
    await fleet.close();
  },
);
