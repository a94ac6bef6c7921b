// Three nights of the whole fleet, with the real publisher, in memory and on a clock that skips every wait.
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { ManualWorld } from 'muster/testing';
import { demoServices, type Trouble } from '../src/demo.ts';
import { createFleet } from '../src/fleet.ts';
import { type Outcome, openPublisher, REPOSITORIES } from '../src/publisher.ts';

const MINUTE = 60_000;
const HOUR = 60 * MINUTE;

const world = await ManualWorld.open();
const { client } = world;
const trouble: Trouble = { current: 'docs', major: 'mobile' };
const services = demoServices(world.sleep, trouble);
await Promise.all(createFleet('test', services).map((agent) => agent.start(client)));

/** The latest outcome of each run, as the publisher has received it. */
const outcomes = new Map<string, Outcome>();
const publishNight = await openPublisher(world.channel(), {
  user: 'nightly',
  onOutcome: (outcome) => outcomes.set(outcome.id, outcome),
});
const notCompleted = (night: string) =>
  REPOSITORIES.filter((repo) => outcomes.get(`${night}-${repo}`)?.status !== 'completed');
const openedIn = (night: string) => services.opened.filter(({ branch }) => branch.startsWith(`upgrade/${night}`));

after(async () => {
  await world.close();
  // Fails on a forgotten `await`.
  assert.deepEqual(world.warnings, []);
});

test('Monday: a dead letter is replayed, and an approval stays unanswered', async () => {
  trouble.renamed = 'ledger';
  await publishNight('mon');
  await world.advance(8 * HOUR);

  assert.deepEqual(notCompleted('mon'), ['ledger', 'mobile']);
  assert.equal(outcomes.get('mon-ledger')?.status, 'failed');
  assert.deepEqual(
    outcomes.get('mon-docs')?.tasks?.map(({ reason }) => reason),
    ['skipped', 'skipped', 'skipped', 'skipped'],
  );
  const tests = await client.tasks({ capability: 'test', states: ['completed'] });
  assert.equal(new Set(tests.map(({ agent }) => agent)).size, 3, 'every tester has had work');

  // Someone gives the branch its old name, and replays the task.
  delete trouble.renamed;
  await world.until(client.deadLetters.replay({ capability: 'open-pr' }));
  await world.advance(16 * HOUR);
  assert.deepEqual(notCompleted('mon'), ['mobile']);
  assert.equal(openedIn('mon').length, 10);

  // As `muster history --label repo=ledger` tells it.
  const history = await client.history({ labels: { repo: 'ledger' } });
  const ofPullRequest = history!.events.filter(({ name }) => name === 'mon-ledger.pr');
  assert.deepEqual(
    ofPullRequest.map(({ kind }) => kind),
    ['failed', 'died', 'replayed', 'completed'],
  );
  assert.match(ofPullRequest[0]!.text, /ledger has no branch 'main'/);
  assert.deepEqual(history!.open, []);
});

test("Tuesday: tonight's run replaces Monday's, a P0 fix goes first, and an outage needs nobody", async () => {
  // The forge is down for a minute from its first call.
  let firstCall: number | undefined;
  trouble.isForgeDown = () => {
    firstCall ??= world.clock.now();
    return world.clock.now() < firstCall + MINUTE;
  };
  await publishNight('tue', ['payments']);
  await world.advance(8 * HOUR);

  assert.equal(outcomes.get('mon-mobile')?.replaced_by, 'tue-mobile');
  assert.deepEqual(
    (await client.approvals()).map(({ task }) => task),
    ['tue-mobile.upgrade'],
  );
  assert.equal(REPOSITORIES.at(-1), 'payments', 'it was published last');
  const testedAt = async (repo: string) => (await client.task(`tue-${repo}.test`))!.started_at!;
  for (const { repo } of openedIn('tue'))
    assert.ok((await testedAt('payments')) <= (await testedAt(repo)), `${repo} was tested before the fix`);
  const fix = await client.task('tue-payments.pr');
  assert.ok(fix!.attempt > 1 && fix!.failed_attempts === 0, 'it has met the outage, and lost no attempt');
  assert.deepEqual(notCompleted('tue'), ['mobile']);

  await client.approve('tue-mobile.upgrade');
  await world.advance(16 * HOUR);
  assert.deepEqual(notCompleted('tue'), []);
});

test('Wednesday: an operator skips a flaky test, and the pull request opens as a draft', async () => {
  delete trouble.major;
  trouble.flaky = 'search';
  await publishNight('wed');
  await world.advance(8 * HOUR);
  assert.deepEqual(notCompleted('wed'), ['search']);
  assert.match(outcomes.get('wed-search')?.tasks?.find(({ key }) => key === 'test')?.error?.message ?? '', /by date/);

  await client.skip('wed-search.test', { reason: 'It depends on the time of day.' });
  await world.advance(HOUR);
  assert.deepEqual(notCompleted('wed'), []);
  assert.deepEqual(
    openedIn('wed').flatMap(({ repo, isDraft }) => (isDraft ? [repo] : [])),
    ['search'],
  );
  assert.equal(outcomes.size, 3 * 12);
});
