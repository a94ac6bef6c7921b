// The workflow request-to-deployment, with the bundled agents and a scripted coding agent.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { stopDeployments } from '../../../samples/src/sites.js';
import { requestToDeploymentContract } from '../../../samples/src/workflows/request-to-deployment.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { type Action, aQuestion, aScript, filesOf } from '../../integrations/coding/support.js';
import { type World, world } from '../../support/world.js';
import { aGitServer } from './git-server.js';
import { aCommit, aDirectory, aRepository, never } from './support.js';

jest.setTimeout(240_000);

const SHOP = {
  'package.json': JSON.stringify({ scripts: { test: 'node --test' } }),
  'price.js': 'exports.price = 2;\n',
  'price.test.js': `require('node:test')('is positive', () => require('node:assert').ok(require('./price.js').price > 0));\n`,
  'index.html': '<h1>Shop</h1>\n',
};
const PAGE = { write: ['index.html', '<h1>Sale</h1>\n'] };
const price = (code: string): Action[] => [{ write: ['price.js', code] }, { say: 'Changed.' }, { end: 'end_turn' }];

let w: World;
let server: Awaited<ReturnType<typeof aGitServer>>;
beforeEach(async () => {
  server = await aGitServer();
  w = await world({
    settings: { MUSTER_ISOLATION: 'none', WORKSPACE_DIR: await aDirectory(), MUSTER_GIT_HOSTS: server.host },
    random: () => 0,
  });
  await w.manager();
  for (const id of ['code-review', 'cicd', 'infrastructure', 'orchestrator'])
    await w.join(id, referenceAgents.get(id)!.definition.offers);
});
afterEach(async () => {
  await w.close();
  await stopDeployments();
});

async function coder(actions: Action[]) {
  const { command, seen, folder } = await aScript(actions);
  const file = join(folder, 'coder.yaml');
  writeFileSync(file, `\ufeffcommand: ${JSON.stringify(command)}\r\napprove: [execute]\r\nlearnFromComments: true\r\n`);
  await w.join('feature-dev', referenceAgents.get('feature-dev')!.as('x', { MUSTER_CODING_AGENT: file }).offers);
  return seen;
}
const request = (input: object) => w.client.submit(requestToDeploymentContract, { request: 'Start a sale', ...input });

it('returns the findings of the review and the tests to the coder, and deploys what was approved', async () => {
  const seen = await coder([
    PAGE,
    ...price('price = ;\n'),
    ...price('exports.price = 0;\n'),
    ...price('exports.price = 1;\n'),
  ]);
  const repo = await aRepository(SHOP);
  const task = await request({ repo });
  const { task: asking, text } = await aQuestion(w.client, 'Start a sale');
  await w.client.approve(asking);
  const result = await w.client.result(task);
  expect(result).toMatchObject({ status: 'deployed', rounds: 3, repo });
  expect(text).toContain(result.commit.slice(0, 12));
  expect(await (await fetch(result.url!)).text()).toContain('Sale');
  expect((await filesOf({ repo, commit: result.branch }))['price.js']).toBe('exports.price = 1;\n');
  expect(await filesOf({ repo, commit: 'main' })).toEqual(SHOP);
  expect(seen('prompt')[1]).toMatch(/Start a sale.*price\.js:1/s);
  expect(seen('prompt')[2]).toMatch(/Start a sale.*is positive/s);
});

it.each([
  ['after its rounds', [...price('exports.price = 0;\n'), ...price('exports.price = -1;\n')], 'round 2 of 2'],
  ['if the coder changes nothing more', price('exports.price = 0;\n'), 'changed no file'],
])('fails %s', async (_, actions, reason) => {
  await coder(actions);
  const { error } = await w.client.outcome(await request({ repo: await aRepository(SHOP), rounds: 2 }));
  expect(error).toMatchObject({ code: 'NOT_CORRECTED', message: expect.stringContaining(reason) });
  expect(error!.message).toContain('muster/start-a-sale-');
});

it('returns a failed build and a broken site to the coder before anyone is asked', async () => {
  const seen = await coder([
    { write: ['broken', ''] },
    { end: 'end_turn' },
    { remove: 'broken' },
    { write: ['index.html', '<link rel="stylesheet" href="sale.css">'] },
    { end: 'end_turn' },
    PAGE,
  ]);
  const build = 'build: "! test -e broken || { echo cannot resolve it; false; }"\ntest: touch sale.css\n';
  await request({ repo: await aRepository({ ...SHOP, 'muster-project.yaml': build }) });
  expect((await aQuestion(w.client, 'Start a sale')).text).toMatch(
    /index\.html.*Tests: The command exited with code 0/s,
  );
  expect(seen('prompt')[1]).toMatch(/The build .* failed.*\ncannot resolve it/s);
  expect(seen('prompt')[2]).toMatch(/The site is broken\. \/sale\.css/);
});

