// The actions that take `repo_url` or `environment`, against a git server on loopback. The infrastructure agent has its
// own process, so that the other agents cannot see its sites.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { PROJECT_FILE } from '../../../samples/src/project/settings.js';
import type { SiteState } from '../../../samples/src/sites.js';
import { catalogOf } from '../../../src/app/planner/catalog.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { environmentOf } from '../../interfaces/cli/terminal.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';
import { aGitServer, type GitServer } from './git-server.js';
import { aCommit, aDirectory, aRepository, type Files, never } from './support.js';

jest.setTimeout(240_000);

const ROOT = resolve(__dirname, '../../..');
const SLOW = { withinMs: 100_000 };
const DIAGNOSERS = ['cicd', 'code-review', 'infrastructure'];
/** The id of a sample agent under Kustomize. */
const podOf = (name: string) => `muster-agents-${name}-7d9f8b6c5-x2k4q`;
let w: World;
let api: Caller;
let server: GitServer;
let infrastructure: ChildProcess;

beforeAll(async () => {
  server = await aGitServer();
  const settings = { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory(), MUSTER_GIT_HOSTS: server.host };
  w = await world({ settings, random: () => 0 });
  await w.manager();
  api = await serving(await w.connect('api'));
  const offersOf = (id: string) => referenceAgents.get(id)!.definition.offers;
  for (const pool of ['code-review', 'cicd', 'documentation', 'orchestrator'])
    await w.join(podOf(pool), offersOf(pool), { pool });
  const program = ['-r', join(ROOT, 'test/support/register.cjs'), join(ROOT, 'src/interfaces/cli/reference-agent.ts')];
  infrastructure = spawn(process.execPath, [...program, 'infrastructure', podOf('infrastructure')], {
    env: { ...process.env, ...environmentOf(w) },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  await once(infrastructure.stdout!, 'data');
});
afterAll(async () => {
  infrastructure.kill();
  await once(infrastructure, 'exit');
  await api.stop();
  await w.close();
});

// biome-ignore lint/suspicious/noExplicitAny: the tests check the results.
type Result = any;
type Call = (agent: string, action: string, parameters: object) => Promise<Result>;
const request: Call = (agent, action, parameters) =>
  w.client.request(agent, action, parameters, { timeoutMs: 100_000 });
const task: Call = async (_, action, parameters) => w.client.result(await w.client.submit(action, parameters));
const event: Call = async (target_agent, action, parameters) => {
  const body = { event_type: 'agent_request', target_agent, action, parameters, callback_url: null };
  const response: Result = (await api.ask('POST /api/v1/requests', { body })).body;
  expect(response).toMatchObject({ event_type: 'agent_response', status: 'success', error: null });
  return response.result;
};

const page = (text: string) => `<link rel="stylesheet" href="style.css">${text}\n`;
const textAt = async (url: string) => (await fetch(url)).text();
const broken = { 'site/index.html': '<link rel="stylesheet" href="gone.css">\n' };

/** A repository whose default branch is `trunk`. Pull request 1 is good, 2 has a syntax error, and 3 breaks the site. */
async function shop() {
  const repo = await aRepository({
    'README.md': '# Shop\n\n## Buying\n\nPick a fruit.\n',
    'package.json': JSON.stringify({ name: 'shop', scripts: { test: 'node --test' } }),
    'price.js': '/** The price of a fruit. */\nexports.price = () => Number(process.env.SHOP_PRICE ?? 1);\n',
    'price.test.js': "require('node:test')('price', () => require('./price.js').price());\n",
    'site/index.html': page('Apples'),
    'site/style.css': 'p {}\n',
  });
  await git(repo, ['branch', '-m', 'trunk'], never);
  const trunk = await aCommit(repo, {});
  const pulls: string[] = [];
  const changes: Files[] = [{ 'site/index.html': page('Plums') }, { 'price.js': 'exports.price = (;\n' }, broken];
  for (const files of changes) {
    await git(repo, ['checkout', '--detach', 'trunk'], never);
    await aCommit(repo, files);
    pulls.push(await aCommit(repo, { 'NEWS.md': 'A second commit.\n' }));
    await git(repo, ['update-ref', `refs/pull/${pulls.length}/head`, 'HEAD'], never);
  }
  await git(repo, ['checkout', 'trunk'], never);
  return { repo, repo_url: server.serve(repo), trunk, pulls };
}

async function emptyIndexPage(site: string): Promise<void> {
  const { releases }: SiteState = await request('infrastructure', 'check-site', { site });
  await writeFile(join(releases.at(-1)!.directory, 'index.html'), '');
}
const deploy = (repo_url: string, environment: string, version: string) =>
  request('infrastructure', 'deploy_service', { repo_url, environment, version });
const health = (environment: string) => request('infrastructure', 'health_check', { environment });

describe.each([
  ['task', task],
  ['request', request],
  ['event', event],
])('%s', (environment, call) => {
  it('reviews and tests pull requests', async () => {
    const { repo_url, trunk, pulls } = await shop();
    const review = await call('code-review', 'review_pr', { repo_url, pr_number: 2 });
    expect(review).toMatchObject({ repo_url, pr_number: 2, commit: pulls[1], base: trunk, verdict: 'request_changes' });
    expect(review).toMatchObject({
      approved: false,
      comments: expect.arrayContaining([expect.stringMatching(/^price\.js:1: /)]),
    });
    expect(review.findings[0]).toMatchObject({ file: 'price.js', line: 1 });
    expect(JSON.stringify(review)).not.toContain(w.settings.WORKSPACE_DIR);
    const tests = (more: object) => call('cicd', 'run_tests', { repo_url, pr_number: null, commit_sha: null, ...more });
    expect(await tests({ pr_number: '2' })).toMatchObject({ commit: pulls[1], status: 'failed', all_passed: false });
    expect(await tests({ commit_sha: pulls[0] })).toMatchObject({
      commit: pulls[0],
      status: 'passed',
      all_passed: true,
    });
  });

  it('returns documentation as text', async () => {
    const { repo_url, trunk } = await shop();
    for (const [action, text] of [
      ['generate_api_docs', 'The price of a fruit.'],
      ['generate_user_guide', 'Pick a fruit.'],
      ['generate_deployment_guide', 'SHOP_PRICE'],
    ] as const) {
      const written = await call('documentation', action, { repo_url, version: null });
      expect(written).toMatchObject({ commit: trunk, omitted: 0 });
      expect(written.pages.at(-1).markdown).toContain(text);
    }
  });

  it('deploys, and repairs through each of the three agents', async () => {
    const { repo_url, pulls } = await shop();
    const deployed = await call('infrastructure', 'deploy_service', { repo_url, environment, version: 'pr-1' });
    expect(deployed).toMatchObject({ commit: pulls[0], healthy: true, issues: [] });
    for (const agent of DIAGNOSERS) {
      await emptyIndexPage(environment);
      const { issues } = await call('infrastructure', 'health_check', { environment });
      const { fix_parameters } = await call(agent, 'diagnose', { issue: issues[0] });
      expect(await call(agent, 'apply_fix', { fix_parameters })).toMatchObject({ applied: true });
      expect(await textAt(deployed.url)).toContain('Plums');
    }
  });
});

it.each(['restart', 'restore_files', 'roll_back'])('heals through a broadcast diagnosis: %s', async (repair) => {
  const { repo_url, trunk } = await shop();
  const { url } = await deploy(repo_url, repair, 'trunk');
  if (repair === 'restore_files') await emptyIndexPage(repair);
  else if (repair === 'roll_back') expect(await deploy(repo_url, repair, 'pr-3')).toMatchObject({ healthy: false });
  else process.kill((await request('infrastructure', 'check-site', { site: repair })).pid, 'SIGKILL');

  const { issues } = await eventually(
    () => health(repair),
    ({ healthy }) => !healthy,
  );
  const { replies, errors, silent } = await w.client.gather(DIAGNOSERS, 'diagnose', { issue: issues[0] });
  expect({ agents: Object.keys(replies).sort(), errors, silent }).toEqual({
    agents: DIAGNOSERS,
    errors: {},
    silent: [],
  });
  for (const reply of Object.values<Result>(replies)) {
    expect(reply.fix_parameters.repair).toBe(repair);
    expect(reply.confidence).toBeGreaterThan(0.5);
  }
  expect(await request('cicd', 'apply_fix', (replies.cicd as Result).fix_parameters)).toMatchObject({ applied: true });
  expect(await health(repair)).toMatchObject({ healthy: true, issues: [], commit: trunk, url });
});

it('applies no fix to a newer release, to a healthy one, or twice', async () => {
  const { repo_url, trunk, pulls } = await shop();
  const diagnosed = async () => {
    const [issue] = (await deploy(repo_url, 'stale', 'pr-3')).issues;
    return { issue, fix: (await request('cicd', 'diagnose', { issue })).fix_parameters };
  };
  const apply = (fix: object) => request('code-review', 'apply_fix', fix);
  await deploy(repo_url, 'stale', trunk);
  const old = await diagnosed();
  const newer = await deploy(repo_url, 'stale', 'pr-1');
  expect(await apply({ ...old.fix, release: newer.release })).toMatchObject({ applied: false });
  await emptyIndexPage('stale');
  expect(await apply(old.fix)).toEqual({ applied: false, reason: expect.stringContaining('Another release') });
  expect(await request('cicd', 'diagnose', { issue: old.issue })).toMatchObject({
    fix_parameters: null,
    confidence: 0,
  });

  const { fix } = await diagnosed();
  const outcomes = await Promise.all([apply(fix), apply(fix)]);
  expect(outcomes.filter(({ applied }) => applied)).toHaveLength(1);
  expect(await health('stale')).toMatchObject({ commit: pulls[0] });
});

it("deploys with the default branch's own commands, and rolls back with them", async () => {
  const { repo, repo_url, trunk, pulls } = await shop();
  const live = join(await aDirectory(), 'live');
  const commands = { deploy: `echo $DEPLOY_ENVIRONMENT $DEPLOY_COMMIT > ${live}`, health: `grep -q own ${live}` };
  await aCommit(repo, { [PROJECT_FILE]: JSON.stringify({ ...commands, environments: { own: {} } }) });
  await deploy(repo_url, 'own', trunk);
  expect(await deploy(repo_url, 'own', 'pr-1')).toMatchObject({ commit: pulls[0], url: null, status: 'deployed' });
  await writeFile(live, '');
  const { fix_parameters } = await request('cicd', 'diagnose', { issue: (await health('own')).issues[0] });
  expect(await request('cicd', 'apply_fix', fix_parameters)).toMatchObject({ applied: true });
  expect(await readFile(live, 'utf8')).toBe(`own ${trunk}\n`);
});

it('never rolls back the only release', async () => {
  const { issues, release, url } = await deploy((await shop()).repo_url, 'first', 'pr-3');
  expect(await request('cicd', 'diagnose', { issue: issues[0] })).toMatchObject({
    diagnosis: expect.stringMatching(/gone\.css.*no earlier release/),
    fix_parameters: null,
  });
  const fix = { environment: 'first', release, repair: 'roll_back' };
  expect(await request('cicd', 'apply_fix', fix)).toMatchObject({ applied: false });
  expect((await fetch(url)).status).toBe(200);
});

it('diagnoses an issue in words only for the environment that it names', async () => {
  await deploy((await shop()).repo_url, 'shop-eu', 'trunk');
  await emptyIndexPage('shop-eu');
  const fixFor = async (input: object) => (await request('code-review', 'diagnose', input)).fix_parameters;
  expect(await fixFor({ issue: 'The home page is blank on Shop-EU.' })).toMatchObject({ environment: 'shop-eu' });
  expect(await fixFor({ issue: 'Blank page', environment: 'shop-eu' })).toMatchObject({ repair: 'restore_files' });
  expect(await fixFor({ issue: 'The home page is blank on shop-eu-2.', environment: null })).toBeNull();
  const { healthy, issues } = await health('nowhere');
  expect({ healthy, issues }).toMatchObject({ healthy: false, issues: [{ kind: 'not_deployed' }] });
  expect(await fixFor({ issue: issues[0] })).toBeNull();
});

it('replaces the repository of an environment only on request', async () => {
  const [one, two] = [await shop(), await shop()];
  await deploy(one.repo_url, 'shared', 'trunk');
  await git(two.repo, ['tag', 'v1', two.pulls[0]!], never);
  await expect(deploy(two.repo_url, 'shared', 'v1')).rejects.toMatchObject({ details: { code: 'ENVIRONMENT_TAKEN' } });
  const input = { repo_url: two.repo_url, environment: 'shared', version: 'v1', replace: true };
  expect(await textAt((await request('infrastructure', 'deploy_service', input)).url)).toContain('Plums');
});

it('keeps the pages that do not fit into a message', async () => {
  const source = `/** ${'Text. '.repeat(30_000)}*/\nexports.one = 1;\n`;
  const repo = await aRepository(Object.fromEntries([...'abcdefgh'].map((name) => [`${name}.js`, source])));
  const written = await request('documentation', 'generate_api_docs', { repo_url: server.serve(repo) });
  expect(written.omitted).toBeGreaterThan(0);
  expect(written.pages.length + written.omitted).toBe(9);
  expect(await readFile(join(written.directory, 'api/h.js.md'), 'utf8')).toContain('Text.');
});

it('marks work on a commit that is on no branch as untrusted', async () => {
  const { repo_url, trunk, pulls } = await shop();
  const markOf = async (version: string) =>
    (await w.client.ask('documentation', 'generate_deployment_guide', { repo_url, version })).untrusted?.source;
  const marks = await Promise.all(['trunk', trunk, 'pr-1', pulls[0]!].map(markOf));
  expect(marks).toEqual([undefined, undefined, `git:${repo_url}`, `git:${repo_url}`]);
});

it("runs a pull request's code only with declared isolation", async () => {
  const { repo_url } = await shop();
  await w
    .join('bare', referenceAgents.get('cicd')!.definition.offers, {}, { MUSTER_ISOLATION: '' })
    .then(async (bare) => {
      await expect(request('bare', 'run_tests', { repo_url, pr_number: 1 })).rejects.toThrow('MUSTER_ISOLATION');
      expect(await request('bare', 'run_tests', { repo_url })).toMatchObject({ status: 'passed' });
      await bare.stop();
    });
});

it('fails without a retry for an unlisted host', async () => {
  const other = await aGitServer();
  const { id } = await w.client.submit('run_tests', { repo_url: other.serve((await shop()).repo) });
  await expect(w.client.result(id)).rejects.toThrow('MUSTER_GIT_HOSTS');
  expect(w.seen('task.started', { task: id })).toHaveLength(1);
  expect(other.connections).toBe(0);
});

it('deploys a pull request by its URL after hitl_approval_required', async () => {
  const { repo_url, pulls } = await shop();
  const announced: Result[] = [];
  await w.client.subscribe('hitl_approval_required', (one) => void announced.push(one));
  const { id } = await w.client.submit('pr-deployment', { repo_url, pr_number: 1, site: 'reviewed' });
  const first = await eventually(async () => announced[0], Boolean, SLOW);
  expect(first).toMatchObject({ event_type: 'hitl_approval_required', task_id: id });
  await w.client.approve(id);
  // The commit is on no branch, so the guard of deploy-site asks too.
  await w.client.approve(((await eventually(async () => announced[1], Boolean, SLOW)) as Result).task_id);
  const deployed: Result = await w.client.result(id);
  expect(deployed).toMatchObject({ status: 'deployed', commit: pulls[0] });
  expect(await health('reviewed')).toMatchObject({ healthy: true, url: deployed.url });
  expect(await textAt(deployed.url)).toContain('Plums');
});

it('documents a repository by its URL, and refuses ambiguous inputs', async () => {
  const { repo, repo_url, trunk } = await shop();
  const document = (input: object) => task('orchestrator', 'parallel-documentation', input);
  expect(await document({ repo_url, pr_number: null })).toMatchObject({ commit: trunk });
  await expect(document({ repo, repo_url })).rejects.toThrow('both repo and repo_url');
  await expect(document({ pr_number: 1 })).rejects.toThrow('pr_number requires repo_url');
});

it("leaves most of the planner's catalog to other agents", async () => {
  expect(JSON.stringify(catalogOf((await w.client.instance.agents()).all())).length).toBeLessThan(70_000);
});
