// Redis loses all its data. With PostgreSQL, everything that was acknowledged about a workflow still holds.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { capability } from '../../src/core/worker/capability.js';
import { workflow } from '../../src/core/workflows/flow/workflow.js';
import { freePorts } from '../../src/interfaces/local/ports.js';
import { type Services, startServices } from '../../src/interfaces/local/services.js';
import { audit } from '../../src/modules/views/audit/run.js';
import { eventually } from '../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../support/postgres.js';
import { type World, world } from '../support/world.js';

jest.setTimeout(90_000);

type Waits = 'event' | 'inbox' | 'approval' | 'task' | 'failure' | 'nothing';

/** `effects`: what was done for each name, in order. */
function trips() {
  const effects: Record<string, string[]> = {};
  const note = (name: string, effect: string): null => {
    effects[name] = [...(effects[name] ?? []), effect];
    return null;
  };
  const trip = workflow('trip', async ({ name, waits }: { name: string; waits: Waits }, flow) => {
    await flow.step('book', () => note(name, 'book'), { undo: () => note(name, 'undo') });
    if (waits === 'event') return flow.event('paid');
    if (waits === 'inbox') return [await flow.inbox('chat').receive(), await flow.inbox('chat').receive()];
    if (waits === 'approval') return flow.approval('go', { question: 'Go?' });
    if (waits === 'task') return flow.task('pack', 'pack', {}, { requiresApproval: true });
    if (waits === 'failure') throw Object.assign(new Error('No seats'), { retryable: false });
    return 'booked';
  });
  return { effects, offers: [trip, capability('pack').handle(() => 'packed')], trip };
}

