// Cancelling a task in each state and the effect on its dependents; stopping and draining an agent.
import { capability } from '../../../src/core/worker/capability.js';
import { eventually } from '../../support/eventually.js';
import { type World, world } from '../../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterAll(() => w.close());

describe('cancel', () => {
  it('ends a queued task, which never runs', async () => {
    const task = await w.client.submit('unoffered', {});
    expect(await w.client.cancel(task)).toEqual({ cancelled: true, state: 'cancelled', descendants: 0 });
    await expect(w.client.result(task)).rejects.toMatchObject({ code: 'TASK_CANCELLED' });
    expect(await w.client.cancel(task)).toEqual({ cancelled: false, state: 'cancelled', descendants: 0 });
    await expect(w.client.cancel('nobody')).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
  });

  it('ends a whole run before any of its tasks can start, and counts them all', async () => {
    const names = Array.from({ length: 120 }, (_, n) => `n${n}`);
    const tasks = names.map((key) => ({ key, capability: 'nobody' }));
    const notify = { key: 'notify', capability: 'note', after: [{ task: 'n0', on_failure: 'continue' as const }] };
    await w.join(
      'noter',
      capability('note').handle(() => 'noted'),
    );
    const run = await w.client.run({ tasks: [...tasks, notify] });
    expect(await w.client.cancelRun(run.id)).toBe(121);
    expect((await w.client.task(`${run.id}.notify`))?.status).toBe('cancelled');
  });

  it('submits a dependent task once, however often that is repeated', async () => {
    const first = await w.client.submit('unoffered', {});
    const run = await w.client.run({ tasks: [{ key: 'a', capability: 'unoffered' }] });
    const again = () => w.client.submit('unoffered', {}, { after: [`${run.id}.a`], idempotencyKey: 'next' });
    expect((await again()).id).toBe((await again()).id);
    const other = w.client.submit('unoffered', { n: 2 }, { after: [`${run.id}.a`], idempotencyKey: 'next' });
    await expect(other).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
    const taken = { key: 'a', after: [`${run.id}.a`], idempotencyKey: 'other' };
    await expect(w.client.submit('unoffered', {}, taken)).rejects.toMatchObject({ code: 'DUPLICATE_TASK' });
    await w.client.cancelRun(run.id);
    await w.client.cancel(first);
  });

  it('ends a blocked task, and applies failure rules to its dependents transitively', async () => {
    await w.join(
      'hand',
      capability('do').handle((_, context) => context.key),
    );
    const run = await w.client.run({
      tasks: [
        { key: 'gate', capability: 'do', constraints: { requires_approval: true } },
        { key: 'middle', capability: 'do', after: ['gate'] },
        { key: 'fails', capability: 'do', after: ['middle'] },
        { key: 'skips', capability: 'do', after: [{ task: 'middle', on_failure: 'skip' }] },
        { key: 'goes-on', capability: 'do', after: [{ task: 'middle', on_failure: 'continue' }] },
        { key: 'after-skip', capability: 'do', after: ['skips'] },
      ],
    });
    expect(await w.client.cancel(`${run.id}.middle`)).toMatchObject({ cancelled: true });
    expect(await w.client.result(`${run.id}.goes-on`)).toBe('goes-on');
    await w.client.approve(`${run.id}.gate`);
    expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'failed' });
    const states = Object.fromEntries(
      (await w.client.tasks({ run: run.id })).map((task) => [task.key, `${task.status} ${task.reason ?? ''}`.trim()]),
    );
    expect(states).toEqual({
      gate: 'completed',
      middle: 'cancelled cancelled_by_request',
      fails: 'cancelled dependency_cancelled',
      skips: 'cancelled dependency_skipped',
      'goes-on': 'completed',
      'after-skip': 'cancelled dependency_cancelled',
    });
  });

  it('stops a task in another process through its signal', async () => {
    await w.spawnAgent('far', { can: ['wait'] });
    const task = await w.client.submit('wait', { untilStopped: true });
    await w.until('task.started', { task: task.id });
    expect(await w.client.cancel(task)).toEqual({ cancelled: true, state: 'cancelled', descendants: 0 });
    expect(await w.until('task.progressed', { task: task.id })).toMatchObject({ note: 'TASK_CANCELLED' });
    expect(await w.client.outcome(task)).toMatchObject({ status: 'cancelled', reason: 'cancelled_by_request' });
    // Its slot is free again.
    expect(await w.client.result(await w.client.submit('wait', { say: 'next' }))).toMatchObject({ say: 'next' });
  });

  it('ends all unfinished tasks of a run', async () => {
    const run = await w.client.run({
      tasks: Array.from({ length: 120 }, (_, i) => ({ key: `t${i}`, capability: 'unoffered' })),
    });
    expect(await w.client.cancelRun(run.id)).toBe(120);
    expect(await w.client.runOutcome(run.id)).toMatchObject({ status: 'failed' });
  });
});

