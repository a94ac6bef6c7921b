// The workflow pr-deployment, with the agents that do its work: a real repository, and a real site.
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { makeDemoRepository } from '../../../samples/src/demo-repository.js';
import { stopDeployments } from '../../../samples/src/sites.js';
import { prDeploymentContract } from '../../../samples/src/workflows/pr-deployment.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { environmentOf } from '../../interfaces/cli/terminal.js';
import { fromGitHub, GITHUB, post, useSecrets } from '../../modules/automation/triggers/deliveries.js';
import { eventually } from '../../support/eventually.js';
import { serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';
import { aBranch, aTarget, configured, scripted } from './projects.js';
import { aCommit, aDirectory, aRepository, aRepositoryWithPackages, contentsOf, never } from './support.js';

jest.setTimeout(240_000);
useSecrets();

const ROOT = resolve(__dirname, '../../..');
const children: ChildProcess[] = [];
const SLOW = { withinMs: 100_000 };
let w: World;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory() }, random: () => 0 });
  await w.manager();
});
afterAll(() => w.close());
beforeEach(async () => {
  for (const id of ['code-review', 'cicd', 'infrastructure']) await joins(id);
});
afterEach(async () => {
  for (const child of children.splice(0)) child.kill('SIGKILL');
  await w.endMembers();
  await stopDeployments();
  await rm(join(w.client.instance.config.WORKSPACE_DIR, 'muster-sites'), { recursive: true, force: true });
});

const joins = (id: string) => w.join(id, referenceAgents.get(id)!.definition.offers);

