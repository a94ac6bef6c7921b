// Bus-only agents under generated work, judged by the handler calls that they make.
import fc from 'fast-check';
import { sleep } from '../../../../src/base/time/clock.js';
import { isFinal } from '../../../../src/core/queue/tasks/contract.js';
import { NO_LIMITS, prepareTask } from '../../../../src/core/queue/tasks/prepare.js';
import { RECHECK_MS } from '../../../../src/core/queue/tasks/rules/outbox.js';
import { type AmqpAgentOptions, startAmqpAgent } from '../../../support/amqp-agent.js';
import { caseCount } from '../../../support/seeds.js';
import { Fleet } from '../../../support/three-agents.js';

jest.setTimeout(120_000);

const MINUTE = 60_000;

async function open() {
  const fleet = await Fleet.open();
  const { client, clock } = fleet;
  const { bus, agents } = client.instance.ports;
  const runs: { id: string; agent: string; from: number; to: number }[] = [];
  /** Each message takes a step, so long steps also make the manager slow. */
  const pass = async (ms: number, stepMs = 2500): Promise<void> => {
    for (let passed = 0; passed < ms; passed += stepMs) {
      await new Promise(setImmediate);
      clock.advance(stepMs);
    }
  };
  return {
    fleet,
    client,
    agents,
    runs,
    pass,
    ran: () => runs.map(({ id }) => id).sort(),
    submit: async (options = {}) => (await fleet.until(client.submit('work', {}, options))).id,
    publish: (id: string, fields = {}) =>
      fleet.publish({ messageId: id, body: Buffer.from(JSON.stringify({ capability: 'work', ...fields })) }),
    loseMessage: async () => (await fleet.until(bus.get('muster.task.work.p2')))!.ack(),
    join(agent: string, options: Partial<AmqpAgentOptions> & { asks: boolean; ms?: number; end?: string }) {
      const { ms = 1000, end = '"output":1' } = options;
      const work: AmqpAgentOptions['work'] = async ({ id }) => {
        runs.push({ id, agent, from: clock.now(), to: clock.now() + ms });
        await sleep(clock, ms);
        return end;
      };
      const capability = { name: 'work' };
      return fleet.until(startAmqpAgent({ bus, clock, prefix: 'muster', id: agent, capability, work, ...options }));
    },
    /** Waits until all tasks have ended, and then for any spare message to arrive. */
    async finish(stepMs = 2500): Promise<void> {
      const end = clock.now() + 180 * MINUTE;
      const open = async () => (await client.tasks()).filter(({ status }) => !isFinal(status));
      do await pass(10 * stepMs, stepMs);
      while ((await open()).length > 0 && clock.now() < end);
      expect((await client.tasks()).filter(({ status }) => status !== 'completed' && status !== 'cancelled')).toEqual(
        [],
      );
      await pass(10 * stepMs, stepMs);
      await fleet.close();
    },
  };
}

