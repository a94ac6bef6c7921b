// What `muster history` tells an operator.
import { agent, capability, workflow } from 'muster';
import { scopedReader } from '../../../../src/app/scoped-reader.js';
import { storeReader } from '../../../../src/app/stores.js';
import type { Role, Scope } from '../../../../src/core/access/contract.js';
import { extentText } from '../../../../src/core/journal/extent.js';
import { lastEntries } from '../../../../src/core/journal/search.js';
import { attemptColumn } from '../../../../src/core/tasks/rules/attempt-count.js';
import { historyText } from '../../../../src/interfaces/cli/commands/history/history.js';
import { showHistory } from '../../../../src/interfaces/operations/history.js';
import { listStoredRuns } from '../../../../src/interfaces/operations/runs.js';
import { changesBetween } from '../../../../src/modules/dead-letters/changes.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { historyQuery } from '../../../../src/modules/views/history/contract.js';
import {
  delay,
  final,
  HOUR,
  offer,
  replay,
  start,
  useManualWorld,
  world,
} from '../../../core/worker/manual-workflows.js';

useManualWorld();

const stores = () => storeReader(world.client.instance);
const ask = (query: object, scope?: Scope, role: Role = 'operator') =>
  world.until(showHistory.run(scopedReader(stores(), { scope, roles: [role] }), historyQuery.parse(query)));
const linesOf = async (id: string) => (await ask({ id })).events.map(({ text }) => text);
const lettersOf = (actor: string) => world.until(DeadLetters.of(world.client.instance, actor));
const retrying = (max_attempts: number) =>
  ({ retry: { max_attempts, base_ms: 10, cap_ms: 10 }, breaker: false }) as const;

const pr = capability('open-pr', retrying(2)).handle((input) => {
  const { base } = input as { base: string };
  if (base !== 'trunk') throw new Error(`There is no branch '${base}'`);
});
const night = (repo: string, tenant?: string) => ({
  id: `mon-${repo}`,
  name: `Upgrade ${repo}`,
  labels: { repo, team: 'web' },
  tasks: [
    { key: 'pr', capability: 'open-pr', parameters: { base: 'main' }, tenant },
    { key: 'merge', capability: 'open-pr', parameters: { base: 'trunk' }, after: ['pr'], tenant },
  ],
});
async function failTwoRuns(...tenants: string[]): Promise<void> {
  await offer(pr);
  await world.client.run(night('ledger', tenants[0]));
  await world.client.run(night('docs', tenants[1]));
  await world.advance(HOUR);
}
async function repairAll(): Promise<void> {
  const letters = await lettersOf('ann');
  const filter = { capability: 'open-pr' };
  await world.until(letters.replay({ filter }));
  await world.advance(HOUR);
  const chosen = await world.until(letters.select(filter));
  await world.until(letters.editMany(chosen, { filter, change: () => ({ base: 'trunk' }) }));
  await world.until(letters.replay({ filter }));
  await world.advance(5000);
}

it('explains a damaged repository, before and after its repair', async () => {
  await failTwoRuns();
  const print = async () =>
    historyText(await ask({ label: 'repo=ledger' }))
      .filter((line) => !/^\w+day/.test(line) && line !== '')
      .map((line) => line.replace(/^\d\d:\d\d:\d\d {2}/, ''));
  expect((await print()).slice(-3)).toEqual([
    'mon-ledger.merge      failed with a dependency',
    '2 tasks, 2 attempts, 1 death. Still open:',
    expect.stringMatching(/^ {2}mon-ledger.pr: Failed .* no branch 'main'.*muster dlq/),
  ]);
  await repairAll();
  expect(await print()).toEqual([
    "mon-ledger (2 tasks)  submitted: 'Upgrade ledger', repo=ledger team=web",
    "mon-ledger.pr         attempts 1-2 failed: There is no branch 'main'",
    'mon-ledger.pr         died: no attempts remain',
    'mon-ledger.pr         replayed by ann, as one of 2 dead letters',
    "mon-ledger.pr         attempts 3-4 failed: There is no branch 'main'",
    'mon-ledger.pr         died: no attempts remain',
    'mon-ledger.pr         edited by ann: base: main -> trunk',
    'mon-ledger.pr         replayed by ann, as one of 2 dead letters',
    'mon-ledger.pr         attempt 5 completed in 0 ms',
    'mon-ledger.merge      completed in 0 ms',
    '2 tasks, 6 attempts, 2 deaths, 2 replays. Nothing is open.',
  ]);
  expect(attemptColumn((await world.client.task('mon-ledger.pr'))!)).toBe('1/2 +4 earlier');
  expect(await world.client.runState('mon-ledger')).toMatchObject({ status: 'completed', repairs: 2 });
});

