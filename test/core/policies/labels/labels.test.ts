// Work is found by the labels that its input or its handler gives it.
import { capability, workflow } from 'muster';
import { z } from 'zod';
import { storeReader } from '../../../../src/app/stores.js';
import { listWaitingApprovals } from '../../../../src/interfaces/operations/tasks.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import {
  final,
  offer,
  outcome,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from '../../worker/manual-workflows.js';

useManualWorld();

const idsWith = async (labels: Record<string, string>) =>
  (await world.until(world.client.tasks({ labels }))).map(({ id }) => id).sort();
const lettersOf = async (filter: object) =>
  (await world.until(world.client.deadLetters.list(filter))).items
    .map((one) => one.task ?? one.published_as?.id)
    .sort();
const runLabels = async (id: string) => (await world.client.instance.ports.tasks.findRun(id))?.labels;
function publish(exchange: string, key: string, body: object): Promise<void> {
  world.channel().publish(exchange, key, Buffer.from(JSON.stringify(body)));
  return world.advance(6000);
}

const scan = capability('scan', { labelFields: ['repo'] }).handle((_, { labels }) => labels);

describe('the fields of an input', () => {
  it('label a task that waits, whether it was submitted or published', async () => {
    await offer(scan);
    await stopAgents();
    const submitted = await start('scan', { repo: 'ledger' });
    await publish('muster.task', 'task.scan.p2', {
      id: 'published',
      capability: 'scan',
      parameters: { repo: 'ledger' },
    });
    await start('scan', { repo: 'docs' });
    expect(await idsWith({ repo: 'ledger' })).toEqual([submitted, 'published'].sort());
  });

  it('label a task that was stored before any agent had declared them', async () => {
    const id = await start('scan', { repo: 'ledger' });
    await offer(scan);
    expect(await result(id)).toEqual({ repo: 'ledger' });
    expect(await idsWith({ repo: 'ledger' })).toEqual([id]);
  });

  it.each([
    [{ order: { customer: 17 } }, { customer: '17' }],
    [{ order: { customer: false } }, { customer: 'false' }],
    [{ order: { customer: null } }, {}],
    [{ order: { customer: ['a'] } }, {}],
    [{ order: { customer: 'x'.repeat(257) } }, {}],
    [{ order: 'none' }, {}],
  ])('are read from %j', async (input, labels) => {
    await offer(capability('bill', { labelFields: { customer: 'order.customer' } }).handle((_, c) => c.labels));
    expect(await result(await start('bill', input))).toEqual(labels);
  });

  it('give way to a stated label, and to the input or submission of a descendant', async () => {
    const plain = capability('plain').handle((_, { labels }) => labels);
    const all = capability('all', { labelFields: ['repo'] }).handle(async (_, { subtask }) => [
      await subtask('a', 'plain', {}),
      await subtask('b', 'scan', { repo: 'docs' }),
      await subtask('c', 'plain', {}, { labels: { repo: 'site' } }),
    ]);
    await offer(scan, plain, all);
    expect(await result(await start('all', { repo: 'mono' }))).toEqual(
      ['mono', 'docs', 'site'].map((repo) => ({ repo })),
    );
    expect(await result(await start('scan', { repo: 'a' }, { labels: { repo: 'b' } }))).toEqual({ repo: 'b' });
  });

  it('label a run only with the values on which its tasks agree', async () => {
    await offer(
      scan,
      capability('mail').handle((_, { labels }) => labels),
    );
    const task = (key: string, repo: string) => ({ key, capability: 'scan', parameters: { repo } });
    await publish('muster.submit', 'run', {
      id: 'one',
      tasks: [task('a', 'x'), task('b', 'x'), { capability: 'mail' }],
    });
    await publish('muster.submit', 'run', { id: 'two', tasks: [task('a', 'x'), task('b', 'y')] });
    expect([await runLabels('one'), await runLabels('two')]).toEqual([{ repo: 'x' }, {}]);
    expect(await idsWith({ repo: 'y' })).toEqual(['two.b']);
    expect(await result('one.mail')).toEqual({});
  });

  it('label a task that is added after another with its own input', async () => {
    await offer(scan);
    const first = await start('scan', { repo: 'x' });
    expect(await result(await start('scan', { repo: 'y' }, { after: [first] }))).toEqual({ repo: 'y' });
    expect(await runLabels(first)).toEqual({});
  });

  it('follow an edit', async () => {
    const check = capability('check', { labelFields: ['repo'] }).handle((input) => {
      if ((input as { repo: string }).repo !== 'ledger') throw final('no such repository');
    });
    await offer(check);
    const id = await start('check', { repo: 'ledgr' });
    const letters = await world.until(DeadLetters.of(world.client.instance));
    await world.until(letters.edit(await world.until(letters.show(id)), { repo: 'ledger' }));
    await world.until(world.client.deadLetters.replay({ labels: { repo: 'ledgr' } }));
    await result(id);
    expect([await idsWith({ repo: 'ledger' }), await idsWith({ repo: 'ledgr' })]).toEqual([[id], []]);
  });

  it('are refused if the schema does not have them, or a name is reserved', () => {
    const input = z.object({ repo: z.string(), extra: z.looseObject({}) });
    expect(() => capability('a', { input, labelFields: ['rpeo'] })).toThrow(/'rpeo'.*repo/);
    expect(() => capability('a', { labelFields: { 'muster.caller': 'user' } })).toThrow(/reserved/);
    expect(() => capability('a', { input, labelFields: ['repo', 'extra.any'] })).not.toThrow();
  });
});