describe('an agent that asks', () => {
  const task = fc.record({
    exclusion: fc.constantFrom({}, { locks: ['file:a'] }, { limits: ['one'] }, { tenant: 'acme' }, { order_key: 'k' }),
    delayMs: fc.constantFrom(0, 0, 8000),
    assignedTo: fc.constantFrom(undefined, undefined, 'bob'),
    copies: fc.integer({ min: 1, max: 3 }),
    isCancelled: fc.constantFrom(false, false, false, true),
  });
  const plan = fc.record({
    tasks: fc.array(task, { minLength: 4, maxLength: 10 }),
    prefetch: fc.constantFrom(1, 250),
    pauseMs: fc.constantFrom(0, 5000),
    lostResponse: fc.nat(30),
  });

  it('runs each wanted task once, and only when and where it may', async () => {
    const check = fc.asyncProperty(plan, async ({ tasks, prefetch, pauseMs, lostResponse }) => {
      const { fleet, client, agents, runs, pass, publish, join, finish } = await open();
      await fleet.until(client.limits.set('one', { concurrency: 1 }));
      await fleet.until(client.tenants.create({ name: 'acme', concurrency: 1 }));
      const began = fleet.clock.now();
      for (const [n, { exclusion, delayMs, assignedTo, copies, isCancelled }] of tasks.entries()) {
        const fields = { ...exclusion, assigned_to: assignedTo, not_before: new Date(began + delayMs) };
        for (let copy = 0; copy < copies; copy++) await publish(`t${n}`, fields);
        await fleet.advance(100);
        if (isCancelled) await fleet.until(client.cancel(`t${n}`));
      }
      await agents.setPaused('work', pauseMs > 0);
      let responses = 0;
      const options = { asks: true, prefetch, losesResponse: () => ++responses === lostResponse + 4 };
      const first = await join('ann', options);
      await join('bob', options);
      await pass(pauseMs, 250);
      await agents.setPaused('work', false);
      // Its prefetched duplicates are redelivered while their tasks are running.
      await fleet.until(first.stop());
      await join('ann', options);
      await finish(250);

      for (const [n, { exclusion, delayMs, assignedTo, isCancelled }] of tasks.entries()) {
        const own = runs.filter(({ id }) => id === `t${n}`);
        expect(own).toHaveLength(isCancelled ? 0 : 1);
        for (const run of own) {
          expect(run.from).toBeGreaterThanOrEqual(began + Math.max(delayMs, pauseMs));
          expect(run.agent).toBe(assignedTo ?? run.agent);
          if (Object.keys(exclusion).length === 0) continue;
          const rivals = runs.filter(({ id }) => tasks[Number(id.slice(1))]!.exclusion === exclusion);
          expect(rivals.filter(({ from, to }) => from < run.to && run.from < to)).toEqual([run]);
        }
      }
    });
    await fc.assert(check, { numRuns: caseCount(36) });
  });

  it('excludes the next task until it reports the end of a cancelled one, with defaults 0.3', async () => {
    const { fleet, client, runs, pass, submit, join, finish } = await open();
    for (const name of ['ann', 'bob']) await join(name, { asks: true, ms: 10_000, defaults: '0.3' });
    const first = await submit({ locks: ['file:a'] });
    await submit({ locks: ['file:a'] });
    await pass(1000, 250);
    await fleet.until(client.cancel(first));
    await finish(250);
    expect(runs[1]!.from - runs[0]!.to).toBeGreaterThanOrEqual(0);
    expect(runs[1]!.from - runs[0]!.to).toBeLessThan(3000);
  });

  it('keeps a long task, but loses one that it no longer lists after a restart', async () => {
    const { fleet, ran, pass, submit, join, finish } = await open();
    const first = await join('ann', { asks: true, ms: 60 * MINUTE });
    const id = await submit();
    await pass(MINUTE);
    await join('ann', { asks: true });
    await pass(2 * MINUTE);
    expect(ran()).toEqual([id]);
    await fleet.until(first.kill());
    await finish();
    expect(ran()).toEqual([id, id]);
  });

  it('keeps its task while RabbitMQ carries no heartbeats', async () => {
    const { fleet, ran, pass, submit, join, finish } = await open();
    await join('ann', { asks: true, ms: 4 * MINUTE });
    const id = await submit();
    await pass(20_000);
    fleet.setBrokerBlocked(true);
    await pass(2 * MINUTE);
    fleet.setBrokerBlocked(false);
    await finish();
    expect(ran()).toEqual([id]);
  });

  it('leaves its tasks to others while it drains', async () => {
    const { agents, runs, pass, publish, join, finish } = await open();
    await join('ann', { asks: true });
    await agents.setDraining('ann', true);
    await publish('a');
    await pass(5000, 250);
    await join('bob', { asks: true });
    await finish(250);
    expect(runs).toMatchObject([{ id: 'a', agent: 'bob' }]);
  });
});

