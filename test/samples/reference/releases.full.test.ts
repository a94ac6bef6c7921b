/** Invariants: a deployment replaces only the commit that it expects, and the host serves the confirmed release. */
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { deploySiteContract } from '../../../samples/src/capabilities.js';
import { ExternalSite } from '../../../samples/src/external-site.js';
import { deploySite, deploySiteInput, deploySiteTask } from '../../../samples/src/infrastructure.js';
import { shellCommand } from '../../../samples/src/project/settings.js';
import { type ExternalRelease, lastConfirmed, SiteStore } from '../../../samples/src/site-store.js';
import { checkSite, repairSite, resumeDeployments, stopDeployments } from '../../../samples/src/sites.js';
import { agent, connect } from '../../../src/index.js';
import { Chance } from '../../../src/interfaces/testing/simulation/seeded-random.js';
import { DeadLetters } from '../../../src/modules/dead-letters/dead-letters.js';
import { eventually } from '../../support/eventually.js';
import { aTarget, configured } from './projects.js';
import { aCommit, aContext, aDirectory, aRepository, failure, never } from './support.js';

jest.setTimeout(60_000);
afterEach(stopDeployments);

it('keeps the releases of a deploy command, and replaces only the expected one', async () => {
  const { commands, page } = await aTarget();
  const repo = await aRepository(configured(commands));
  const commits: string[] = [];
  for (const n of [0, 1, 2]) commits.push(await aCommit(repo, { 'page.txt': `good ${n}` }));
  const WORKSPACE_DIR = await aDirectory();
  const context = () => aContext({}, never, { WORKSPACE_DIR });
  const deploy = async (input: object) => deploySite(deploySiteInput.parse({ repo, ...input }), await context());
  const chance = new Chance(76);
  const live = [(await deploy({ head: commits[0], expectedCommit: null })).commit];
  let refused = 0;
  for (let step = 0; step < 10; step++) {
    await stopDeployments();
    const head = chance.one(commits.filter((commit) => commit !== live.at(-1)));
    const expectedCommit = chance.one([null, live.at(-1), ...commits]);
    if (expectedCommit === live.at(-1)) live.push((await deploy({ head, expectedCommit })).commit);
    else {
      await expect(deploy({ head, expectedCommit })).rejects.toEqual(failure('LIVE_COMMIT_CHANGED'));
      refused++;
    }
    expect(await page()).toBe(`good ${commits.indexOf(live.at(-1)!)}`);
  }
  expect(Math.min(refused, live.length - 1)).toBeGreaterThan(1);
  const expectedCommands = { deploy: 'true', health: 'true', rollback: null };
  await expect(deploy({ head: 'main', expectedCommands })).rejects.toEqual(failure('COMMANDS_CHANGED'));
  const { releases } = await checkSite({ site: repo }, await context());
  expect(releases.map(({ commit }) => commit)).toEqual(live.slice(-3));
  expect(await readdir(join(WORKSPACE_DIR, 'muster-sites/muster/releases'))).toHaveLength(3);
  await repairSite({ site: repo, release: releases.at(-1)!.id, repair: 'roll_back' }, await context());
  expect(await page()).toBe(`good ${commits.indexOf(live.at(-2)!)}`);
});

/**
 * A host that serves from the release's checkout, and whose `rollback` swaps the last two deployments. Each command takes
 * its fate from the first line of `plan`.
 */
async function aHost() {
  const at = await aDirectory();
  const read = (name: string) => readFile(join(at, name), 'utf8').catch(() => '');
  const command = (next: string) =>
    shellCommand(`fate=$(head -n 1 ${at}/plan); tail -n +2 ${at}/plan > ${at}/rest; mv ${at}/rest ${at}/plan
      test "$fate" != refuses
      next=${next}; cp ${at}/current ${at}/previous; printf %s "$next" > ${at}/current
      if [ "$fate" = sickens ]; then echo sick; else echo well; fi > ${at}/state
      if [ "$fate" = hangs ]; then echo yes > ${at}/hanging; sleep 60; fi
      test "$fate" != breaks`);
  await writeFile(join(at, 'current'), '');
  return {
    deployment: {
      deploy: command('$PWD'),
      rollback: command(`$(cat ${at}/previous)`),
      health: shellCommand(`grep -q well ${at}/state`),
      url: '',
      env: [],
      // No retries.
      healthMs: 499,
      project: at,
      file: at,
      hasOneTarget: true,
    },
    plan: (fates: string[]) =>
      Promise.all([writeFile(join(at, 'plan'), `${fates.join('\n')}\n`), writeFile(join(at, 'hanging'), '')]),
    isHanging: async () => (await read('hanging')) !== '',
    /** Rejects if the files of the live release have been deleted. */
    served: async () => {
      const current = await read('current');
      return current === '' ? undefined : readFile(join(current, 'commit'), 'utf8');
    },
  };
}