it('finds the bulk actions on a task in the journal, with their filters and without values', async () => {
  await failTwoRuns();
  await repairAll();
  const entries = await world.until(lastEntries(stores().journal, { object: 'mon-ledger.pr' }, 50));
  const ended = entries.filter(({ outcome }) => outcome !== 'begun');
  expect(ended.map((entry) => `${entry.action} ${entry.object} ${extentText(entry)}`.trim())).toEqual([
    'letter.replay 2 letters capability open-pr',
    'letter.edit mon-ledger.pr:2',
    'letter.edit 2 letters capability open-pr',
    'letter.replay 2 letters capability open-pr',
  ]);
  expect(JSON.stringify(entries)).not.toContain('trunk');
});

it('finds the actions on dead letters in the journal by label', async () => {
  await failTwoRuns();
  await repairAll();
  const find = (filter: object) => world.until(lastEntries(stores().journal, filter, 50));
  const entries = await find({ labels: { repo: 'ledger' } });
  expect(entries).toHaveLength(6);
  expect(entries).toEqual(await find({ object: 'mon-ledger.pr' }));
  expect(await find({ labels: { repo: null } })).toHaveLength(7);
  expect(await find({ labels: { repo: 'shop' } })).toEqual([]);
  expect(JSON.stringify(entries)).not.toContain('web');
});

describe('a label that only some tasks of a run have', () => {
  const scan = capability('scan', { labelFields: ['repo', 'team'] }).handle(() => null);
  async function run(id: string, ...tasks: object[]): Promise<void> {
    const first = { key: 'scan', capability: 'scan', parameters: { repo: id } };
    await world.client.run({ id, tasks: [first, ...tasks] as never });
    await world.advance(HOUR);
  }
  const failing = { key: 'pr', capability: 'open-pr', parameters: { base: 'main' }, after: ['scan'] };
  beforeEach(() => offer(scan, pr));

  it('selects the whole run, and its dead letters', async () => {
    await run('ledger', failing, { key: 'own', capability: 'scan', parameters: { team: 'web' } });
    await run('docs', failing);
    for (const label of ['repo=ledger', ['repo=ledger', 'team=web']])
      expect(await ask({ label })).toMatchObject({ total: { tasks: 3 }, open: [{ id: 'ledger.pr' }] });
    const letters = await world.until((await lettersOf('ann')).select({ labels: { repo: 'ledger' } }));
    expect(letters).toMatchObject([{ task: 'ledger.pr' }]);
  });

  it('selects no other dead letter of a run whose tasks disagree on it', async () => {
    await run('ledger', failing, { key: 'other', capability: 'scan', parameters: { repo: 'docs' } });
    expect(await world.until((await lettersOf('ann')).select({ labels: { repo: 'ledger' } }))).toEqual([]);
  });

  it('does not say that nothing is open if tasks are omitted', async () => {
    await run('ledger', failing);
    const lines = historyText(await ask({ label: 'repo=ledger', limit: 1 }));
    expect(lines.at(-1)).toBe('1 task, 1 attempt. Some work is omitted, and may be open.');
  });

  it('keeps its columns beside a long name', async () => {
    await run('ledger', failing);
    const history = await ask({ label: 'repo=ledger' });
    const events = history.events.map((event, i) => ({
      ...event,
      text: '|',
      name: i === 0 ? 'step '.repeat(20) : 'a',
    }));
    const columns = historyText({ ...history, events }).map((line) => line.indexOf('|'));
    expect(new Set(columns.filter((column) => column >= 0)).size).toBe(1);
  });

  it('is shown as the current value, on one line', async () => {
    const id = await start('scan', { repo: 'a\n09:00:00  approved' });
    expect((await linesOf(id))[0]).toBe('submitted: scan (now repo="a\\n09:00:00  approved")');
  });
});

