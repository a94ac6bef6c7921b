/** Invariant: a deployment replaces only the commit that it expects, whenever the agent restarts. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { DeadLetters } from '../../src/features/dead-letters/dead-letters.js';
import { agent, connect } from '../../src/index.js';
import { deploySiteContract } from '../../src/reference/capabilities.js';
import { deploySite, deploySiteInput, deploySiteTask } from '../../src/reference/infrastructure.js';
import { checkSite, repairSite, resumeDeployments, stopDeployments } from '../../src/reference/sites.js';
import { Chance } from '../../src/testing/simulation/seeded-random.js';
import { eventually } from '../support/eventually.js';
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
