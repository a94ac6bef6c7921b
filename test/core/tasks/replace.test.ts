// Invariant: with `unique.replace`, the newest submission wins, and its code never runs beside that of an older one.

import { capability, type RunOptions, workflow } from 'muster';
import { audit } from '../../../src/modules/views/audit/run.js';
import {
  DAY,
  delay,
  final,
  offer,
  outcome,
  replay,
  result,
  useManualWorld,
  why,
  world,
} from '../worker/manual-workflows.js';

useManualWorld();

const unique = { key: 'mobile', replace: true };
const log: string[] = [];
beforeEach(() => log.splice(0));

/** Ignores its signal, like a child process that is left running. */
const work = capability('work').handle(async (input) => {
  const { name, ms = 0, fails = false } = input as { name: string; ms?: number; fails?: boolean };
  log.push(`${name} starts`);
  await delay(ms);
  log.push(`${name} returns`);
  if (fails) throw final('no');
  return name;
});
const parent = capability('parent').handle((input, context) => context.subtask('child', 'work', input));

async function submit(name: string, input: object, options = {}): Promise<string> {
  const { id } = await world.until(world.client.submit(name, input, { unique, ...options }));
  await world.advance(100);
  return id;
}

async function run(id: string, tasks: RunOptions['tasks'], options: Partial<RunOptions> = {}) {
  const handle = await world.until(world.client.run({ id, unique, tasks, ...options }));
  await world.advance(100);
  return handle;
}

const step = (key: string, parameters: object, more = {}) => ({
  key,
  capability: 'work',
  parameters: { ...parameters },
  ...more,
});
const finished = (id: string) => world.until(world.client.runOutcome(id));

describe('a task', () => {
  it('waits for the handler of a descendant of its predecessor, however long that ignores its signal', async () => {
    await offer(work, parent);
    const old = await submit('parent', { name: 'old', ms: 100_000 });
    const next = await submit('parent', { name: 'new' });
    expect(await outcome(old)).toMatchObject({ status: 'cancelled', reason: 'replaced' });
    await world.advance(60_000);
    expect(await why(next)).toMatchObject({
      reason: 'blocked_on_replaced',
      sentence: expect.stringContaining('has not returned'),
    });
    await result(next);
    expect(log).toEqual(['old starts', 'old returns', 'new starts', 'new returns']);
  });

  it('also waits for the first of three, and the second never starts', async () => {
    await offer(work);
    await submit('work', { name: 'a', ms: 5000 });
    const second = await submit('work', { name: 'b' });
    await result(await submit('work', { name: 'c' }));
    expect(await outcome(second)).toMatchObject({ reason: 'replaced', attempt: 0 });
    expect(log).toEqual(['a starts', 'a returns', 'c starts', 'c returns']);
  });

  it('waits for a predecessor that an operator has just cancelled', async () => {
    await offer(work);
    await world.until(world.client.cancel(await submit('work', { name: 'a', ms: 5000 })));
    await result(await submit('work', { name: 'b' }));
    expect(log).toEqual(['a starts', 'a returns', 'b starts', 'b returns']);
  });

  it('replaces a holder that was submitted without `replace`', async () => {
    await offer(work);
    await submit('work', { name: 'a', ms: 5000 }, { unique: { key: unique.key } });
    const began = world.clock.now();
    await result(await submit('work', { name: 'b' }));
    expect(log).toEqual(['a starts', 'a returns', 'b starts', 'b returns']);
    expect(world.clock.now() - began).toBeLessThan(10_000);
  });

  it('waits for the compensation of its predecessor', async () => {
    const deploy = workflow('deploy', async (input, flow) => {
      const { name, ms } = input as { name: string; ms: number };
      const undo = () => delay(5000).then(() => void log.push(`${name} undone`));
      await flow.step('push', () => log.push(`${name} pushed`), { undo });
      await flow.sleep('soak', ms);
    });
    await offer(deploy);
    await submit('deploy', { name: 'a', ms: 600_000 });
    await result(await submit('deploy', { name: 'b', ms: 1 }));
    expect(log).toEqual(['a pushed', 'a undone', 'b pushed']);
  });

  it('is not replaced by a repeat of an older submission', async () => {
    await offer(work);
    const submitOld = () => submit('work', { name: 'a' }, { idempotencyKey: 'a', delayMs: 60_000 });
    const old = await submitOld();
    const next = await submit('work', { name: 'b', ms: 5000 });
    expect(await submitOld()).toBe(old);
    expect(await result(next)).toBe('b');
  });

  it('is not replaced by a repeat of an older submission that has expired', async () => {
    await offer(work);
    const submitOld = () => submit('work', { name: 'a' }, { idempotencyKey: 'a' });
    await submitOld();
    await world.advance(DAY + 60_000);
    const next = await submit('work', { name: 'b', ms: 5000 });
    expect(await submitOld()).toBe(next);
    await result(next);
    expect(log).toEqual(['a starts', 'a returns', 'b starts', 'b returns']);
  });

  it('wins in the order of publication, even if an older one is published again', async () => {
    await offer(work);
    for (const name of ['a', 'b', 'c', 'a']) {
      const body = Buffer.from(
        JSON.stringify({ id: name, capability: 'work', parameters: { name, ms: 5000 }, unique }),
      );
      const message = { exchange: 'muster.task', routingKey: 'task.work.p2', body };
      await world.until(world.client.instance.ports.bus.publish(message));
      await world.advance(500);
    }
    await result('c');
    expect(log).toEqual(['a starts', 'a returns', 'c starts', 'c returns']);
  });

  it('survives when it replaces the task that submits it', async () => {
    const poll = capability('poll').handle(async (input, { client }) => {
      const { round } = input as { round: number };
      if (round === 1) await client.submit('poll', { round: 2 }, { unique });
      log.push(`round ${round}`);
    });
    await offer(poll);
    await submit('poll', { round: 1 });
    await world.advance(5000);
    expect(log).toEqual(['round 1', 'round 2']);
  });

  it("leaves another tenant's task alone", async () => {
    await offer(work);
    const other = await submit('work', { name: 'a', ms: 5000 }, { tenant: 'acme' });
    await submit('work', { name: 'b' }, { tenant: 'globex' });
    expect(await result(other)).toBe('a');
  });

  it('supersedes the dead letter of its predecessor', async () => {
    await offer(work);
    const dead = await submit('work', { name: 'a', fails: true });
    await world.advance(5000);
    await result(await submit('work', { name: 'b' }));
    expect(JSON.stringify(await replay(dead))).toContain('was replaced by');
    expect(await outcome(dead)).toMatchObject({ status: 'dead' });
  });

  it.each([{ for: 60 }, { debounceMs: 10 }])('cannot also have %j', async (more) => {
    await expect(world.client.submit('work', {}, { unique: { ...unique, ...more } })).rejects.toThrow('unique.replace');
  });
});