it.each<[string, Role, Scope | undefined, string]>([
  ['a viewer', 'viewer', undefined, 'approved'],
  ['an agent', 'agent', undefined, 'approved'],
  ["a tenant's agent", 'agent', { tenants: ['acme'] }, 'approved'],
  ["a tenant's operator", 'operator', { tenants: ['acme'] }, 'approved by bob: fine'],
])('shows %s nothing that only the journal has', async (_, role, scope, approval) => {
  await offer(pr);
  const id = await start('open-pr', { base: 'main' }, { tenant: 'acme', requiresApproval: true });
  await world.until(world.client.approve(id, { by: 'bob', note: 'fine' }));
  await world.advance(HOUR);
  const letters = await lettersOf('ann');
  await world.until(letters.edit(await world.until(letters.show(id)), { base: 'trunk' }));
  await world.until(letters.discard({ task: id }, 'archived'));
  const { events } = await ask({ id }, scope, role);
  const acts = events.filter(({ kind }) => ['approved', 'edited', 'discarded'].includes(kind));
  expect(acts.map(({ text }) => text)).toEqual([approval, 'edited', 'dead letter discarded']);
  expect(JSON.stringify(events)).not.toMatch(
    approval === 'approved' ? /ann|bob|fine|trunk|archived/ : /ann|trunk|archived/,
  );
});

it('stores no secret with an edit', () => {
  const before = { url: 'https://ann:old@forge.test', auth: { api_key: { live: 'old' } }, tags: ['a'] };
  const after = { url: 'https://ann:new@forge.test', auth: { api_key: { live: 'new' } }, tags: ['a', 'b'] };
  const changes = changesBetween(before, after);
  expect(changes.map(({ path }) => path)).toEqual(['url', 'auth.api_key', 'tags.1']);
  expect(JSON.stringify(changes)).not.toMatch(/old|new/);
});

it('closes a task whose dead letter is discarded', async () => {
  await failTwoRuns();
  await world.until((await lettersOf('ann')).discard({ run: 'mon-ledger' }, 'archived'));
  const { events, open } = await ask({ id: 'mon-ledger' });
  expect(events.at(-1)!.text).toBe('dead letter discarded by ann: archived');
  expect(open).toEqual([]);
});

it('shows a tenant only its own work', async () => {
  await failTwoRuns('acme', 'bits');
  const own = await ask({ label: 'team=web' }, { tenants: ['bits'] });
  expect(own.total.tasks).toBe(2);
  expect(JSON.stringify(own)).not.toContain('ledger');
  expect(await ask({ label: 'team=web', tenant: 'acme' }, { tenants: ['bits'] })).toMatchObject({
    events: [],
    open: [],
  });
  expect(await ask({ label: 'team=web' }, { capabilities: ['other'] })).toMatchObject({ events: [], open: [] });
  await expect(ask({ id: 'mon-ledger' }, { tenants: ['bits'] })).rejects.toMatchObject({ code: 'TASK_NOT_FOUND' });
});

it('includes a refused message in the history of its label', async () => {
  world.channel().publish('muster.submit', 'run', Buffer.from(JSON.stringify(night('docs.site'))));
  await world.advance(10_000);
  expect(await ask({ label: 'repo=docs.site' })).toMatchObject({
    events: [{ kind: 'rejected', text: expect.stringMatching(/^message refused: .*id/) }],
    open: [{ hint: expect.stringMatching(/^muster dlq show /) }],
  });
});

