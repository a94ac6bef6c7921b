// What changes an archived tree, or depends on one, works as it does in Redis.

import { eachTask } from '../../../../src/core/tasks/views/list.js';
import { capability } from '../../../../src/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres } from '../../../support/postgres.js';
import type { World } from '../../../support/world.js';
import { archiveAll, archiveWorld, failing, keysOf, runs, settled } from './work.js';

describeWithPostgres('an archived tree', () => {
  let w: World;
  beforeAll(async () => {
    w = await archiveWorld();
  });
  afterAll(() => w.close());

  const purgeAll = (dryRun: boolean) => purge(w.client.instance, { before: { ageMs: 0 }, dryRun });

  async function archived(...ids: string[]): Promise<void> {
    await Promise.all(ids.map((id) => w.client.runOutcome(id)));
    await archiveAll(w);
    for (const id of ids) expect(await w.client.instance.ports.archives![0]!.holds(id)).toBe(true);
  }

  it('is not run again when its idempotency key is repeated, and refuses other input under that key', async () => {
    const submit = (text: string) =>
      w.client.submit('leaf', { name: 'once', text, usd: 1 }, { idempotencyKey: 'k', budget: { usd: 2 } });
    const { id } = await submit('a');
    await archived(id);
    const again = await Promise.all([
      submit('a'),
      submit('a'),
      (await w.connect()).submit(
        'leaf',
        { name: 'once', text: 'a', usd: 1 },
        { idempotencyKey: 'k', budget: { usd: 2 } },
      ),
    ]);
    expect(again.map((task) => task.id)).toEqual([id, id, id]);
    await archived(id);
    await expect(submit('b')).rejects.toMatchObject({ code: 'IDEMPOTENCY_CONFLICT' });
    expect(await w.client.result(id)).toEqual({ text: 'a' });
    expect((await w.client.budgets.get(id)).spent).toEqual({ usd: 1 });
    expect(runs.get('once')).toBe(1);
  });

  it('is not run again when a run is repeated, and takes more tasks', async () => {
    const spec = { id: 'named', tasks: [{ key: 'a', capability: 'leaf', parameters: { name: 'in a run' } }] };
    await w.client.run(spec);
    await archived('named');
    await w.client.run(spec);
    await archived('named');
    await w.client.result(await w.client.submit('leaf', {}, { after: ['named.a'], key: 'b' }));
    await archived('named');
    expect(await w.client.runState('named')).toMatchObject({ status: 'completed', total: 2 });
    expect(runs.get('in a run')).toBe(1);
  });

  it('takes a late descendant, and is archived again with it', async () => {
    const { id } = await w.client.submit('leaf', { usd: 1 });
    await archived(id);
    const child = await w.client.submit('leaf', { usd: 2 }, { parent: id });
    await archived(child.id, id);
    expect((await w.client.tasks({ root: id })).map((task) => task.id).sort()).toEqual([id, child.id].sort());
    expect((await w.client.budgets.get(id)).spent).toEqual({ usd: 3 });
  });

  it('is replayed from its dead letter, with its dependents', async () => {
    failing.add('replayed');
    const retry = { max_attempts: 1 };
    const { id } = await w.client.run({
      tasks: [
        { key: 'a', capability: 'leaf', parameters: { name: 'before' } },
        { key: 'b', capability: 'flaky', parameters: { name: 'replayed' }, after: ['a'], retry },
        { key: 'c', capability: 'leaf', parameters: { text: 'after' }, after: ['b'] },
      ],
    });
    await settled(w.client);
    await archived(id);
    // Retention keeps what the replay needs.
    expect(await purgeAll(true)).toMatchObject({ kept: { replayable: 1 } });
    failing.delete('replayed');
    await (await DeadLetters.of(w.client.instance)).replay({ filter: {} });
    expect(await w.client.result(`${id}.c`)).toEqual({ text: 'after' });
    expect([runs.get('before'), runs.get('replayed')]).toEqual([1, 2]);
    await archived(id);
    expect(await w.client.runState(id)).toMatchObject({ status: 'completed' });
  });

  it('answers a cancellation, an approval and a change of priority as a finished task does', async () => {
    const { id } = await w.client.submit('leaf', {});
    const ask = async () => [
      await w.client.cancel(id),
      await w.client.approve(id),
      await w.client.setPriority(id, 'P0').catch((error) => error.message),
    ];
    await w.client.result(id);
    const expected = await ask();
    await archived(id);
    expect(await ask()).toEqual(expected);
  });

  it('does not start when its message outlasts it in a queue', async () => {
    const handled: string[] = [];
    const late = capability('late').handle((_, context) => void handled.push(context.id));
    await (await w.join('bob', late)).stop();
    const { id } = await w.client.submit('late');
    await eventually(
      () => w.client.task(id),
      (task) => task?.status === 'dispatched',
    );
    const next = await w.client.submit('late');
    await w.client.cancel(id);
    await archived(id);
    expect(await purgeAll(true)).toMatchObject({ kept: { queued: 1 } });
    await w.join('bob', late);
    await w.client.result(next);
    expect(handled).toEqual([next.id]);
    expect(await keysOf(w, [id])).not.toHaveProperty([`${w.keyPrefix}:task:{${id}}`]);
  });

  it('gives its result to a handler that waits for it, and stays in Redis while that handler needs it', async () => {
    const earlier = await w.client.submit('leaf', { text: 'earlier' });
    await archived(earlier.id);
    const reader = capability('reader').handle(async (_, context) => {
      const result = await context.result(earlier.id);
      await context.approval('continue');
      return result;
    });
    await w.join('cy', reader);
    const { id } = await w.client.submit('reader');
    await eventually(
      () => w.client.task(id),
      (task) => task?.status === 'suspended',
    );
    await archiveAll(w);
    expect(await w.client.instance.ports.archives![0]!.holds(earlier.id)).toBe(false);
    await w.client.approve(id);
    expect(await w.client.result(id)).toEqual({ text: 'earlier' });
  });

  it('stays while a task that names it in `dependencies` waits', async () => {
    const a = await w.client.submit('leaf', { text: 'needed' });
    await archived(a.id);
    await w.join(
      'di',
      capability('uses').handle((_, context) => context.dependencies()),
    );
    const task = await w.client.submit('uses', {}, { dependencies: { a }, requiresApproval: true });
    await archiveAll(w);
    await purgeAll(false);
    await w.client.approve(task);
    expect(await w.client.result(task)).toEqual({ a: { text: 'needed' } });
  });

  it('is told apart from published tasks whose ids begin with its own', async () => {
    const channel = await (await w.amqp()).createConfirmChannel();
    const publish = async (id: string, more = {}) => {
      const body = { id, capability: 'leaf', parameters: { name: id }, labels: { kind: 'dotted' }, ...more };
      channel.publish(`${w.prefix}.task`, 'task.leaf.p2', Buffer.from(JSON.stringify(body)), {
        contentType: 'application/json',
      });
      await eventually(() => w.client.task(id), Boolean);
    };
    const listed = async () => {
      const ids: string[] = [];
      for await (const { id } of eachTask(w.client.instance.ports.tasks, { labels: { kind: 'dotted' }, limit: 1 }))
        ids.push(id);
      return ids;
    };
    for (const id of ['x', 'x.a', 'x.b', 'y.a']) await publish(id);
    await publish('x.waits', { constraints: { requires_approval: true } });
    await Promise.all(['x.a', 'x.b', 'y.a'].map((id) => w.client.result(id)));
    await w.client.result('x');
    const expected = await listed();
    await archived('x');
    expect(await listed()).toEqual(expected);

    await publish('x.a');
    await w.client.instance.ports.tasks.forget('x.b', ['none']);
    await w.client.approve('x.waits');
    await w.client.result('x.waits');
    expect(await listed()).toEqual(expected);
    expect(expected.map((id) => runs.get(id))).toEqual([1, 1, 1, 1, 1]);

    await w.client.run({
      id: 'y',
      tasks: ['a', 'b'].map((key) => ({ key, capability: 'leaf', parameters: { text: key } })),
    });
    await w.client.runOutcome('y');
    expect(await w.client.result('y.a')).toEqual({ text: 'a' });
  });

  it('keeps the submissions that were merged into it', async () => {
    const submit = (idempotencyKey: string) =>
      w.client.submit(
        'leaf',
        { name: 'merged' },
        { idempotencyKey, unique: { key: 'u', for: 'until_finished' }, requiresApproval: true },
      );
    const [first, second] = [await submit('first'), await submit('second')];
    expect(second).toMatchObject({ id: first.id, deduplicated: true });
    await w.client.approve(first);
    await archived(first.id);
    expect((await submit('second')).id).toBe(first.id);
    expect(runs.get('merged')).toBe(1);
  });

  it('is named as archived to a process without PostgreSQL', async () => {
    const { id } = await w.client.submit('leaf', {}, { idempotencyKey: 'elsewhere' });
    await archived(id);
    const other = await w.connect('other', { MUSTER_POSTGRES_URL: undefined });
    const refusal = { code: 'ARCHIVED', message: expect.stringContaining('MUSTER_POSTGRES_URL') };
    await expect(other.task(id)).rejects.toMatchObject(refusal);
    await expect(other.result(id)).rejects.toMatchObject(refusal);
    await expect(other.tasks()).rejects.toMatchObject(refusal);
    await expect(other.submit('leaf', {}, { idempotencyKey: 'elsewhere' })).rejects.toMatchObject(refusal);
    expect(await other.result(await other.submit('leaf', { text: 'new' }))).toEqual({ text: 'new' });
    await other.close();
  });
});
