// Bus-only agents under generated work, judged by the handler calls that they make.
import * as fc from 'fast-check';
import { sleep } from '../../../src/base/time/clock.js';
import { agentCard } from '../../../src/core/registry/contract.js';
import { isFinal } from '../../../src/core/tasks/contract.js';
import { type AmqpAgentOptions, startAmqpAgent } from '../../support/amqp-agent.js';
import { caseCount } from '../../support/seeds.js';
import { Fleet } from '../../support/three-agents.js';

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
    join(agent: string, options: Partial<AmqpAgentOptions> & { ms?: number; end?: string } = {}) {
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
    const check = fc.property(plan, async ({ tasks, prefetch, pauseMs, lostResponse }) => {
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
      const options = { prefetch, losesResponse: () => ++responses === lostResponse + 4 };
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

  it('excludes the next task until it reports the end of a cancelled one', async () => {
    const { fleet, client, runs, pass, submit, join, finish } = await open();
    for (const name of ['ann', 'bob']) await join(name, { ms: 10_000 });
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
    const first = await join('ann', { ms: 60 * MINUTE });
    const id = await submit();
    await pass(MINUTE);
    await join('ann');
    await pass(2 * MINUTE);
    expect(ran()).toEqual([id]);
    await fleet.until(first.kill());
    await finish();
    expect(ran()).toEqual([id, id]);
  });

  it('keeps its task while RabbitMQ carries no heartbeats', async () => {
    const { fleet, ran, pass, submit, join, finish } = await open();
    await join('ann', { ms: 4 * MINUTE });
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
    await join('ann');
    await agents.setDraining('ann', true);
    await publish('a');
    await pass(5000, 250);
    await join('bob');
    await finish(250);
    expect(runs).toMatchObject([{ id: 'a', agent: 'bob' }]);
  });
});

describe('an agent that does not ask', () => {
  const card = { agent_id: 'old', agent_name: 'Old', capabilities: [{ name: 'work' }] };
  const report = (fleet: Fleet, type: string, fields: object) =>
    fleet.publish({
      exchange: 'muster.result',
      routingKey: type,
      body: Buffer.from(JSON.stringify({ type, agent_id: 'old', ...fields })),
    });
  const problems = (fleet: Fleet) => fleet.seen('message.malformed').map(({ problem }) => problem);
  const remedy = expect.stringMatching(/agent 'old' must ask.*"asks_to_start": true/);
  /** As a manager of release 0.6.0 did. */
  const store = (fleet: Fleet) =>
    fleet.client.instance.ports.agents.join(agentCard.parse(card), 'bus:old', 'bus', 90_000);

  it('cannot register, and the log says what to change', async () => {
    const { fleet, agents } = await open();
    await report(fleet, 'agent.register', { agent: card });
    await fleet.advance(1000);
    expect(await agents.find('old')).toBeUndefined();
    expect(problems(fleet)).toEqual([remedy]);
    await fleet.close();
  });

  it('cannot renew a stored registration, so its task goes to another agent', async () => {
    const { fleet, client, runs, pass, submit, loseMessage, join, finish } = await open();
    await store(fleet);
    const id = await submit();
    await fleet.advance(100);
    await loseMessage();
    await client.instance.ports.tasks.claim({ id, holder: 'bus:old', redelivered: false });
    await join('ann');
    for (let beat = 0; beat < 4; beat++) {
      await report(fleet, 'agent.heartbeat', { holding: [id] });
      await pass(30_000);
    }
    expect(problems(fleet)).toContainEqual(remedy);
    expect(runs).toMatchObject([{ id, agent: 'ann' }]);
    await finish();
  });

  it('keeps the result of a task that only its queued reports contain', async () => {
    const { fleet, client } = await open();
    await report(fleet, 'task.started', { task_id: 'a', task: { capability: 'work', order_key: 'k' } });
    await report(fleet, 'task.progressed', { task_id: 'a', fraction: 0.5 });
    await report(fleet, 'task.completed', { task_id: 'a', output: 'done' });
    await fleet.advance(1000);
    expect(await fleet.until(client.outcome('a'))).toMatchObject({ status: 'completed', attempt: 1, output: 'done' });
    expect(problems(fleet)).toEqual([remedy]);
    await fleet.close();
  });

  it('does not lose a task whose message it has taken', async () => {
    const { fleet, ran, join, finish } = await open();
    await report(fleet, 'task.started', { task_id: 'a', task: { capability: 'work' } });
    await join('ann');
    await finish();
    expect(ran()).toEqual(['a']);
  });

  it('cannot complete a task that must wait', async () => {
    const { fleet, client, submit } = await open();
    const id = await submit({ delayMs: 60 * MINUTE });
    await report(fleet, 'task.completed', { task_id: id, output: 'early' });
    await fleet.advance(1000);
    expect(await client.task(id)).toMatchObject({ status: 'scheduled' });
    await fleet.close();
  });
});

describe('reports', () => {
  it.each([
    ['"output":{"at":1766038682123456789}', 1, 'more digits'],
    ['"output":[NaN,{"task_id":"other"}]', 1, 'NaN'],
    ['"result":1', 1, "use 'output'"],
    ['"type":"task.failed","error":{"code":"Timeout","message":null}', 2, 'error.message'],
    ['"type":"task.failed","error":"no","retryable":false', 1, 'error'],
  ])('the refused report %s ends its attempt', async (end, attempt, why) => {
    const { fleet, client, submit, join } = await open();
    await join('ann', { end, ms: 0 });
    const outcome = await fleet.until(client.outcome(await submit({ retry: { max_attempts: 2, base_ms: 1 } })));
    expect(outcome).toMatchObject({ status: 'dead', attempt, error: { message: expect.stringContaining(why) } });
    await fleet.close();
  });

  it('tasks, runs and reports may have aliases and nulls', async () => {
    const { fleet, client, publish, join } = await open();
    await join('ann', {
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
    await join('ann', { ms: 0 });
    await publish('a', { defaults: '0.3' });
    await fleet.advance(1000);
    expect((await client.task('a'))?.defaults).toBeUndefined();
    expect(fleet.seen('message.malformed')).toHaveLength(1);
    await fleet.close();
  });
});