it('merges a commit that went live during the approval, and has the coder resolve the conflicts', async () => {
  const seen = await coder([
    { shell: 'echo x > "page-$$.html"; echo "page-$$.html" > index.html' },
    { end: 'end_turn' },
    { shell: 'grep ^page index.html > kept; mv kept index.html' },
  ]);
  const repo = await aRepository({ 'index.html': 'Shop\n' });
  const first = await request({ repo, request: 'First page' });
  const asked = await aQuestion(w.client, 'First page');
  const second = await request({ repo, request: 'Second page', rounds: 1 });
  const outdated = await aQuestion(w.client, 'Second page');
  await w.client.approve(asked.task);
  const { commit } = await w.client.result(first);
  await w.client.approve(outdated.task);
  const again = await aQuestion(w.client, 'resolved conflicts with live changes in index.html');
  expect(again.text).toContain(`which replaces ${commit}`);
  expect(seen('prompt')[2]).toMatch(/Second page.*conflict markers:\nindex\.html/s);
  await w.client.approve(again.task, { key: again.key });
  const { url } = await w.client.result(second);
  const pages = (await (await fetch(url!)).text()).trim().split('\n');
  expect(await Promise.all(pages.map(async (page) => (await fetch(url + page)).status))).toEqual([200, 200]);
});

it('builds on what deploy_service has deployed before a restart, and shows what it will run', async () => {
  await coder([PAGE]);
  const project =
    'build: test -n "$DEPLOY_ENVIRONMENT"\ndeploy: test -e hotfix.html\nhealth: "true"\nenvironments: { production: {} }\n';
  const repo = await aRepository({ ...SHOP, 'muster-project.yaml': project });
  await git(repo, ['checkout', '--quiet', '-b', 'hotfix'], never);
  await aCommit(repo, { 'hotfix.html': '' });
  await git(repo, ['checkout', '--quiet', 'main'], never);
  await aCommit(repo, { 'later.html': '' });
  const where = { repo_url: server.serve(repo), environment: 'production' };
  await w.client.result(await w.client.submit('deploy_service', { ...where, version: 'hotfix' }));
  await stopDeployments();
  const task = await request(where);
  const { task: asking, text } = await aQuestion(w.client, 'Start a sale');
  await w.client.approve(asking);
  const result = await w.client.result(task);
  expect(text).toMatch(
    new RegExp(`Environment: "production"\nCommit: ${result.commit}.*\nCommand: test -e hotfix.html`),
  );
  expect(Object.keys(await filesOf(result))).toEqual(expect.arrayContaining(['hotfix.html', 'later.html']));
});

it('adds up the requests of two spellings of a URL, and pushes no commit that the remote has dropped', async () => {
  await coder([{ write: ['page-1.html', ''] }, { end: 'end_turn' }, { write: ['page-2.html', ''] }]);
  const repo = await aRepository({ 'muster-project.yaml': 'deploy: "true"\nhealth: "true"\n' }, { 'leak.txt': '' });
  const urls = ['acme/shop.git', 'acme/shop'].map((path) => server.serve(repo, path));
  let pages: string[] = [];
  for (const repo_url of urls) {
    const task = await request({ repo_url });
    // The mirror of the second spelling has the live commit on no branch, which makes that work untrusted.
    const questions =
      repo_url === urls[0] ? ['Start a sale'] : ["Run 'implement'", 'Start a sale', "Run 'deploy-site'"];
    for (const question of questions) {
      const { task: asking, key } = await aQuestion(w.client, question);
      await w.client.approve(asking, { key });
    }
    pages = Object.keys(await filesOf(await w.client.result(task))).filter((file) => file.startsWith('page-'));
  }
  expect(pages).toHaveLength(2);
  await git(repo, ['reset', '--hard', 'main~1'], never);
  const { error } = await w.client.outcome(await request({ repo_url: urls[0], push: true }));
  expect(error).toMatchObject({ code: 'UNPUBLISHED_COMMIT' });
});

it('reports a wrong configuration before the coder runs', async () => {
  const seen = await coder([PAGE]);
  const repo = await aRepository({ ...SHOP, 'muster-project.yaml': 'deploy: "true"\n' });
  expect((await w.client.outcome(await request({ repo }))).error).toMatchObject({ code: 'PROJECT_INVALID' });
  expect(seen('prompt')).toEqual([]);
});

it('pushes to a remote repository, and tells the next coder why a deployment was refused', async () => {
  const seen = await coder([PAGE, ...price('exports.price = 0;\n'), ...price('exports.price = 1;\n')]);
  const repo = await aRepository(SHOP);
  const repo_url = server.serve(repo);
  const task = await request({ repo_url, push: true });
  await w.client.refuse((await aQuestion(w.client, 'Start a sale')).task, { reason: 'No sales in December.' });
  const result = await w.client.result(task);
  expect(result).toMatchObject({ status: 'not_approved', rounds: 2, comment: 'No sales in December.', url: null });
  expect((await git(repo, ['rev-parse', result.branch], never)).trim()).toBe(result.commit);

  await w.client.outcome(await request({ repo_url, rounds: 1 }));
  expect(seen('prompt').at(-1)).toContain('No sales in December.');
  expect((await git(repo, ['branch', '--list', 'muster/*'], never)).trim()).toBe(result.branch);
});

it('says what to configure if there is no coder', async () => {
  const { error } = await w.client.outcome(await request({ repo: await aRepository(SHOP) }));
  expect(error).toMatchObject({ code: 'NO_CODER', message: expect.stringContaining('MUSTER_CODING_AGENT') });
});