describe('an agent', () => {
  it('that stops hands back unfinished tasks without using an attempt', async () => {
    const quick = { ...w.settings, MUSTER_DRAIN_MS: 50 };
    const { agent } = await import('../../../src/app/agent/define.js');
    const aborted: unknown[] = [];
    let hasBegun = false;
    const patient = capability('relay').handle(
      (_, context) =>
        new Promise((_resolve, reject) => {
          hasBegun = true;
          context.signal.addEventListener('abort', () => {
            aborted.push(context.signal.reason);
            reject(context.signal.reason);
          });
        }),
    );
    const first = await agent('runner-1', patient).start({ settings: quick });
    const task = await w.client.submit('relay', {}, { retry: { max_attempts: 2 } });
    await eventually(
      () => hasBegun,
      (begun) => begun,
    );
    await first.stop();
    expect(aborted).toHaveLength(1);
    expect(await w.client.task(task.id)).toMatchObject({ failed_attempts: 0, lost_attempts: 0 });

    const second = await w.join(
      'runner-2',
      capability('relay').handle(() => 'arrived'),
    );
    expect(await w.client.outcome(task)).toMatchObject({ status: 'completed', attempt: 2, output: 'arrived' });
    expect(await w.client.task(task.id)).toMatchObject({ failed_attempts: 0, agent: second.instance.id });
    expect((await w.client.agents({ include_offline: true })).map((match) => match.agent.agent_id)).not.toContain(
      'runner-1',
    );
  });

  it('that drains finishes its running tasks and leaves new tasks to another agent', async () => {
    let finish: (said: string) => void = () => {};
    const leaving = await w.join(
      'leaver',
      capability('shift').handle(
        () =>
          new Promise<string>((resolve) => {
            finish = resolve;
          }),
      ),
      { concurrency: 1 },
    );
    const mine = await w.client.submit('shift');
    await w.until('task.started', { task: mine.id });
    const next = await w.client.submit('shift');
    // Drain through the registry, as an operator does.
    await w.client.instance.ports.agents.setDraining('leaver', true);
    // A manager may announce the drain before the agent is notified.
    await w.until('agent.draining', { agent: 'leaver', source: leaving.instance.id });
    finish('my last');
    expect(await w.client.result(mine)).toBe('my last');
    await eventually(
      () => leaving.busy,
      (busy) => busy === 0,
    );
    expect((await w.client.task(next.id))?.attempt).toBe(0);

    await w.join(
      'successor',
      capability('shift').handle(() => 'taken over'),
    );
    expect(await w.client.outcome(next)).toMatchObject({ output: 'taken over', attempt: 1 });
  });

  it('that drains itself updates the registry, and gets no requests until it resumes', async () => {
    const { agents } = w.client.instance.ports;
    const ask = capability('ask').handle((_, context) => context.agent);
    const [ann] = [await w.join('ann', ask), await w.join('bob', ask)];
    await ann.drain();
    const ofAnn = async () => (await agents.all()).find(({ agent_id }) => agent_id === 'ann');
    expect((await ofAnn())?.draining).toBe(true);
    const registry = await w.client.instance.agents();
    await registry.refresh();
    for (let i = 0; i < 5; i++) expect(await w.client.request('ask', 'ask')).toBe('bob');
    ann.resume();
    await eventually(ofAnn, (found) => found?.draining === false);
    const task = await w.client.submit('ask', {}, { assignedTo: 'ann' });
    expect(await w.client.result(task)).toBe('ann');
  });

  it('rejects requests while draining: the caller falls back, or gets an error if it named the agent', async () => {
    const tell = capability('tell').handle((_, context) => context.agent);
    const [cat] = [await w.join('cat', tell), await w.join('dan', tell)];
    await cat.drain();
    // The drain is not announced, so the callers' view of the agent is stale.
    await w.redis.srem(`${w.prefix}:draining`, 'cat');
    await (await w.client.instance.agents()).refresh();
    for (let i = 0; i < 5; i++) expect(await w.client.request('tell', 'tell')).toBe('dan');
    await expect(w.client.request('cat', 'tell')).rejects.toThrow(
      "Agent 'cat' is not accepting requests: it is draining",
    );
  });

  it('keeps draining when it rejoins after the registry dropped it', async () => {
    const { agents } = w.client.instance.ports;
    const eve = await w.join(
      'eve',
      capability('answer').handle(() => 'yes'),
    );
    await eve.drain();
    // Simulates an outage during which its lease expired.
    await agents.leave('eve', eve.instance.id, 'lease_expired');
    await eventually(
      async () => (await agents.all()).find(({ agent_id }) => agent_id === 'eve'),
      (found) => found?.status !== undefined && found.status !== 'offline' && found.draining,
      { withinMs: 30_000 },
    );
  });
});