describe('an eager agent', () => {
  const work = fc.oneof(
    fc.record({
      published: fc.constantFrom(
        {},
        { tenant: 'acme' },
        { limits: ['one'] },
        { order_key: 'k' },
        { locks: ['file:a'] },
      ),
    }),
    fc.record({
      submitted: fc.constantFrom({}, { route: 'least-connections' }, { assignedTo: 'ann' }, { priority: 'P3' }),
    }),
  );
  const plan = fc.record({
    tasks: fc.array(work, { minLength: 6, maxLength: 8 }),
    prefetch: fc.constantFrom(1, 250),
    ms: fc.constantFrom(1000, 4 * MINUTE),
    agents: fc.constantFrom(['ann'], ['ann'], ['ann', 'bob']),
    wait: fc.constantFrom('none', 'absent', 'paused'),
  });

  it('gets one message per task, however long the task waits', async () => {
    const check = fc.asyncProperty(plan, async ({ tasks, prefetch, ms, agents: names, wait }) => {
      const { fleet, client, agents, ran, pass, submit, publish, join, finish } = await open();
      await fleet.until(client.limits.set('one', { concurrency: 1 }));
      await fleet.until(client.tenants.create({ name: 'acme', concurrency: 1 }));
      const joinAll = async () => {
        for (const name of names) await join(name, { asks: false, prefetch, ms });
      };
      if (wait !== 'absent') await joinAll();
      const ids: string[] = [];
      for (const [n, task] of tasks.entries()) {
        if ('published' in task) await publish(`t${n}`, task.published);
        ids.push('published' in task ? `t${n}` : await submit(task.submitted));
      }
      await agents.setPaused('work', wait === 'paused');
      await pass({ none: 0, absent: 21, paused: 11 }[wait] * MINUTE);
      await agents.setPaused('work', false);
      if (wait === 'absent') await joinAll();
      for (let minute = 0; minute < 60 && ran().length < ids.length; minute++) await pass(MINUTE);
      await finish();
      expect(ran()).toEqual(ids.sort());
    });
    await fc.assert(check, { numRuns: caseCount(24), endOnFailure: true });
  });

  it('gets one message for a task that expires in its inbox during a pause', async () => {
    const { agents, ran, pass, submit, join, finish } = await open();
    await join('ann', { asks: false, ms: 3.75 * MINUTE });
    const ids: string[] = [];
    for (let n = 0; n < 4; n++) ids.push(await submit({ assignedTo: 'ann' }));
    await agents.setPaused('work', true);
    await pass(11 * MINUTE);
    await agents.setPaused('work', false);
    await pass(10 * MINUTE);
    await finish();
    expect(ran()).toEqual(ids.sort());
  });

  it('gets one message for a task whose confirm is stored after a pause has withheld it', async () => {
    const { fleet, client, agents, ran, pass, submit, join, finish } = await open();
    await join('ann', { asks: false, prefetch: 250, ms: MINUTE });
    const ids = [await submit()];
    await pass(5000, 250);
    // A submitter under load. Its message waits behind the first task.
    const { tasks, bus } = client.instance.ports;
    const task = { id: 'late', capability: 'work', priority: 2, body: '{"id":"late","capability":"work"}' } as const;
    const context = { owner: '', traceparent: '', root: 'late', hops: 0 };
    await tasks.submit({ ...task, maxAttempts: 3, dependencies: [], requiresApproval: false }, context, 'd', false);
    const message = { exchange: 'muster.task', routingKey: 'task.work.p2', messageId: 'late', appId: 'muster' };
    await fleet.until(bus.publish({ ...message, body: Buffer.from(task.body) }));
    await agents.setPaused('work', true);
    await pass(5000, 250);
    await tasks.dispatched([{ id: 'late', priority: 2, attempt: 1, isNew: true }], RECHECK_MS);
    await agents.setPaused('work', false);
    await pass(5000, 250);
    await finish();
    expect(ran()).toEqual([...ids, 'late'].sort());
  });

  it.each([
    ['idle', 0],
    ['never without a backlog', 3],
  ])('that is %s gets a task whose message was lost', async (_, backlog) => {
    const { fleet, ran, pass, submit, loseMessage, join, finish } = await open();
    const ids = [await submit()];
    await fleet.advance(1500);
    await loseMessage();
    await join('ann', { asks: false, ms: MINUTE });
    for (let minute = 0; minute < 45 && !ran().includes(ids[0]!); minute++) {
      while (ids.length - 1 - ran().length < backlog) ids.push(await submit());
      await pass(MINUTE);
    }
    expect(ran()).toContain(ids[0]);
    await finish();
    expect(ran()).toEqual(ids.sort());
  });

  it.each([{ locks: ['file:a'] }, { order_key: 'k' }])(
    'keeps the result of a task that should have waited: %j',
    async (fields) => {
      const { fleet, ran, publish, join, finish } = await open();
      for (const id of 'ab') await publish(id, fields);
      await fleet.advance(100);
      await join('ann', { asks: false, ms: MINUTE });
      await join('bob', { asks: false });
      await finish();
      expect(ran()).toEqual(['a', 'b']);
    },
  );

  it('that skips a stale task gets it again when its lock is free', async () => {
    const { fleet, publish } = await open();
    const ann = await fleet.start('with RabbitMQ alone');
    for (const id of 'ab') await publish(id, { locks: ['file:a'] });
    const first = await fleet.until(ann.next());
    const second = ann.next();
    await fleet.advance(1000);
    await fleet.until(first.complete(1));
    expect(await fleet.until(second)).toMatchObject({ id: 'b' });
    await fleet.close();
  });

  it('gets no second message from a change of priority while it is absent', async () => {
    const { fleet, client, ran, pass, submit, join, finish } = await open();
    const ann = await join('ann', { asks: false });
    const first = await submit();
    await pass(5000, 250);
    await fleet.until(ann.stop());
    await pass(65 * MINUTE);
    const second = await submit();
    await expect(fleet.until(client.setPriority(second, 'P0'))).rejects.toMatchObject({ code: 'PRIORITY_FIXED' });
    await join('ann', { asks: false });
    await finish();
    expect(ran()).toEqual([first, second].sort());
  });

  it('runs tasks once that were published while it restarted', async () => {
    const { fleet, ran, pass, publish, join, finish } = await open();
    await fleet.until((await join('ann', { asks: false })).stop());
    await publish('a', { assigned_to: 'ann' });
    await publish('b', { priority: 'P0' });
    await publish('c', { route: 'least-connections' });
    await pass(20_000);
    await join('ann', { asks: false });
    await finish();
    expect(ran()).toEqual(['a', 'b', 'c']);
  });

  it.each(['queue', 'least-connections'] as const)(
    'gets a task whose submitter died before publishing it, while another agent is busy: %s',
    async (route) => {
      const { fleet, client, agents, ran, pass, submit, join } = await open();
      await join('ann', { asks: false, ms: 60 * MINUTE });
      await submit();
      await pass(10_000);
      await join('bob', { asks: false });
      const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
      const task = prepareTask('a', { capability: 'work', route }, traceparent, NO_LIMITS);
      await client.instance.ports.tasks.submit(task, { owner: '', traceparent, root: 'a', hops: 0 }, '');
      if (route !== 'queue') await agents.reserve('work', 'a');
      await pass(MINUTE);
      expect(ran().filter((id) => id === 'a')).toEqual(['a']);
      await fleet.close();
    },
  );

  it.each([1, 250])(
    'with prefetch %i runs a task once whose submitter exited after publishing it',
    async (prefetch) => {
      const { fleet, client, ran, pass, submit, join, finish } = await open();
      await join('ann', { asks: false, prefetch, ms: 3 * MINUTE });
      const first = await submit();
      await pass(10_000);
      const traceparent = `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`;
      const task = prepareTask('a', { capability: 'work' }, traceparent, NO_LIMITS);
      await client.instance.ports.tasks.submit(task, { owner: '', traceparent, root: 'a', hops: 0 }, '');
      await fleet.publish({ messageId: 'a', appId: 'muster', body: Buffer.from(task.body) });
      await pass(7 * MINUTE);
      await finish();
      expect(ran()).toEqual([first, 'a'].sort());
    },
  );

  it('runs a task once whose lock passed to another holder before the agent joined', async () => {
    const { fleet, client, ran, pass, submit, join, finish } = await open();
    const id = await submit({ locks: ['file:a'] });
    await pass(10_000);
    const held = client.locks.acquire('file:a', () => sleep(fleet.clock, MINUTE));
    await pass(5000, 250);
    await join('ann', { asks: false });
    await pass(MINUTE, 500);
    await held;
    await finish();
    expect(ran()).toEqual([id]);
  });

  it('repeats only the interrupted attempt after it was down for longer than its lease', async () => {
    const { fleet, ran, pass, submit, join, finish } = await open();
    const first = await join('ann', { asks: false, ms: MINUTE });
    const id = await submit();
    await pass(10_000);
    await fleet.until(first.kill());
    await pass(3 * MINUTE);
    await join('ann', { asks: false });
    await finish();
    expect(ran()).toEqual([id, id]);
  });
});