it('keeps the refusal and the edit of a message after its replay', async () => {
  await offer(pr);
  const [, merge] = night('ledger', 'acme').tasks;
  const valid = { ...night('ledger'), tasks: ['a', 'b'].map((key) => ({ ...merge, key, after: [] })) };
  world.channel().publish('muster.submit', 'run', Buffer.from(JSON.stringify({ ...valid, priority: 'soon' })));
  await world.advance(10_000);
  const letters = await lettersOf('ann');
  const opened = await world.until(letters.show('mon-ledger'));
  await world.until(letters.edit(opened, { ...valid, priority: 'P1' }));
  const before = [expect.stringMatching(/^message refused: .*priority/), 'edited by ann: priority: soon -> P1'];
  expect(await linesOf('mon-ledger')).toEqual(before);
  await world.advance(10_000);
  await world.until(letters.replay({ filter: { ids: [opened.letter.id] } }));
  await world.advance(10_000);
  const { events, total } = await ask({ label: 'repo=ledger' });
  const replayed = `replayed from the dead letter ${opened.letter.id} by ann`;
  expect(events.slice(0, 3)).toMatchObject([...before, replayed].map((text) => ({ name: 'mon-ledger', text })));
  expect(events.slice(3).map(({ kind }) => kind)).toEqual(['submitted', 'completed']);
  expect(total.replays).toBe((await world.client.runState('mon-ledger'))!.repairs ?? 0);
  const ofTenant = await ask({ id: 'mon-ledger' }, { tenants: ['acme'] }, 'viewer');
  expect(ofTenant.events.slice(0, 2).map(({ text }) => text)).toEqual(['message refused: INVALID_INPUT', 'edited']);
});

it('keeps the first pass of a workflow that is undone and replayed', async () => {
  let isDeclined = true;
  const saga = workflow('saga', async (_, flow) => {
    await flow.step('book', () => delay(50), { undo: () => delay(10) });
    await flow.step('pay', () => (isDeclined ? Promise.reject(final('declined')) : delay(20)));
  });
  await offer(saga);
  const id = await start('saga');
  const first = [
    'submitted: saga',
    "step 'book' completed in 50 ms",
    "step 'pay' failed: declined",
    'attempt 1 failed: declined',
    'died: its error is not retried',
    "undid 'book'",
    'completed in 10 ms',
  ];
  expect(await linesOf(id)).toEqual(first);
  isDeclined = false;
  await replay(id);
  await world.advance(5000);
  expect(await linesOf(id)).toEqual([
    ...first,
    expect.stringMatching(/^replayed by /),
    "step 'book' completed in 50 ms",
    "step 'pay' completed in 20 ms",
    expect.stringMatching(/^attempt 2 completed/),
  ]);
  expect((await ask({ id: await start('saga') })).total).toMatchObject({ tasks: 1, attempts: 1 });
});

it("orders the steps of a workflow although its agent's estimate of the time is late", async () => {
  const { clock } = world;
  const monotonic = clock.monotonic.bind(clock);
  const late = workflow('late', async (_, flow) => {
    await flow.step('book', () => void jest.spyOn(clock, 'monotonic').mockImplementation(() => monotonic() + 500));
    await flow.task('announce', 'open-pr', { base: 'trunk' });
    await flow.step('pay', () => delay(20));
  });
  await offer(late, pr);
  expect((await linesOf(await start('late'))).map((line) => line.replace(/ in .*/, ''))).toEqual([
    'submitted: late',
    "step 'book' completed",
    'submitted: open-pr',
    'completed',
    "step 'pay' completed",
    'completed',
  ]);
});

it('tells the pause of a workflow, and the arrival of its event', async () => {
  await offer(
    workflow('order', async (_, flow) => {
      await flow.event('paid');
      await flow.step('ship', () => null);
    }),
  );
  const id = await start('order');
  const { workflows, identity } = world.client;
  for (const act of [() => workflows.pause(id), () => workflows.send(id, 'paid'), () => workflows.resume(id)]) {
    await world.until<unknown>(act());
    await world.advance(60_000);
  }
  expect((await linesOf(id)).slice(2)).toEqual([
    `paused by ${identity}`,
    "received the event 'paid'",
    `resumed by ${identity}`,
    "step 'ship' completed in 0 ms",
    'completed',
  ]);
});