describe('a handler', () => {
  it('labels its task, its run, its costs and its later subtasks', async () => {
    const leaf = capability('leaf').handle((_, { labels }) => labels);
    const find = capability('find').handle(async (_, { addLabels, client, spend }) => {
      const before = await client.result(await client.submit('leaf', { n: 1 }));
      await Promise.all([addLabels({ customer: 'Acme' }), addLabels({ plan: 'gold' })]);
      await spend({ usd: 2 });
      return [before, await client.result(await client.submit('leaf', { n: 2 }))];
    });
    await offer(leaf, find);
    await publish('muster.submit', 'run', { id: 'r', tasks: [{ capability: 'find' }] });
    const labels = { customer: 'Acme', plan: 'gold' };
    expect(await result('r.find')).toEqual([{}, labels]);
    expect(await runLabels('r')).toEqual(labels);
    expect(await idsWith(labels)).toHaveLength(2);
    expect(JSON.stringify(await world.until(world.client.costs({ by: 'label:customer' })))).toContain('"key":"Acme"');
  });

  it('may give another value in a retry, but cannot change a stated label', async () => {
    const open = capability('open').handle(async (_, { addLabels, attempt }) => {
      await addLabels({ pr: `#${attempt}` });
      if (attempt === 1) throw new Error('once');
    });
    await offer(open);
    const id = await start('open');
    await result(id);
    expect([await idsWith({ pr: '#1' }), await idsWith({ pr: '#2' })]).toEqual([[], [id]]);
    expect(await outcome(await start('open', {}, { labels: { pr: 'mine' } }))).toMatchObject({
      error: { code: 'INVALID_INPUT', message: expect.stringContaining('cannot be changed') },
    });
  });

  it('keeps the labels of a step that a workflow does not run again', async () => {
    const order = workflow('order', async (_, flow) => {
      await flow.step('find', () => flow.context.addLabels({ customer: 'Acme' }));
      await flow.sleep('wait', 60_000);
      return flow.task('scan', 'scan', {});
    });
    await offer(order, scan);
    expect(await result(await start('order'))).toMatchObject({ customer: 'Acme' });
  });
});

describe('filters', () => {
  const fail = capability('fail', { labelFields: ['repo'] }).handle(() => Promise.reject(final('no')));

  it('select dead tasks and refused messages by label', async () => {
    await offer(fail);
    const dead = await start('fail', { repo: 'docs.site' });
    await start('fail', { repo: 'other' });
    const tasks = [{ capability: 'fail', parameters: { repo: 'docs.site' }, after: ['nothing'] }];
    await publish('muster.submit', 'run', { id: 'derived', tasks });
    await publish('muster.submit', 'run', { id: 'stated', labels: { repo: 'docs.site' }, tasks: 'none' });
    const labels = { repo: 'docs.site' };
    expect(await lettersOf({ labels })).toEqual([dead, 'derived', 'stated'].sort());
    expect(await lettersOf({ labels, unreadable: true })).toEqual(['derived', 'stated']);
    expect(await lettersOf({ labels: { repo: null } })).toHaveLength(4);
    await expect(world.client.deadLetters.discard({ labels: {} }, { reason: 'x' })).rejects.toThrow(/is empty/);
  });

  it('select the dead descendants and the approvals of a source id', async () => {
    const ask = capability('ask').handle((_, { approval }) => approval('go', { question: 'Go?' }));
    const top = capability('top').handle(async (_, { client }) => [
      (await client.submit('fail', {})).id,
      (await client.submit('ask', {})).id,
    ]);
    await offer(fail, ask, top);
    const [dead, asking] = (await result(
      await start('top', {}, { idempotencyKey: 'order-7', labels: { n: '7' } }),
    )) as string[];
    await start('top', {}, { idempotencyKey: 'order-8' });
    expect(await lettersOf({ source_id: 'order-7' })).toEqual([dead]);
    for (const filter of [{ source_id: 'order-7' }, { label: ['n=7'] }]) {
      const { items } = await listWaitingApprovals.run(storeReader(world.client.instance), { limit: 10, ...filter });
      expect(items).toMatchObject([{ task: asking }]);
    }
  });
});
