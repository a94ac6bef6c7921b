/** Sites that a project's own commands deploy, check and roll back. */
import { once } from 'node:events';
import { readFile, stat, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { deploySite, deploySiteInput, deploySiteOutput } from '../../../samples/src/infrastructure.js';
import { SiteStore } from '../../../samples/src/site-store.js';
import { checkSite, repairSite, type repairs, stopDeployments } from '../../../samples/src/sites.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { Chance } from '../../../src/interfaces/testing/simulation/seeded-random.js';
import { aTarget, configured, operatorFile } from './projects.js';
import { aCommit, aContext, aDirectory, aRepository, failure, never, withEnvironment } from './support.js';

jest.setTimeout(60_000);
afterEach(stopDeployments);

const deploy = async (input: object, config = {}) =>
  deploySiteOutput.parse(
    await deploySite(deploySiteInput.parse({ head: 'main', ...input }), await aContext({}, never, config)),
  );
const check = async (site: string) => checkSite({ site }, await aContext());
const repair = async (
  { site, release }: { site: string; release: string },
  how: (typeof repairs)[number] = 'roll_back',
) => repairSite({ site, release, repair: how }, await aContext());

async function aProject(more: (directory: string) => object = () => ({})) {
  const target = await aTarget();
  const repo = await aRepository({
    ...configured({ ...target.commands, ...more(target.directory) }),
    'page.txt': 'good 1',
  });
  return { ...target, repo };
}

it('deploys, checks, and rolls back by deploying the earlier release again', async () => {
  const { repo, page, directory } = await aProject();
  const first = await deploy({ repo });
  expect(first).toMatchObject({ served: 'deploy command', external: true, url: '', replaced: false });
  await aCommit(repo, { 'page.txt': 'good 2' });
  const second = await deploy({ repo });
  expect([await page(), (await check(repo)).isHealthy]).toEqual(['good 2', true]);
  await writeFile(join(directory, 'page'), 'damaged');
  expect(await check(repo)).toMatchObject({ isHealthy: false, problems: [{ what: expect.stringContaining('grep') }] });
  await expect(repair(second, 'restart')).rejects.toEqual(failure('REPAIR_FAILED'));
  expect(await repair(second)).toMatchObject({ done: true, commit: first.commit });
  expect(await repair(second)).toMatchObject({ done: false });
  await expect(repair(first)).rejects.toThrow('Nothing was rolled back');
  expect(await page()).toBe('good 1');
  await stopDeployments();
  for (const each of [first, second]) await expect(stat(each.directory)).rejects.toThrow('ENOENT');
});

it.each([
  ['is unhealthy', { 'page.txt': 'bad' }, 'RELEASE_BROKEN', ['deploy', 'deploy', 'rollback']],
  ['fails halfway', { 'page.txt': 'good 2', fails: '' }, 'DEPLOY_FAILED', ['deploy', 'deploy', 'deploy']],
] as const)('brings back the earlier release if the new one %s', async (_what, files, code, ran) => {
  const { repo, page, log } = await aProject((at) => ({
    rollback: `test -n "$DEPLOY_PREVIOUS_COMMIT"; printf 'good 1' > ${at}/page; echo rollback >> ${at}/log`,
  }));
  const { commit } = await deploy({ repo });
  await aCommit(repo, files);
  const failed = deploy({ repo });
  await expect(failed).rejects.toEqual(failure(code));
  await expect(failed).rejects.toThrow(`commit ${commit}, is live again`);
  expect([await page(), await log()]).toEqual(['good 1', ran]);
  expect(await check(repo)).toMatchObject({ isHealthy: true, releases: [{ commit }] });
});

it.each([
  ['exit 4', /The rollback failed: "exit 4" exited with code 4/],
  ['echo done', /The rollback ran, but the site is still not healthy/],
])('claims no rollback if its command is %s', async (rollback, message) => {
  const { repo } = await aProject(() => ({ rollback }));
  await deploy({ repo });
  await aCommit(repo, { 'page.txt': 'bad' });
  await expect(deploy({ repo })).rejects.toThrow(message);
  expect((await check(repo)).isHealthy).toBe(false);
});

it.each([
  [{ build: 'false' }, 'BUILD_FAILED'],
  [{ build: 'sleep 60', timeout_seconds: 1 }, 'BUILD_FAILED'],
  [{ install: 'no-such-program' }, 'INSTALL_FAILED'],
  [{ health: undefined }, 'PROJECT_INVALID'],
] as const)('deploys nothing with %j', async (settings, code) => {
  const { repo, log } = await aProject(() => settings);
  await expect(deploy({ repo })).rejects.toEqual(failure(code));
  expect(await log()).toEqual([]);
});

it('confirms no rollback that leaves the new host of a project broken', async () => {
  const { repo } = await aProject();
  const { commit } = await deploy({ repo });
  await aCommit(repo, { ...configured((await aTarget()).commands), 'page.txt': 'bad' });
  await expect(deploy({ repo })).rejects.toThrow('The rollback ran, but the site is still not healthy');
  expect((await check(repo)).releases).toMatchObject([{ commit }, { unconfirmed: true }]);
});

it('reads and restores a release whose variable has been renamed', async () => {
  const { repo, page } = await aProject();
  const deployWith = (name: string) =>
    withEnvironment({ [name]: 'token' }, async () => {
      await deploy({ repo }, await operatorFile({ [repo]: { env: [name] } }));
    });
  await deployWith('OLD_TOKEN');
  expect((await checkSite({ site: repo, releasesOnly: true }, await aContext())).releases).toHaveLength(1);
  await aCommit(repo, { 'page.txt': 'bad' });
  await expect(deployWith('NEW_TOKEN')).rejects.toThrow('is live again');
  expect(await page()).toBe('good 1');
});

it('gives concurrent first deployments of two repositories their own sites, and names a damaged record', async () => {
  const listing = () => ({ environments: { production: {} } });
  const projects = [await aProject(listing), await aProject(listing)];
  const deployed = await Promise.all(projects.map(({ repo }) => deploy({ repo, environment: 'production' })));
  expect(new Set(deployed.map(({ site }) => site)).size).toBe(2);
  await expect(check(projects[0]!.repo)).rejects.toThrow(`Set \`site\` to "${deployed[0]!.site}"`);
  const record = new SiteStore(await aContext()).pathOf('production');
  await writeFile(record, '{');
  await expect(deploy({ repo: projects[0]!.repo })).rejects.toThrow(record);
});

it('keeps a site to one environment, and refuses a build that was not approved', async () => {
  const { repo, log } = await aProject(() => ({ environments: { staging: {}, production: {} } }));
  await deploy({ repo, name: 'shop', environment: 'production' });
  await expect(deploy({ repo, name: 'shop', environment: 'staging' })).rejects.toEqual(failure('ENVIRONMENT_TAKEN'));
  await expect(deploy({ repo, expectedBuild: 'other' })).rejects.toEqual(failure('COMMANDS_CHANGED'));
  expect(await log()).toHaveLength(1);
});

it('runs a deploy command only for the environments that the project lists, whichever clone deploys', async () => {
  const chance = new Chance(76);
  for (const isTold of [false, true]) {
    const { repo, log } = await aProject((at) => ({
      deploy: `${isTold ? 'echo "to $DEPLOY_ENVIRONMENT"' : 'printenv DEPLOY_COMMIT'} >> ${at}/log`,
      health: 'true',
      ...(isTold && { environments: { staging: {}, production: {} } }),
    }));
    const clone = await aDirectory();
    await git(clone, ['clone', '--quiet', repo, '.'], never);
    const served: (string | undefined)[] = [];
    for (let round = 0; round < 3; round++) {
      const wanted = [chance.one([undefined, 'production']), 'staging'].map((environment) =>
        deploy({ repo: chance.one([repo, clone]), environment }).then(
          () => served.push(environment),
          (error) => expect(error).toEqual(failure('PROJECT_INVALID')),
        ),
      );
      await Promise.all(wanted);
    }
    expect(await log()).toHaveLength(served.length);
    if (isTold) expect(served).toHaveLength(6);
    else expect(new Set(served)).toEqual(new Set([undefined]));
  }
});

it('polls the health URL of the environment until it responds with success', async () => {
  const asked: (string | undefined)[] = [];
  const server = createServer((request, response) => {
    asked.push(request.url);
    response.writeHead(request.url === '/staging' && asked.length > 1 ? 200 : 503).end();
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  try {
    const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/`;
    const environments = { staging: { health: `${url}staging` }, production: { health: `${url}production` } };
    const { repo } = await aProject(() => ({ environments, health_seconds: 3 }));
    expect(await deploy({ repo, environment: 'staging' })).toMatchObject({ url, site: 'staging' });
    expect(asked).toEqual(['/staging', '/staging']);
    const { repo: other } = await aProject(() => ({ environments, health_seconds: 3 }));
    expect(await deploy({ repo: other, environment: 'staging' })).toMatchObject({ site: `${other}:staging` });
    await expect(deploy({ repo, environment: 'production' })).rejects.toThrow(/status 503\. Nothing was rolled back/);
    await expect(deploy({ repo, environment: 'stagin' })).rejects.toThrow('has only staging, production');
  } finally {
    server.closeAllConnections();
    server.close();
  }
});

it("passes values as variables, and the operator's variables only to the deployment", async () => {
  const { repo, directory } = await aProject((at) => ({
    build: 'test -z "$SHOP_TOKEN"',
    deploy: `echo "$DEPLOY_SITE|$DEPLOY_ENVIRONMENT|$DEPLOY_COMMIT|$SHOP_TOKEN" | tee ${at}/seen; test ! -e fails`,
    health: 'test -n "$SHOP_TOKEN"',
    environments: { live: {} },
  }));
  const operator = await operatorFile({ [repo]: { env: ['SHOP_TOKEN'] } });
  await expect(deploy({ repo }, operator)).rejects.toThrow('the agent has no SHOP_TOKEN');
  await withEnvironment({ SHOP_TOKEN: 'open-sesame' }, async () => {
    const { commit } = await deploy({ repo, name: '$(id); "', environment: 'live' }, operator);
    expect(await readFile(join(directory, 'seen'), 'utf8')).toBe(`$(id); "|live|${commit}|open-sesame\n`);
    await aCommit(repo, { fails: '' });
    await expect(deploy({ repo }, operator)).rejects.toThrow('|[redacted]');
  });
});

it("refuses the repository's deploy with the operator's health", async () => {
  const { repo, commands } = await aProject(() => ({ health: undefined }));
  const context = await aContext({}, never, await operatorFile({ [repo]: { health: commands.health } }));
  await expect(deploySite(deploySiteInput.parse({ head: 'main', repo }), context)).rejects.toEqual(
    failure('PROJECT_INVALID'),
  );
});
