// Whatever Redis has lost about a dead letter, a replay that does not name and force it repeats no effect, and runs no
// input that an operator has replaced.
import { capability, NonRetryableError, workflow } from 'muster';
import { Chance } from '../../../../src/interfaces/testing/index.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { purge } from '../../../../src/modules/storage/retention/purge.js';
import { startErasure } from '../../../../src/modules/tenancy/tenants/data/erase.js';
import { readProblems } from '../../../../src/modules/views/overview/problems.js';
import { eventually } from '../../../support/eventually.js';
import { describeWithPostgres, postgresUrl } from '../../../support/postgres.js';
import { caseCount, testSeeds } from '../../../support/seeds.js';
import { type World, world } from '../../../support/world.js';
import { archiveAll } from '../archive/work.js';
import { loadSnapshot, type Snapshot, takeSnapshot } from './snapshots.js';

jest.setTimeout(90_000);

const KINDS = ['plain', 'flow'] as const;
const CHANGES = ['none', 'edit', 'replay', 'discard'] as const;

describeWithPostgres('dead letters after a loss of Redis', () => {
  let w: World;
  let letters: DeadLetters;
  let paid: string[];
  let isBankOpen: boolean;
  const pay = (input: unknown): null => {
    if (!isBankOpen) throw new NonRetryableError('The bank is closed');
    paid.push(Object(input).to);
    return null;
  };

  beforeEach(async () => {
    paid = [];
    isBankOpen = false;
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl() } });
    await w.manager();
    await recovered();
    await w.join('ann', [
      capability('plain').handle(pay),
      workflow('flow', (input, flow) => flow.step('pay', () => pay(input))),
    ]);
    letters = await DeadLetters.of(w.client.instance, 'test');
  });
  afterEach(() => w.close());

  const recovered = () => eventually(() => w.client.instance.ports.recovery!.isComplete(), Boolean);
  const lose = (data: Snapshot) => loadSnapshot(w, data).then(recovered);
  const idle = () =>
    eventually(
      () => w.client.tasks({ limit: 200 }),
      (tasks) => tasks.every(({ finished_at }) => finished_at !== undefined),
    );
  async function die(kind: string, to: string, tenant?: string): Promise<string> {
    const { id } = await w.client.submit(kind, { to }, { tenant });
    await w.client.outcome(id);
    await letters.select({ task: id });
    return id;
  }

  // The last two: nothing is archived, and everything is.
  const seeds = [...testSeeds(caseCount(3)), 606_529, 606_531];
  const cases = seeds.flatMap((seed) => ['rewound', 'emptied'].map((loss) => [loss, seed] as const));
  it.each(cases)('are replayed only if nothing had happened to them (%s, seed %i)', async (loss, seed) => {
    const chance = new Chance(seed);
    const all = KINDS.flatMap((kind) => CHANGES.map((change) => ({ kind, change })));
    const ids = await Promise.all(all.map(({ kind, change }) => die(kind, `${kind} ${change}`)));
    if (chance.one([true, false])) await archiveAll(w);
    const data = loss === 'emptied' ? [] : await takeSnapshot(w);
    isBankOpen = true;
    for (const [i, { change }] of all.entries()) {
      const task = ids[i]!;
      if (change === 'edit') await letters.edit(await letters.show(task), { to: 'corrected' });
      if (change === 'replay') await letters.replay({ filter: { task } });
      if (change === 'discard') await letters.discard({ task }, 'obsolete');
    }
    await idle();
    const isArchived = chance.one([true, false]);
    if (isArchived) await archiveAll(w);

    await lose(data);
    if (chance.one([true, false])) await lose(await takeSnapshot(w));
    const report = await letters.replay({ filter: {}, force: 'the schema has changed' });
    expect(report.refused.filter(({ code }) => code !== 'FORGOTTEN')).toEqual([]);
    expect(report).toMatchObject({ redriven: KINDS.length, left: 0 });
    await idle();
    expect(paid.toSorted()).toEqual(['flow none', 'flow replay', 'plain none', 'plain replay']);
    for (const [i, { kind, change }] of all.entries())
      if (change === 'replay' && (kind === 'flow' || isArchived))
        expect(await w.client.task(ids[i]!)).toMatchObject({ status: 'completed' });

    paid = [];
    for (const task of ids.filter((_, i) => all[i]!.change === 'edit')) {
      const { refused } = await letters.replay({ filter: { task } });
      expect(refused).toMatchObject([{ code: 'FORGOTTEN', why: expect.stringContaining('an edit') }]);
      await letters.edit(await letters.show(task), { to: 'corrected' });
      await letters.replay({ filter: { task }, force: 'edited again' });
      await w.client.result(task);
    }
    expect(paid).toEqual(['corrected', 'corrected']);
  });

  it('of an archived workflow stay replayed, and the workflow keeps its result', async () => {
    const task = await die('flow', 'bob');
    expect(await archiveAll(w)).toBe(1);
    const data = await takeSnapshot(w);
    isBankOpen = true;
    await letters.replay({ filter: {} });
    await idle();
    await lose(data);
    expect(await w.client.task(task)).toMatchObject({ status: 'completed' });
    expect(await letters.replay({ filter: {} })).toMatchObject({ redriven: 0 });
    expect(paid).toEqual(['bob']);
  });

  it('of a workflow that the recovery has restored can be replayed', async () => {
    const task = await die('flow', 'bob');
    await lose([]);
    expect(await w.client.instance.ports.agents.managers()).toHaveLength(1);
    isBankOpen = true;
    await letters.replay({ filter: { task } });
    await idle();
    expect(paid).toEqual(['bob']);
  });

  it('are not held by a restart that has lost nothing', async () => {
    const task = await die('plain', 'wrong');
    await letters.replay({ filter: {} });
    await idle();
    await letters.edit(await letters.show(task), { to: 'corrected' });
    await lose(await takeSnapshot(w));
    isBankOpen = true;
    expect(await letters.replay({ filter: {} })).toMatchObject({ redriven: 1 });
    await idle();
    expect(paid).toEqual(['corrected']);
  });

  it('stay stopped after a discard of more than the journal names', async () => {
    await Promise.all(Array.from({ length: 102 }, () => w.client.submit('plain', { to: 'nobody' })));
    await idle();
    await letters.select({});
    const data = await takeSnapshot(w);
    await letters.discard({ capability: 'plain' }, 'obsolete');
    await lose(data);
    expect(await letters.replay({ filter: {} })).toMatchObject({ redriven: 0 });
  });

  it('of work that was purged since run only by name and with force', async () => {
    const dead = await Promise.all(KINDS.map((kind) => die(kind, `dead ${kind}`)));
    const gated = await w.client.submit('plain', { to: 'gated' }, { requiresApproval: true });
    const data = await takeSnapshot(w);
    isBankOpen = true;
    await w.client.approve(gated);
    await letters.replay({ filter: {} });
    await idle();
    await purge(w.client.instance, { before: { ageMs: 0 }, dryRun: false });
    await lose(data);
    const { redriven, refused } = await letters.replay({ filter: {} });
    expect(redriven).toBe(0);
    expect(refused).toHaveLength(dead.length + 1);
    expect(await letters.replay({ filter: { task: gated.id }, force: 'checked' })).toMatchObject({ redriven: 1 });
  });

  it('do not return for an erased tenant, whose erasure is listed until it is repeated', async () => {
    const { instance } = w.client;
    const erase = async () => (await startErasure(instance, 'acme', { dryRun: false, actor: 'test' })).ended;
    const commands = async () => (await readProblems(instance.ports, instance.config)).map(({ command }) => command);
    const other = await die('plain', 'other', 'globex');
    for (const kind of KINDS) {
      await die(kind, 'dead', 'acme');
      await w.client.submit(kind, { to: 'gated' }, { tenant: 'acme', requiresApproval: true });
    }
    const data = await takeSnapshot(w);
    await erase();
    await lose(data);
    expect(await letters.select({})).toMatchObject([{ task: other }]);
    expect(await commands()).toContain('muster tenant erase acme');
    expect(await erase()).toMatchObject({ status: 'completed' });
    await lose(await takeSnapshot(w));
    expect(await w.client.tasks({ limit: 9 })).toMatchObject([{ id: other }]);
    expect(await commands()).not.toContain('muster tenant erase acme');
  });
});