/** An orchestrator in a process of its own. */
async function spawned(id: string): Promise<ChildProcess> {
  const program = ['-r', join(ROOT, 'test/support/register.cjs'), join(ROOT, 'src/interfaces/cli/reference-agent.ts')];
  const child = spawn(process.execPath, [...program, 'orchestrator', id], {
    env: { ...process.env, ...environmentOf(w) },
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  children.push(child);
  await once(child.stdout!, 'data');
  return child;
}

/** Approves once the workflow waits for that, and resolves to its result. */
async function deploy(input: object) {
  const { id } = await w.client.submit(prDeploymentContract, input);
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  return w.client.result(id);
}
/** While a release is being replaced, a connection may close without a response. */
const page = (url: string) =>
  fetch(url).then(
    (response) => response.text(),
    (error) => String(error),
  );

it('resumes when its orchestrator is killed during the deployment, and deploys once', async () => {
  const first = await spawned('orchestrator-a');
  const { id } = await w.client.submit(prDeploymentContract, {});
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  await w.until('task.started', { capability: 'deploy-site' }, SLOW.withinMs);
  first.kill('SIGKILL');
  await once(first, 'exit');
  await spawned('orchestrator-b');
  expect(await w.client.result(id)).toMatchObject({ status: 'deployed' });
  expect(w.seen('task.started', { capability: 'deploy-site' })).toHaveLength(1);
  const steps = await w.client.workflows.steps(id);
  expect(steps.filter(({ name }) => name === 'deploy')).toHaveLength(1);
});

it("deploys a fork's pull request that a webhook announces, and that only the remote has", async () => {
  await joins('orchestrator');
  const [origin, fork, repo] = [join(await aDirectory(), 'origin'), await aDirectory(), await aDirectory()];
  await makeDemoRepository(origin, never);
  for (const clone of [fork, repo]) await git(clone, ['clone', '--quiet', '--no-local', origin, '.'], never);
  await aCommit(fork, { 'NOTES.md': 'From a fork.\n' });
  await git(fork, ['push', '--quiet', 'origin', 'HEAD:refs/pull/7/head'], never);
  const sha = (await git(fork, ['rev-parse', 'HEAD'], never)).trim();
  const http = await serving(w.client);
  const opened = async (name: string, more: object) => {
    const parameters = { repo, head: '${event.pull_request.head.sha}', ...more };
    await w.client.triggers.set({ name, when: GITHUB, task: { capability: 'pr-deployment', parameters } });
    return (await post(http.api.url, name, await fromGitHub({ pull_request: { head: { sha } } }))).body.task;
  };
  await expect(w.client.result(await opened('local', {}))).rejects.toThrow('has no commit named');
  const id = await opened('fetching', { fetch: true });
  await http.stop();
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  // Work from a webhook is untrusted, so deploy-site asks too.
  const waiting = async () => (await w.client.approvals()).find(({ capability }) => capability === 'deploy-site');
  await w.client.approve((await eventually(waiting, Boolean, SLOW))!.task);
  expect(await w.client.result(id)).toMatchObject({ status: 'deployed', commit: sha });
});

it('deploys what a person approved, and serves the earlier release again if the new one is broken', async () => {
  await joins('orchestrator');
  const first = (await deploy({})) as { url: string };
  expect(first).toMatchObject({ status: 'deployed', risk: expect.any(Number) });
  expect(await page(first.url)).toContain('Plums');

  const { id } = await w.client.submit(prDeploymentContract, { head: 'unstyled' });
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  await expect(w.client.result(id)).rejects.toThrow(
    /\/style\.css.*the status is 404.*The earlier release is served again/,
  );
  const text = await eventually(
    () => page(first.url),
    (served) => served.includes('Plums'),
  );
  expect(text).toContain('style.css');
  expect((await fetch(`${first.url}style.css`)).status).toBe(200);
});

it("deploys a user's repository without changing it, its packages included", async () => {
  await joins('orchestrator');
  const repo = await aRepositoryWithPackages();
  const before = await contentsOf(repo);
  const { id } = await w.client.submit(prDeploymentContract, { repo, base: 'main~1', head: 'main' });
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  expect(await w.client.result(id)).toMatchObject({ status: 'deployed' });
  const steps = await w.client.workflows.steps(id);
  const resultOf = async (step: string) => {
    const { task } = steps.find(({ name }) => name === step)!;
    return (await w.client.task(task!))?.result;
  };
  expect(await resultOf('review')).toMatchObject({ changed: { files: 3 } });
  expect(await resultOf('tests')).toMatchObject({ status: 'passed', command: ['npm', 'test'] });
  expect(await resultOf('deploy')).toMatchObject({ served: '.' });
  expect(await contentsOf(repo)).toEqual(before);
});

it('needs no approval for a change whose risk a rule allows', async () => {
  await joins('orchestrator');
  await w.client.autonomy.allow('pr-deployment', { risk: 0.3 });
  const result = await w.client.result(await w.client.submit(prDeploymentContract, { site: 'orchard' }));
  expect(result).toMatchObject({ status: 'deployed', site: 'orchard', risk: 0 });
  await w.until('task.approved', { by: 'rule:pr-deployment' });
  await w.client.autonomy.forbid('pr-deployment');
});

it.each([
  ['its tests cannot run', { scripts: { test: 'node a.js' }, dependencies: { left: '1' } }, 'a.js', /No tests ran/],
  ['its test command finds no test', { scripts: { test: 'node --test' } }, 'a.js', /No tests ran\. 0 of 0/],
  ['no checker reads it', { scripts: { test: 'node -v' } }, 'a.go', /No checker reads a\.go/],
])('requires approval regardless of the rule if %s', async (_why, manifest, file, question) => {
  await joins('orchestrator');
  await w.client.autonomy.allow('pr-deployment', { risk: 1 });
  const repo = await aRepository(
    { 'package.json': JSON.stringify(manifest), 'index.html': '' },
    { [file]: '// Changed.\n' },
  );
  const { id } = await w.client.submit(prDeploymentContract, { repo, install: false });
  await eventually(() => w.client.refuse(id, { reason: 'untested' }), Boolean, SLOW);
  expect(await w.client.result(id)).toMatchObject({
    status: 'not_approved',
    risk: 1,
    unchecked: [expect.stringMatching(question)],
  });
  const approval = (await w.client.workflows.steps(id)).find(({ name }) => name === 'approval');
  expect(approval?.question).toMatch(question);
  expect(approval?.risk).toBeUndefined();
  await w.client.autonomy.forbid('pr-deployment');
});

it('serializes deployments to one site, so that a broken one does not fail a good one', async () => {
  await joins('orchestrator');
  const submit = (head: string) => w.client.submit(prDeploymentContract, { head, site: 'shared' });
  const [bad, good] = [await submit('unstyled'), await submit('plums')];
  // Both wait for the lock, the broken one first.
  const held = await w.client.locks.acquire('site:shared');
  for (const [at, { id }] of [bad, good].entries()) {
    await eventually(() => w.client.approve(id), Boolean, SLOW);
    await eventually(
      () => w.client.locks.get('site:shared'),
      (lock) => lock?.waiting === at + 1,
      SLOW,
    );
  }
  await held.release();
  await expect(w.client.result(bad.id)).rejects.toThrow(/is not healthy/);
  const { url } = (await w.client.result(good.id)) as { url: string };
  expect((await fetch(`${url}style.css`)).status).toBe(200);
  const order = w
    .seen('task.started')
    .map(({ capability }) => capability)
    .filter((name) => name.endsWith('-site'));
  const first = order.indexOf('deploy-site');
  expect(order.slice(first, first + 3)).toEqual(['deploy-site', 'check-site', 'repair-site']);
});

it('completes the undo of a broken first release, whose site is already stopped', async () => {
  await joins('orchestrator');
  const { id } = await w.client.submit(prDeploymentContract, { head: 'unstyled', site: 'first' });
  await eventually(() => w.client.approve(id), Boolean, SLOW);
  await expect(w.client.result(id)).rejects.toThrow(/is not healthy.*no earlier release, so the site was stopped/);
  const steps = await eventually(
    () => w.client.workflows.steps(id),
    (all) => all.some(({ kind }) => kind === 'undo'),
    SLOW,
  );
  expect(steps.filter(({ error }) => error !== undefined)).toEqual([]);
});

it('deploys nothing that the review or an approver rejects, and reports why', async () => {
  await joins('orchestrator');
  const refused = await w.client.result(await w.client.submit(prDeploymentContract, { head: 'change' }));
  expect(refused).toMatchObject({
    status: 'review_refused',
    url: null,
    reason: expect.stringMatching(/the review found errors.*src\/discounts\.js:/),
    feedback: expect.stringMatching(/^The review found errors:\nsrc\/discounts\.js:\d+: /),
  });
  const { id } = await w.client.submit(prDeploymentContract, { title: 'Sell plums' });
  await eventually(() => w.client.refuse(id, { reason: 'not on a Friday' }), Boolean, SLOW);
  expect(await w.client.result(id)).toMatchObject({
    status: 'not_approved',
    url: null,
    feedback: null,
    comment: 'not on a Friday',
  });
  const approval = (await w.client.workflows.steps(id)).find(({ name }) => name === 'approval');
  expect(approval).toMatchObject({
    question: expect.stringMatching(/^Deploy\?\n\nThe change: Sell plums\n.*Tests: 4 of 4/s),
    risk: 0,
  });
  expect(w.seen('task.submitted', { capability: 'deploy-site' })).toEqual([]);
});

it('fails before it asks for approval if there is nothing to deploy', async () => {
  await joins('orchestrator');
  const repo = await aRepository({ 'a.js': '' }, { 'web/index.html': 'home' });
  await expect(w.client.result(await w.client.submit(prDeploymentContract, { repo }))).rejects.toThrow(
    /no index\.html/,
  );
  expect(await page(((await deploy({ repo, directory: 'web' })) as { url: string }).url)).toBe('home');
});

it('lets no rule approve a change that replaces its own tests, and returns the output of failed ones', async () => {
  await joins('orchestrator');
  await w.client.autonomy.allow('pr-deployment', { risk: 1 });
  const repo = await aRepository({ ...scripted({ test: 'echo expected $((1+1)); false' }), 'index.html': '' });
  await aBranch(repo, 'honest', { 'a.js': 'a();\n', 'b.js': '\nconst\n', 'c.js': 'eval(c);\n' });
  expect(await w.client.result(await w.client.submit(prDeploymentContract, { repo }))).toMatchObject({
    feedback: expect.stringMatching(/b\.js:\d+: [\s\S]*c\.js:1: [\s\S]*expected 2$/),
  });
  await aBranch(repo, 'change', scripted({ test: 'true' }));
  const { id } = await w.client.submit(prDeploymentContract, { repo });
  await eventually(() => w.client.refuse(id, { reason: 'no' }), Boolean, SLOW);
  expect(await w.client.result(id)).toMatchObject({
    risk: 1,
    unchecked: [expect.stringContaining('package.json: test')],
  });
  await w.client.autonomy.forbid('pr-deployment');
});

it("deploys with the project's command, and reports a rollback that fails", async () => {
  await joins('orchestrator');
  const { commands, directory, page } = await aTarget();
  // A release that passes its first health check, and fails the later ones.
  const health = `${commands.health}; if [ -e short-lived ]; then echo bad > ${directory}/page; fi`;
  const repo = await aRepository({ ...configured({ ...commands, health }), 'page.txt': 'good 1' });
  expect(await deploy({ repo })).toMatchObject({ status: 'deployed', url: null, site: repo });
  await aCommit(repo, { 'page.txt': 'good 2', 'short-lived': '' });
  await expect(deploy({ repo })).rejects.toThrow('The earlier release is served again');
  expect(await page()).toBe('good 1');
  await aCommit(repo, configured({ ...commands, health, rollback: 'exit 4' }));
  await expect(deploy({ repo })).rejects.toThrow(/not healthy.*The rollback failed: "exit 4"/);
});
