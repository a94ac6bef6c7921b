/** Invariant: an approver is told which commit a deployment replaces and what it takes back, and nothing else happens. */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { stopDeployments } from '../../../samples/src/sites.js';
import { prDeploymentContract } from '../../../samples/src/workflows/pr-deployment.js';
import { requestToDeploymentContract } from '../../../samples/src/workflows/request-to-deployment.js';
import { type Client, connect } from '../../../src/index.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { type Action, aQuestion, aScript, filesOf } from '../../integrations/coding/support.js';
import { aBranch, aTarget, configured } from './projects.js';
import { aCommit, aDirectory, aRepository, never } from './support.js';

jest.setTimeout(120_000);

const ends: (() => Promise<unknown>)[] = [];
afterEach(async () => {
  for (const end of ends.splice(0).reverse()) await end();
  await stopDeployments();
});

async function aTeam(actions: Action[] = []) {
  const { command, seen, folder } = await aScript(actions);
  const settings = {
    WORKSPACE_DIR: await aDirectory(),
    MUSTER_LOG_LEVEL: 'silent',
    MUSTER_ISOLATION: 'none',
    MUSTER_CODING_AGENT: join(folder, 'coder.yaml'),
  } as const;
  await writeFile(settings.MUSTER_CODING_AGENT, JSON.stringify({ command, learnFromComments: true }));
  const client = await connect({ memory: true, settings });
  ends.push(() => client.close());
  for (const [id, agent] of referenceAgents) {
    const running = await agent.as(id, settings).start(client);
    ends.push(() => running.stop());
  }
  const forgetReleases = () => rm(join(settings.WORKSPACE_DIR, 'muster-sites'), { recursive: true });
  return { client, seen, forgetReleases };
}

async function aProject(more: object = {}) {
  const target = await aTarget();
  return { ...target, repo: await aRepository({ ...configured({ ...target.commands, ...more }), 'page.txt': 'good' }) };
}

async function approve(client: Client, containing: string): Promise<string> {
  const { task, text } = await aQuestion(client, containing);
  await client.approve(task);
  return text;
}

it.each([
  ['a commit of another branch', 'other'],
  ['an ancestor', 'first'],
] as const)('does not replace %s that goes live during the approval', async (_, head) => {
  const { client } = await aTeam();
  const { repo, page } = await aProject();
  await aBranch(repo, 'other', { 'page.txt': 'good other', 'other.txt': '' });
  await aBranch(repo, 'first', { 'page.txt': 'good first' });
  await aBranch(repo, 'second', { 'page.txt': 'good second' }, 'first');
  const task = await client.submit(prDeploymentContract, { repo, head: 'second' });
  const asked = await aQuestion(client);
  expect(asked.text).toContain('replaces whatever is live');
  await client.result(await client.submit('deploy-site', { repo, head }));
  await client.approve(asked.task);
  expect(await client.result(task)).toMatchObject({ status: 'not_approved' });
  expect(await page()).toBe(`good ${head}`);
  if (head !== 'other') return;

  const again = await client.submit(prDeploymentContract, { repo, head: 'second' });
  expect(await approve(client, '')).toMatch(/may take back its changes to other\.txt.*which replaces/s);
  expect(await client.result(again)).toMatchObject({ status: 'deployed', risk: 1 });
});

it('builds on a release that only a task names, unless it was rolled back, and names the branches that may be live', async () => {
  const { client, forgetReleases } = await aTeam([{ write: ['new.txt', ''] }]);
  const { repo } = await aProject();
  const kept = await aBranch(repo, 'muster/kept', { 'kept.txt': '' });
  await aBranch(repo, 'undone', { 'undone.txt': '' }, kept);
  await git(repo, ['checkout', '--quiet', 'main'], never);
  const deploy = async (head: string) => client.result(await client.submit('deploy-site', { repo, head }));
  await deploy(kept);
  const { site, release } = (await deploy('undone')) as { site: string; release: string };
  await client.result(await client.submit('repair-site', { site, release, repair: 'roll_back' }));
  await forgetReleases();

  await client.submit(prDeploymentContract, { repo, site: 'unknown' });
  expect((await aQuestion(client, 'site "unknown"')).text).toMatch(/no record of a release.*muster\/kept/s);
  const task = await client.submit(requestToDeploymentContract, { repo, request: 'Add a file' });
  expect(await approve(client, 'Add a file')).toContain(`which replaces ${kept}`);
  const files = Object.keys(await filesOf(await client.result(task)));
  expect(files).toEqual(['kept.txt', 'muster-project.yaml', 'new.txt', 'page.txt']);
});