describeWithPostgres('after Redis has lost everything', () => {
  let services: Services;
  let directory: string;
  let w: World;
  beforeAll(async () => {
    directory = mkdtempSync(join(tmpdir(), 'muster-redis-lost-'));
    services = await startServices({ directory, rabbitmq: false });
  }, 120_000);
  afterAll(async () => {
    await services.stop();
    rmSync(directory, { recursive: true, force: true });
  }, 30_000);
  const open = async (url: string): Promise<void> => {
    w = await world({ redisUrl: services.redisUrl, settings: { MUSTER_POSTGRES_URL: url } });
  };
  afterEach(() => w.close(), 60_000);

  const submit = (name: string, waits: Waits, options = {}) =>
    w.client.submit('trip', { name, waits }, { idempotencyKey: name, ...options });
  const reaches = (task: { id: string } | string, status: string) =>
    eventually(
      () => w.client.task(typeof task === 'string' ? task : task.id),
      (found) => found?.status === status,
    );

  it('a fork continues, even if it had not started, and its original can be forked again', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    await w.manager();
    const ann = await w.join('ann', offers);
    const original = await submit('original', 'event', { budget: { usd: 2 } });
    await w.client.workflows.send(original, 'paid', 1);
    await w.client.result(original);
    await ann.stop();
    const before = await w.client.workflows.fork(original, 'book');
    await w.redis.flushall();
    await w.until('workflow.recovered', { workflow: before.id });
    const after = await w.client.workflows.fork(original, 'book');
    await w.join('bob', offers);
    for (const fork of [before, after]) {
      await w.client.workflows.send(fork, 'paid', 2);
      expect(await w.client.result(fork)).toBe(2);
      expect((await w.client.instance.ports.budgets.find(fork.id))!.limits).toEqual({ usd: 2 });
    }
    expect(effects).toEqual({ original: ['book'] });
  });

  it('a debounced workflow is restored with its latest input', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    await w.manager();
    await w.join('ann', offers);
    const unique = { key: 'trip', debounceMs: 3_600_000 };
    const first = await w.client.submit('trip', { name: 'first', waits: 'nothing' }, { unique });
    await w.client.submit('trip', { name: 'latest', waits: 'nothing' }, { unique });
    await w.redis.flushall();
    await w.until('workflow.recovered', { workflow: first.id });
    await reaches(first, 'completed');
    expect(effects).toEqual({ latest: ['book'] });
  });

  it('a manager resumes workflows in every state, and compensates those that ended', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    const { client } = w;
    await w.manager();
    const agent = await w.join('ann', offers);
    const [sent, approved, subtask, cancelled, failed, completed] = await Promise.all([
      submit('sent', 'event'),
      submit('approved', 'approval'),
      submit('subtask', 'task'),
      submit('cancelled', 'event', { limits: ['hotel'] }),
      submit('failed', 'failure'),
      submit('completed', 'nothing'),
    ]);
    const run = await client.run({
      tasks: [
        { key: 'pack', capability: 'pack' },
        { key: 'begun', capability: 'trip', parameters: { name: 'begun', waits: 'event' }, after: ['pack'] },
        { key: 'next', capability: 'trip', parameters: { name: 'next', waits: 'nothing' }, after: ['begun'] },
        { key: 'gate', capability: 'pack', constraints: { requires_approval: true } },
        { key: 'held', capability: 'trip', parameters: { name: 'held', waits: 'nothing' }, after: ['gate'] },
      ],
    });
    const [, begun, next, , held] = run.tasks as string[];
    await Promise.all([sent, approved, subtask, cancelled, begun!].map((task) => reaches(task, 'suspended')));
    await Promise.all([reaches(`${failed.id}.undo-1`, 'completed'), reaches(completed, 'completed')]);
    await agent.stop();

    await client.workflows.send(sent, 'paid', 'cash');
    await client.approve(approved);
    await client.cancel(cancelled);
    const gated = await submit('gated', 'nothing', { requiresApproval: true });
    const allowed = await submit('allowed', 'nothing', { requiresApproval: true });
    await client.approve(allowed);
    const dropped = await submit('dropped', 'nothing');
    await client.cancel(dropped);
    const notBefore = new Date(Date.now() + 3_600_000);
    const later = await submit('later', 'nothing', { notBefore });
    const packing = (await client.workflows.getState(subtask))!.doing[0]!.task!;

    await w.redis.flushall();
    for (const { id } of [sent, approved, subtask, gated, allowed, later])
      await w.until('workflow.recovered', { workflow: id, as: 'running' });
    await w.until('workflow.recovered', { workflow: cancelled.id, as: 'cancelled' });
    await w.until('workflow.recovered', { workflow: held!, as: 'held' });
    await w.join('bob', offers);
    expect(await Promise.all([sent, approved, allowed].map((task) => client.result(task)))).toEqual([
      'cash',
      true,
      'booked',
    ]);
    await reaches(packing, 'blocked');
    await client.approve(packing);
    expect(await client.result(subtask)).toBe('packed');
    await reaches(`${cancelled.id}.undo-1`, 'completed');
    expect(await client.task(`${cancelled.id}.undo-1`)).toMatchObject({ limits: ['hotel'] });
    expect(await client.task(later.id)).toMatchObject({ status: 'scheduled', due_at: notBefore.toISOString() });
    for (const id of [gated.id, held!, next!]) expect(await client.task(id)).toMatchObject({ status: 'blocked' });
    await client.workflows.send(begun!, 'paid');
    await client.approve(gated);
    await Promise.all([client.result(next!), client.result(gated)]);
    expect(await client.outcome(dropped)).toMatchObject({ status: 'cancelled' });
    const once = ['sent', 'approved', 'subtask', 'completed', 'begun', 'next', 'gated', 'allowed'];
    expect(effects).toEqual({
      ...Object.fromEntries(once.map((name) => [name, ['book']])),
      cancelled: ['book', 'undo'],
      failed: ['book', 'undo'],
    });
    const started = w.seen('workflow.started').map(({ workflow }) => workflow);
    expect(started).toEqual([...new Set(started)]);
    expect((await audit(client.instance, { queues: false })).findings).toEqual([]);
  });

  it('the error of a workflow that became untrusted is still marked', async () => {
    await open(await postgresUrl());
    const read = workflow('read', async (_, flow) => {
      await flow.step('browse', () => flow.context.markUntrusted('web'));
      throw Object.assign(new Error('page'), { retryable: false });
    });
    const agent = await w.join('ann', [read]);
    const task = await w.client.submit('read');
    await w.until('workflow.ended', { workflow: task.id });
    await agent.stop();
    await w.redis.flushall();
    expect(await w.client.outcome(task)).toMatchObject({ error: { message: 'page' }, untrusted: { source: 'web' } });
  });

  it('callers continue immediately, without a manager or an agent', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    const agent = await w.join('ann', offers);
    const chat = { workflow: 'trip', key: 'chat', input: { name: 'chat', waits: 'inbox' } };
    const conversation = await w.client.workflows.postOrStart(chat, 'chat', 'hello');
    const [sent, approved, refused, cancelled, repeated, audited, failed, completed] = await Promise.all([
      submit('sent', 'event'),
      submit('approved', 'approval'),
      submit('refused', 'approval'),
      submit('cancelled', 'event'),
      submit('repeated', 'event'),
      submit('audited', 'event'),
      submit('failed', 'failure'),
      submit('completed', 'nothing'),
    ]);
    const spec = {
      idempotency_key: 'run',
      tasks: [
        { key: 'trip', capability: 'trip', parameters: { name: 'in-run', waits: 'event' } },
        { key: 'pack', capability: 'pack', after: ['trip'] },
      ],
    };
    const run = await w.client.run(spec);
    const waiting = [sent, approved, refused, cancelled, repeated, audited, conversation, run.tasks[0]!];
    await Promise.all(waiting.map((task) => reaches(task, 'suspended')));
    await Promise.all([reaches(`${failed.id}.undo-1`, 'completed'), reaches(completed, 'completed')]);
    await agent.stop();
    const before = await Promise.all([sent, approved, completed].map((task) => w.client.workflows.getState(task)));

    await w.redis.flushall();
    // It has never seen an agent offer the workflow.
    const client = await w.connect('new');
    const { workflows } = client;
    for (const { workflow_id, status, phase, doing } of before.map((state) => state!))
      expect(await workflows.getState(workflow_id)).toMatchObject({ status, phase, doing });
    expect(await workflows.getState(failed)).toMatchObject({ phase: 'failed', error: { message: 'No seats' } });
    expect(await workflows.send(sent, 'paid', 'card')).toBe(true);
    await expect(workflows.send(completed, 'paid')).rejects.toMatchObject({ code: 'WORKFLOW_ENDED' });
    expect(await client.approve(approved, { question: 'Stay?' })).toBe(false);
    expect([await client.approve(approved), await client.refuse(approved, { reason: 'late' })]).toEqual([true, false]);
    expect(await client.refuse(refused, { reason: 'no' })).toBe(true);
    expect(await client.cancel(cancelled)).toEqual({ cancelled: true, state: 'cancelled', descendants: 0 });
    expect(await client.cancel(completed)).toEqual({ cancelled: false, state: 'completed', descendants: 0 });
    expect(await workflows.postOrStart(chat, 'chat', 'again')).toBe(conversation);
    await expect(submit('repeated', 'nothing')).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
    expect((await submit('repeated', 'event')).id).toBe(repeated.id);
    await Promise.all([submit('completed', 'nothing'), submit('failed', 'failure')]);
    expect(await client.task(failed.id)).toMatchObject({ status: 'dead', error: { message: 'No seats' } });
    expect(await client.run(spec)).toEqual(run);
    const { findings } = await audit(client.instance, { queues: false });
    expect(findings).toEqual([]);

    await w.manager();
    await w.join('bob', offers);
    for (const task of [repeated, audited, run.tasks[0]!]) await workflows.send(task, 'paid', 1);
    const results = [sent, approved, refused, conversation, repeated, audited, completed, run.tasks[1]!];
    expect(await Promise.all(results.map((task) => client.result(task)))).toEqual([
      'card',
      true,
      false,
      ['hello', 'again'],
      1,
      1,
      'booked',
      'packed',
    ]);
    await reaches(`${cancelled.id}.undo-1`, 'completed');
    const once = ['chat', 'sent', 'approved', 'refused', 'repeated', 'audited', 'completed', 'in-run'];
    expect(effects).toEqual({
      ...Object.fromEntries(once.map((name) => [name, ['book']])),
      cancelled: ['book', 'undo'],
      failed: ['book', 'undo'],
    });
  });

  it('a workflow survives even if no agent has ever offered it, or it was in the middle of a step', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    const gated = await submit('gated', 'nothing', { requiresApproval: true });
    await w.client.schedules.add({
      name: 'yearly',
      cron: '0 0 1 1 *',
      task: { capability: 'trip', parameters: { name: 'fired', waits: 'nothing' } },
    });
    const fired = await w.client.schedules.run('yearly');
    const steps: string[] = [];
    const flushing = workflow('flushing', async (_, flow) => {
      await flow.step('first', () => steps.push('first'));
      await flow.step('flush', async () => steps.push('flush') === 2 && (await w.redis.flushall()));
      return flow.step('last', () => 'done');
    });
    await w.join('ann', flushing);
    const running = await w.client.submit(flushing, {});
    expect(await w.client.result(running)).toBe('done');
    expect(steps.filter((step) => step === 'first')).toHaveLength(1);
    await w.manager();
    for (const { id } of [gated, fired]) await w.until('workflow.recovered', { workflow: id });
    await w.join('bob', offers);
    await w.client.approve(gated);
    await Promise.all([w.client.result(gated), w.client.result(fired)]);
    expect(effects).toEqual({ gated: ['book'], fired: ['book'] });
  });

  it('a cancelled workflow stays cancelled if its task is stored again without the recovery', async () => {
    await open(await postgresUrl());
    const { effects, offers } = trips();
    await w.join('ann', offers);
    const task = await submit('cancelled', 'nothing', { requiresApproval: true });
    await w.client.cancel(task);
    await w.redis.flushall();
    // Like a client of the first release.
    const unaware = await w.connect('unaware', { MUSTER_POSTGRES_URL: undefined });
    await unaware.submit('trip', { name: 'cancelled', waits: 'nothing' }, { idempotencyKey: 'cancelled' });
    await reaches(task, 'cancelled');
    expect(effects).toEqual({});
  });

  it('a workflow that was skipped runs when its dependency is replayed', async () => {
    await open(await postgresUrl());
    const { offers } = trips();
    let calls = 0;
    const flaky = capability('flaky').handle(() => {
      if (++calls === 1) throw Object.assign(new Error('Not yet'), { retryable: false });
      return null;
    });
    await w.join('ann', [...offers, flaky]);
    const parameters = { name: 'skipped', waits: 'nothing' };
    const { tasks } = await w.client.run({
      tasks: [{ capability: 'flaky' }, { capability: 'trip', parameters, after: ['flaky'], on_failure: 'skip' }],
    });
    await eventually(
      () => w.client.instance.ports.workflows.find(tasks[1]!),
      (history) => history?.ended?.as === 'cancelled',
    );
    await w.client.instance.taskCommands.redrive({ id: tasks[0]! });
    await reaches(tasks[1]!, 'completed');
  });

  it('plain tasks never needed PostgreSQL, and a workflow is not acknowledged without it', async () => {
    const url = new URL(await postgresUrl());
    url.port = String((await freePorts([undefined]))[0]);
    await open(url.href);
    await w.manager();
    const { offers, trip } = trips();
    const early = await w.client.submit('pack', {}, { idempotencyKey: 'early' });
    await w.join('ann', offers[1]!);
    const late = await w.client.submit('pack', {}, { idempotencyKey: 'late' });
    expect(await Promise.all([early, late].map((task) => w.client.result(task)))).toEqual(['packed', 'packed']);
    await expect(w.client.submit(trip, { name: 'x', waits: 'nothing' })).rejects.toMatchObject({
      code: 'STORE_UNAVAILABLE',
      message: expect.stringContaining('would not survive'),
    });
  });
});
