// The delay ladder on RabbitMQ, and retries that use it: without a manager, with a lost message, and in bulk.

import { delayQueues } from '../../../src/base/bus/topology.js';
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { inTurns } from '../../support/in-turns.js';
import { type World, world } from '../../support/world.js';
import { testLadder } from './delay-ladder.suite.js';

testLadder('RabbitMQ', async () => {
  // No manager, because it would declare a queue for parked messages.
  const w = await world();
  return { bus: w.client.instance.ports.bus, prefix: w.prefix, close: () => w.close() };
});

/** Fails until attempt number `succeeds`, and records when each attempt ran. */
const stumbling = (name: string, succeeds: number, ran: number[] = []) =>
  capability(name).handle((_, { attempt }) => {
    ran.push(Date.now());
    if (attempt < succeeds) throw Object.assign(new Error('not yet'), { code: 'NOT_YET' });
    return attempt;
  });

/** The jitter is nearly the maximum: 0.999 of 1,500 ms gives a wait of 1,400 ms. */
const DRAWN = 0.999;
const waits = (ms: number) => ({ retry: { max_attempts: 9, base_ms: ms, cap_ms: ms } });

describe('a retry', () => {
  let w: World;
  beforeEach(async () => {
    w = await world({ random: () => DRAWN });
  });
  afterEach(() => w.close());

  it('returns on time without a manager, and the message records where it waited', async () => {
    const manager = await w.spawnManager();
    const ran: number[] = [];
    await w.join('climber', stumbling('climb', 4, ran), {}, { MUSTER_ASSIGN: 'off' });
    await w.join('addressee', stumbling('read', 2));
    await manager.kill();
    const [task, letter] = await Promise.all([
      w.client.submit('climb', {}, waits(1500)),
      w.client.submit('read', {}, { ...waits(1500), assignedTo: 'addressee' }),
    ]);
    expect(await w.client.result(task)).toBe(4);
    expect(await w.client.result(letter)).toBe(2);
    expect(w.seen('task.retrying', { task: task.id }).map(({ after_ms }) => after_ms)).toEqual([1400, 1400, 1400]);
    const waited = ran.slice(1).map((at, i) => at - ran[i]!);
    for (const ms of waited) expect(ms).toBeGreaterThan(1400 - 60);
    const sent = w.seen('task.dispatched', { task: task.id });
    expect(sent.map(({ exchange }) => exchange.replace(w.prefix, ''))).toEqual(['.task', ...Array(3).fill('.delay.3')]);
  });

  it('whose message the broker lost runs two seconds late', async () => {
    await w.manager();
    await w.join('loser', stumbling('lose', 2));
    const channel = await (await w.amqp()).createChannel();
    // It spends its whole time in one queue.
    const task = await w.client.submit('lose', {}, waits(6500));
    await w.until('task.dispatched', (sent) => sent.task === task.id && sent.exchange.includes('delay'));
    const due = Date.parse((await w.client.task(task.id))!.due_at!);
    let lost = 0;
    for (const queue of delayQueues(w.prefix)) lost += (await channel.purgeQueue(queue)).messageCount;
    expect(lost).toBe(1);
    expect(await w.client.result(task)).toBe(2);
    expect(Date.now() - due).toBeGreaterThanOrEqual(1900);
    await channel.close();
  });

  it('that waits in a long queue is not sent twice', async () => {
    await w.manager();
    const busy = await w.join('busy', stumbling('queue', 2));
    const task = await w.client.submit('queue', {}, waits(1000));
    await w.until('task.dispatched', (sent) => sent.task === task.id && sent.exchange.includes('delay'));
    await busy.stop();
    await w.client.submit('queue');
    // Checked when two seconds late, then left in its queue for ten minutes.
    await eventually(
      () => w.redis.zscore(`${w.prefix}:ready:p2`, task.id),
      (at) => Number(at) > Date.now() + 500_000,
      { withinMs: 40_000 },
    );
    expect(w.seen('task.dispatched', { task: task.id })).toHaveLength(2);
    await w.join('next', stumbling('queue', 1));
    expect(await w.client.result(task)).toBe(2);
  });

  it('that was cancelled during its backoff is dropped when it returns', async () => {
    await w.manager();
    const ran: number[] = [];
    await w.join('quitter', stumbling('quit', 2, ran));
    const task = await w.client.submit('quit', {}, waits(3000));
    await w.until('task.dispatched', (sent) => sent.task === task.id && sent.exchange.includes('delay'));
    await w.client.cancel(task.id);
    expect(await w.client.outcome(task)).toMatchObject({ status: 'cancelled', attempt: 1 });
    await w.until('task.duplicate', { task: task.id, state: 'cancelled' });
    expect(ran).toHaveLength(1);
  });

  it('waiting among 5,000 costs an idle agent nothing', async () => {
    await w.manager();
    let ran = 0;
    const wait = capability('wait', { ...waits(3_000_000), breaker: false }).handle((input) => {
      ran += 1;
      if (input === 'at once') return 'done';
      throw new Error('later');
    });
    await w.join('idler', wait, { concurrency: 50, fetchMode: 'push' });
    const count = 5000;
    await inTurns(Array(count).fill('wait'), (name) => w.client.submit(name, {}));
    const { bus } = w.client.instance.ports;
    const depth = async () => {
      const queues = await Promise.all(delayQueues(w.prefix).map((queue) => bus.inspect(queue)));
      return queues.reduce((sum, queue) => sum + (queue?.messages ?? 0), 0);
    };
    await eventually(depth, (waiting) => waiting === count, { withinMs: 180_000, everyMs: 500 });
    const heard = w.events.length;
    for (let i = 0; i < 20; i++) expect(await w.client.result(await w.client.submit('wait', 'at once'))).toBe('done');
    // The agent received only these twenty.
    const since = w.events.slice(heard).map(({ event }) => event);
    expect(since.filter((event) => event === 'task.started')).toHaveLength(20);
    expect(since).not.toContain('task.duplicate');
    expect(ran).toBe(count + 20);
    expect(await depth()).toBe(count);
  }, 240_000);
});