describe('a run', () => {
  it("withdraws its predecessor's approvals, and starts after its handlers", async () => {
    await offer(work);
    const night = (name: string, ms: number) => [
      step('test', { name, ms }),
      step('ask', { name: 'ask' }, { requiresApproval: true }),
      step('pr', { name: 'pr' }, { after: ['test', 'ask'] }),
    ];
    await run('monday', night('monday', 5000));
    await run('tuesday', night('tuesday', 0));
    const asking = await world.until(world.client.instance.ports.tasks.list({ states: ['blocked'], limit: 10 }));
    expect(asking.map(({ id }) => id).sort()).toEqual(['tuesday.ask', 'tuesday.pr', 'tuesday.test']);
    expect(await world.client.runState('monday')).toMatchObject({ status: 'failed', replaced_by: 'tuesday' });
    expect(await outcome('monday.pr')).toMatchObject({ status: 'cancelled', reason: 'replaced' });
    await world.until(world.client.approve('tuesday.ask'));
    expect(await why('tuesday')).toMatchObject({ reason: 'blocked_on_replaced' });
    expect((await world.until(audit(world.client.instance, { queues: false, repair: true }))).findings).toEqual([]);
    expect(await finished('tuesday')).toMatchObject({ status: 'completed' });
    expect(log.slice(0, 2)).toEqual(['monday starts', 'monday returns']);
  });

  it('holds back a task that continues after a cancelled one', async () => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms: 5000 })]);
    await run('b', [step('x', { name: 'never' }), step('y', { name: 'b' }, { after: ['x'], onFailure: 'continue' })]);
    await world.until(world.client.cancel('b.x'));
    await finished('b');
    expect(log).toEqual(['a starts', 'a returns', 'b starts', 'b returns']);
  });

  it.each([
    ['skipped', () => world.client.skip('a.x', { reason: 'stuck' })],
    ['completed', () => world.client.complete('a.x', 'a', { reason: 'stuck' })],
  ])('waits for the handler of a task that an operator has %s', async (_, resolve) => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms: 100_000 })]);
    await world.until(resolve());
    await run('b', [step('x', { name: 'b' })]);
    await finished('b');
    expect(log).toEqual(['a starts', 'a returns', 'b starts', 'b returns']);
  });

  it.each([0, 5000])('accepts no further task once a newer one has its key (its task takes %d ms)', async (ms) => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms })]);
    await run('b', [step('x', { name: 'b' })]);
    const added = world.client.submit('work', { name: 'late' }, { after: ['a.x'], onFailure: 'continue' });
    await expect(world.until(added)).rejects.toThrow("run 'a' was replaced by 'b'");
  });

  it('counts the wait for its predecessor towards an expiration', async () => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms: 25_000 })]);
    await run('b', [step('x', { name: 'b' }, { expirationMs: 1000 })]);
    expect(await outcome('b.x')).toMatchObject({ error: { code: 'EXPIRED' } });
    expect(log).toEqual(['a starts']);
  });

  it('can be stored in several calls', async () => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms: 5000 })]);
    const many = Array.from({ length: 510 }, (_, i) => ({ key: `t${i}`, capability: 'unoffered' }));
    await run('b', many);
    const count = async (state: 'blocked') =>
      (await world.client.tasks({ run: 'b', states: [state], limit: 600 })).length;
    expect(await count('blocked')).toBe(510);
    await world.advance(7000);
    expect(await count('blocked')).toBe(0);
  });

  it('supersedes the dead letters of a predecessor that has ended', async () => {
    await offer(work);
    await run('a', [step('x', { name: 'a', fails: true })]);
    await world.advance(5000);
    await run('b', [step('x', { name: 'b' })]);
    await finished('b');
    expect(JSON.stringify(await replay('a.x'))).toContain("run 'a' was replaced by 'b'");
    await expect(world.until(world.client.skip('a.x', { reason: 'flaky' }))).rejects.toThrow('replaced');
    expect(await outcome('a.x')).toMatchObject({ status: 'dead' });
  });

  it('without `replace`, returns the holder of its key, also when it is repeated later', async () => {
    await offer(work);
    const plain = { unique: { key: 'mobile' } };
    const tasks = [step('x', { name: 'a', ms: 5000 })];
    await run('a', tasks, plain);
    expect(await run('b', tasks, plain)).toEqual({ id: 'a', tasks: ['a.x'], deduplicated: true });
    await finished('a');
    expect(await run('b', tasks, plain)).toMatchObject({ id: 'a', deduplicated: true });
    expect(await run('c', tasks, plain)).toEqual({ id: 'c', tasks: ['c.x'] });
  });

  it("leaves another tenant's run alone", async () => {
    await offer(work);
    await run('a', [step('x', { name: 'a', ms: 5000 }, { tenant: 'acme' })]);
    await run('b', [step('x', { name: 'b' }, { tenant: 'globex' })]);
    expect(await finished('a')).toMatchObject({ status: 'completed' });
  });
});