it('reviews all that is not live, and names a rolled-back change that a waiting request would bring back', async () => {
  const { client } = await aTeam([{ write: ['new.txt', ''] }]);
  const { repo } = await aProject();
  await aBranch(repo, 'undone', { 'undone.txt': '' });
  await git(repo, ['checkout', '--quiet', 'main'], never);
  const deploy = async (head: string) => client.result(await client.submit('deploy-site', { repo, head }));
  await deploy('main');
  const { site, release } = (await deploy('undone')) as { site: string; release: string };
  await aCommit(repo, { 'ahead.txt': '' });
  await client.submit(requestToDeploymentContract, { repo, request: 'Add a file' });
  const { task, text } = await aQuestion(client);
  expect(text).toMatch(/differ from the live commit: ahead\.txt, new\.txt/);
  expect(text).not.toContain('did not cover');
  await client.result(await client.submit('repair-site', { site, release, repair: 'roll_back' }));
  await client.approve(task);
  expect((await aQuestion(client)).text).toMatch(/^Deploy although.*did not cover: undone\.txt/);
});

it('returns a failed health command to the coder, after the rollback, and asks again', async () => {
  const writes = (text: string) => [{ write: ['page.txt', text] }, { end: 'end_turn' }];
  const { client, seen } = await aTeam([...writes('bad'), ...writes('good again')]);
  const { repo, page } = await aProject({ environments: { production: {} } });
  await client.result(await client.submit('deploy-site', { repo, head: 'main', environment: 'production' }));
  const staging = await client.submit(requestToDeploymentContract, { repo, request: 'Edit', environment: 'staging' });
  expect((await client.outcome(staging)).error).toMatchObject({ code: 'PROJECT_INVALID' });

  const task = await client.submit(requestToDeploymentContract, { repo, request: 'Edit', environment: 'production' });
  expect(await approve(client, 'Edit')).toContain('Environment: "production"');
  const { task: asking } = await aQuestion(client, 'Edit');
  expect(seen('prompt')[1]).toMatch(/\n\nThe new release is not healthy: "grep \^good.*is live again/s);
  expect(await page()).toBe('good');
  await client.approve(asking);
  expect(await client.result(task)).toMatchObject({ status: 'deployed', rounds: 2 });
  expect(await page()).toBe('good again');
});

it('asks a person again after a rollback has failed halfway, and names the command that would then restore', async () => {
  const { client } = await aTeam([{ write: ['new.txt', ''] }]);
  const { commands } = await aTarget();
  const repo = await aRepository({ ...configured({ ...commands, rollback: 'exit 4' }), 'page.txt': 'good' });
  const deploy = async (head: string) => client.outcome(await client.submit('deploy-site', { repo, head }));
  await deploy('main');
  const undone = await aBranch(repo, 'undone', { 'undone.txt': '', 'page.txt': 'bad' });
  await git(repo, ['checkout', '--quiet', 'main'], never);
  const task = await client.submit(requestToDeploymentContract, { repo, request: 'Add a file' });
  const first = await aQuestion(client);
  expect(first.text).toContain('Rollback: exit 4');
  expect((await deploy('undone')).error?.message).toContain('The rollback failed');
  await client.approve(first.task);
  const second = await aQuestion(client, 'may be live');
  expect(second.text).toMatch(new RegExp(`^Deploy although.*${undone.slice(0, 12)}.*Rollback: the earlier`, 's'));
  await client.submit(prDeploymentContract, { repo, title: 'Plain' });
  expect((await aQuestion(client, 'Plain')).text).toMatch(/^Deploy although[^\n]*may be live/);
  await client.approve(second.task);
  expect(Object.keys(await filesOf(await client.result(task)))).not.toContain('undone.txt');
});

it('tells a coder only the outcomes of its repository', async () => {
  const { client, seen } = await aTeam([{ shell: 'echo x > "page-$$.html"' }]);
  const [one, other] = [await aRepository({ 'index.html': '' }), await aRepository({ 'index.html': '' })];
  const refused = await client.submit(prDeploymentContract, { repo: one });
  await client.refuse((await aQuestion(client)).task, { reason: 'Not in December.' });
  await client.result(refused);
  for (const repo of [one, other]) await client.result(await client.submit('implement', { repo, request: 'Add' }));
  expect(seen('prompt').map((prompt) => prompt.includes('Not in December.'))).toEqual([true, false]);
});

it('refuses an environment that a project with a deploy command does not list', async () => {
  const { client } = await aTeam();
  const { repo, log } = await aProject();
  const { error } = await client.outcome(await client.submit('deploy-site', { repo, head: 'main', environment: 'qa' }));
  expect([error?.code, await log()]).toEqual(['PROJECT_INVALID', []]);
});