describe.each([true, false])('with asks_to_start: %s', (asks) => {
  it.each([
    ['"output":{"at":1766038682123456789}', 1, 'more digits'],
    ['"output":[NaN,{"task_id":"other"}]', 1, 'NaN'],
    ['"result":1', 1, "use 'output'"],
    ['"type":"task.failed","error":{"code":"Timeout","message":null}', 2, 'error.message'],
    ['"type":"task.failed","error":"no","retryable":false', 1, 'error'],
  ])('the refused report %s ends its attempt', async (end, attempt, why) => {
    const { fleet, client, submit, join } = await open();
    await join('ann', { asks, end, ms: 0 });
    const outcome = await fleet.until(client.outcome(await submit({ retry: { max_attempts: 2, base_ms: 1 } })));
    expect(outcome).toMatchObject({ status: 'dead', attempt, error: { message: expect.stringContaining(why) } });
    await fleet.close();
  });

  it('tasks, runs and reports may have aliases and nulls', async () => {
    const { fleet, client, publish, join } = await open();
    await join('ann', {
      asks,
      ms: 0,
      end: '"type":"task.failed","error":{"code":"E","message":"","stack":null},"retryable":null',
    });
    const constraints = { timeout: '5m', requires_approval: null };
    const task = {
      capability: null,
      type: 'work',
      priority: 8,
      assigned_to: null,
      status: 'pending',
      result: null,
      constraints,
      retry: { max_attempts: 1, base_ms: null },
    };
    await publish('a', task);
    const run = { id: 'r', labels: null, tasks: [{ ...task, key: 'a', after: null }] };
    await fleet.publish({ exchange: 'muster.submit', body: Buffer.from(JSON.stringify(run)) });
    await fleet.advance(1000);
    for (const id of ['a', 'r.a'])
      expect(await client.task(id)).toMatchObject({
        priority: 'P1',
        constraints: { timeout: 300 },
        error: { code: 'E' },
      });
    expect(fleet.seen('message.malformed')).toEqual([]);
    await fleet.close();
  });

  it('a publisher cannot set the level of defaults', async () => {
    const { fleet, client, publish, join } = await open();
    await join('ann', { asks, ms: 0 });
    await publish('a', { defaults: '0.3' });
    await fleet.advance(1000);
    expect((await client.task('a'))?.defaults).toBeUndefined();
    expect(fleet.seen('message.malformed')).toHaveLength(asks ? 1 : 0);
    await fleet.close();
  });
});