describe('a published run', () => {
  const publish = (messageId: string | undefined, fields: object) => {
    const body = Buffer.from(JSON.stringify({ unique, tasks: [step('x', { name: 'x', ms: 5000 })], ...fields }));
    return world.until(
      world.client.instance.ports.bus.publish({ exchange: 'muster.submit', routingKey: 'run', body, messageId }),
    );
  };
  const statuses = async (...ids: string[]) =>
    Promise.all(ids.map(async (id) => (await world.client.instance.ports.tasks.findRun(id))?.status));

  it('wins in the order of publication, even if an older one is published again', async () => {
    await offer(work);
    for (const id of ['a', 'b', 'c', 'a']) await publish(undefined, { id });
    await world.advance(20_000);
    expect(await statuses('a', 'b', 'c')).toEqual(['failed', 'failed', 'completed']);
  });

  it('neither runs again nor replaces a newer one after its record has expired', async () => {
    await offer(work);
    await publish(undefined, { id: 'a' });
    await world.advance(DAY + 60_000);
    for (const id of ['a', 'b', 'a']) await publish(undefined, { id });
    await world.advance(20_000);
    expect(await statuses('a', 'b')).toEqual([undefined, 'completed']);
    expect(log).toHaveLength(4);
  });

  it('is not stored from its original, which any manager may take', async () => {
    const { bus } = world.client.instance.ports;
    const body = Buffer.from(JSON.stringify({ id: 'a', unique, tasks: [step('x', {})] }));
    await world.until(bus.publish({ exchange: '', routingKey: 'muster.submit', body }));
    await world.advance(900);
    expect(await statuses('a')).toEqual([undefined]);
    // The manager publishes it again, and so makes the copy.
    await world.advance(5000);
    expect(await statuses('a')).toEqual(['running']);
  });

  it('becomes a dead letter without an id, because a redelivery would count as newer', async () => {
    await publish(undefined, {});
    await world.advance(5000);
    const { items } = await world.until(world.client.deadLetters.list());
    expect(items.map(({ error }) => error.message)).toEqual([expect.stringContaining('message_id')]);
  });
});