it('confirms only what the host serves, and never returns to a withdrawn release', async () => {
  const chance = new Chance(76);
  const seen = new Set<string>();
  for (let round = 0; round < 4; round++) {
    const host = await aHost();
    const store = new SiteStore(await aContext({}, never, { WORKSPACE_DIR: await aDirectory() }));
    const stored = () => (store.get('site')?.releases ?? []) as readonly ExternalRelease[];
    const withdrawn = new Set<string | undefined>();
    for (let step = 0; step < 25; step++) {
      // A new object for each step, as after a restart.
      const site = new ExternalSite(stored(), (releases) => store.save({ kind: 'external', name: 'site', releases }));
      const isRollback = stored().filter(({ unconfirmed }) => !unconfirmed).length > 1 && chance.one([true, false]);
      const fate = () => chance.one(['works', 'works', 'works', 'works', 'refuses', 'breaks', 'sickens', 'hangs']);
      const fates = step === 0 ? ['works'] : [fate(), fate()];
      await host.plan(fates);
      const commit = isRollback ? stored().at(-1)!.commit : `commit ${step}`;
      const home = await store.newHome();
      await writeFile(join(home, 'commit'), commit);
      const shell = { checkout: home, venv: home, timeoutMs: 60_000 };
      const release = { id: commit, repo: 'repo', commit, home, shell, deployment: host.deployment };
      const cancel = new AbortController();
      let outcome: string | undefined;
      const running = (isRollback ? site.rollBack(cancel.signal) : site.deploy(release, cancel.signal))
        .then(
          () => 'done',
          (error) => (cancel.signal.aborted ? 'cancelled' : error.code),
        )
        .then((ending) => {
          outcome = ending;
        });
      await eventually(async () => outcome !== undefined || host.isHanging(), Boolean);
      cancel.abort();
      await running;

      seen.add(`${isRollback ? 'rollback' : 'deploy'} ${outcome}`);
      if (isRollback || outcome !== 'done') withdrawn.add(commit);
      const live = lastConfirmed(stored())?.commit;
      const doubtful = stored().flatMap((each) => (each.unconfirmed ? [each.commit] : []));
      expect([live, ...doubtful]).toContain(await host.served());
      expect(withdrawn).not.toContain(live);
      if (outcome === 'done') expect(doubtful).toEqual([]);
      if (outcome === 'done' && !isRollback) expect(live).toBe(commit);
    }
  }
  expect([...seen].sort()).toEqual([
    'deploy DEPLOY_FAILED',
    'deploy RELEASE_BROKEN',
    'deploy cancelled',
    'deploy done',
    'rollback REPAIR_FAILED',
    'rollback cancelled',
    'rollback done',
  ]);
});

it('serves a site at its address again after a restart, and can roll it back', async () => {
  const repo = await aRepository({ 'index.html': 'one' }, { 'index.html': 'two' });
  const config = { WORKSPACE_DIR: await aDirectory() };
  const context = () => aContext({}, never, config);
  await deploySite(deploySiteInput.parse({ repo, head: 'main~1' }), await context());
  const { url, site, release } = await deploySite(deploySiteInput.parse({ repo, head: 'main' }), await context());
  await stopDeployments();
  const warnings: string[] = [];
  await resumeDeployments(await context(), (line) => warnings.push(line));
  expect([await (await fetch(url)).text(), warnings]).toEqual(['two', []]);
  await repairSite({ site, release, repair: 'roll_back' }, await context());
  expect(await (await fetch(url)).text()).toBe('one');
});

it.each(['this version', 'an earlier version'])('replays no deployment of %s over a later release', async (version) => {
  const { commands, page } = await aTarget();
  const repo = await aRepository({ ...configured(commands), 'page.txt': 'bad' }, { 'page.txt': 'good' });
  const settings = { WORKSPACE_DIR: await aDirectory(), MUSTER_LOG_LEVEL: 'silent' } as const;
  const client = await connect({ memory: true, settings });
  let handler =
    version === 'this version'
      ? deploySiteTask
      : (...[input, context]: Parameters<typeof deploySiteTask>) => deploySite(input, context);
  const running = await agent(
    'infrastructure',
    deploySiteContract.handle((input, context) => handler(input, context)),
  ).start(client);
  try {
    const old = await client.submit(deploySiteContract, { repo, head: 'main~1' });
    expect((await client.outcome(old)).error).toMatchObject({ code: 'RELEASE_BROKEN' });
    handler = deploySiteTask;
    await client.result(await client.submit(deploySiteContract, { repo, head: 'main' }));
    await eventually(() => client.instance.ports.letters.count(), Boolean);
    await (await DeadLetters.of(client.instance)).replay({ filter: {} });
    expect((await client.outcome(old)).error).toMatchObject({ code: 'LIVE_COMMIT_CHANGED' });
    expect(await page()).toBe('good');
  } finally {
    await running.stop();
    await client.close();
  }
});
