// At defaults 0.2, an approval of pr-deployment also covered a later live commit that the approved one contains.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import { eventually } from '../../support/eventually.js';
import type { Scenario } from './scenario.js';
import { restoreFiles, storedFiles } from './sites.js';
import type { Stage } from './stage.js';
import { git } from './workspaces.js';

const CAPABILITIES = ['pr-deployment', 'code-review', 'run-tests', 'deploy-site', 'check-site', 'repair-site'];
const SITE = 'market';

/** The repository is not Muster's data, so each version creates it, with the same commit ids. */
function createProject({ directory }: Stage): { repo: string; commits: string[] } {
  const repo = join(directory, SITE);
  mkdirSync(repo);
  git(repo, 'init', '--quiet', '--initial-branch=main', '--object-format=sha1');
  writeFileSync(join(repo, 'muster-project.yaml'), JSON.stringify({ deploy: 'true', health: 'true' }));
  const commits = ['first', 'second', 'third'].map((page) => {
    writeFileSync(join(repo, 'index.html'), page);
    git(repo, 'add', '--all');
    git(repo, 'commit', '--quiet', `--message=${page}`);
    return git(repo, 'rev-parse', 'HEAD').trim();
  });
  return { repo, commits };
}

export const deploymentAt02: Scenario = {
  name: 'a deployment that has compared the live commits',
  offers: () =>
    [...referenceAgents.values()]
      .flatMap(({ definition }) => definition.offers)
      .filter(({ name }) => CAPABILITIES.includes(name)),
  async arrange(s) {
    const { client } = s;
    const { repo, commits } = createProject(s);
    const [base, ...heads] = commits as [string, string, string];
    await client.result(await client.submit('deploy-site', { repo, head: base, name: SITE }));
    const ids: string[] = [];
    for (const head of heads) {
      s.notes.id = (await client.submit('pr-deployment', { repo, base, head, site: SITE })).id;
      ids.push(s.id);
      await s.untilAsking();
    }
    await client.approve(ids[0]!);
    await client.result(ids[0]!);
    await s.http.ask('POST /api/v1/queues/deploy-site/pause', { body: {} });
    await client.approve(s.id);
    await s.untilStep('compare the live commits');
    await eventually(
      () => client.tasks({ capability: 'deploy-site' }),
      (tasks) => tasks.length === 3,
    );
    await s.untilStatus('suspended');
    s.notes.files = JSON.stringify(storedFiles(s));
  },
  async check(s) {
    const { commits } = createProject(s);
    restoreFiles(s);
    await s.http.ask('POST /api/v1/queues/deploy-site/resume', { body: {} });
    expect(await s.result()).toMatchObject({ status: 'deployed', commit: commits[2] });
    expect(await s.client.tasks({ capability: 'deploy-site' })).toHaveLength(3);
  },
};