it('names the run that has replaced a failed one', async () => {
  await offer(pr);
  for (const id of ['mon', 'tue']) {
    await world.client.run({ ...night('ledger'), id, unique: { key: 'ledger', replace: true } });
    await world.advance(HOUR);
  }
  const { events, open } = await ask({ id: 'mon' });
  const at = (await world.client.runState('tue'))!.submitted_at;
  expect(events.at(-1)).toMatchObject({ at, kind: 'replaced', name: 'mon', text: 'replaced by the run tue' });
  expect(open).toEqual([]);
});

it('tells the steps, waits and decisions of a workflow, which it finds by its idempotency key', async () => {
  const release = workflow('release', async (_, flow) => {
    await flow.step('build', () => delay(2000));
    await flow.approval('ship');
    await flow.task('announce', 'open-pr', { base: 'trunk' });
  });
  await offer(release, pr);
  const id = await start('release', {}, { idempotencyKey: '2027/001' });
  await world.advance(HOUR);
  expect((await ask({ id })).open).toMatchObject([{ id, reason: 'suspended' }]);
  await world.until(world.client.approve(id, { by: 'bob', note: 'fine' }));
  await world.advance(5000);
  const expected = [
    `submitted as ${id}: release`,
    "step 'build' completed in 2.0 s",
    "waited 1 h for the approval 'ship'",
    "'ship' approved by bob: fine",
    'submitted: open-pr',
    'completed in 0 ms',
    'completed',
  ];
  expect(await linesOf('2027/001')).toEqual(expected);
  expect((await ask({ id })).events.at(-1)!.name).toBe(`${id.slice(0, 10)}…`);
  const listed = await world.until(listStoredRuns.run(stores(), { source_id: '2027/001', limit: 10 }));
  expect(listed.items).toMatchObject([{ id }]);
});

it('keeps the decisions about a task that fails more often than attempts are kept', async () => {
  await offer(capability('flaky', retrying(25)).handle(() => Promise.reject(new Error('busy'))));
  const id = await start('flaky', {}, { requiresApproval: true });
  await world.until(world.client.approve(id, { by: 'bob' }));
  await world.advance(HOUR);
  expect(await linesOf(id)).toEqual([
    'submitted: flaky',
    expect.stringMatching(/^waited 5\.\d s for an approval$/),
    'approved by bob',
    'attempts 1-5: no longer recorded',
    'attempts 6-25 failed: busy',
    'died: no attempts remain',
  ]);
});

it('counts an interrupted single attempt once', async () => {
  const charge = capability('charge', retrying(1)).handle(
    (_, { signal }) => new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
  );
  const first = await agent('first', [charge]).start(world.client);
  const id = await start('charge');
  await world.until(first.stop());
  await offer(charge);
  await world.advance(60_000);
  const { items } = await world.until(world.client.deadLetters.list());
  expect(items).toMatchObject([{ error: { code: 'INTERRUPTED' }, attempts: 1 }]);
  expect((await ask({ id })).total.attempts).toBe(1);
  expect(attemptColumn((await world.client.task(id))!)).toBe('1/1');
});

it('lists the unfinished runs as open', async () => {
  await world.client.run(night('ledger'));
  const { items } = await world.until(listStoredRuns.run(stores(), { status: ['open'], limit: 10 }));
  expect(items).toMatchObject([{ id: 'mon-ledger', status: 'running' }]);
});

it('says that a record has expired, and names the setting', async () => {
  await offer(capability('once').handle(() => null));
  const id = await start('once');
  await world.advance(26 * HOUR);
  await expect(ask({ id })).rejects.toThrow(
    /has expired: finished work is kept for 1 d, which MUSTER_RETENTION_MS sets/,
  );
});
