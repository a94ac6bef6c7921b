// What `muster history` tells an operator.
import { agent, capability, workflow } from 'muster';
import { scopedReader } from '../../../../src/app/scoped-reader.js';
import { storeReader } from '../../../../src/app/stores.js';
import type { Scope } from '../../../../src/core/access/contract.js';
import { extentText } from '../../../../src/core/journal/extent.js';
import { lastEntries } from '../../../../src/core/journal/search.js';
import { attemptColumn } from '../../../../src/core/tasks/rules/attempt-count.js';
import { historyText } from '../../../../src/interfaces/cli/commands/history/history.js';
import { showHistory } from '../../../../src/interfaces/operations/history.js';
import { listStoredRuns } from '../../../../src/interfaces/operations/runs.js';
import { changesBetween } from '../../../../src/modules/dead-letters/changes.js';
import { DeadLetters } from '../../../../src/modules/dead-letters/dead-letters.js';
import { historyQuery } from '../../../../src/modules/views/history/contract.js';
import { delay, HOUR, offer, start, useManualWorld, world } from '../../../core/worker/manual-workflows.js';

useManualWorld();

const stores = () => storeReader(world.client.instance);
const ask = (query: object, scope?: Scope) =>
  world.until(showHistory.run(scopedReader(stores(), scope), historyQuery.parse(query)));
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
    'submitted: release',
    "step 'build' completed in 2.0 s",
    "waited 1 h for the approval 'ship'",
    "'ship' approved by bob: fine",
    'submitted',
    'completed in 0 ms',
    'completed',
  ];
  expect((await linesOf('2027/001')).toSorted()).toEqual(expected.toSorted());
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
