// The releases that the infrastructure agent stores in WORKSPACE_DIR. The project deploys with its own command, since a
// site that the agent serves would listen on its recorded port.
import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { referenceAgents } from '../../../samples/src/agents.js';
import type { Scenario } from './scenario.js';
import type { Stage } from './stage.js';
import { git } from './workspaces.js';

const CAPABILITIES = ['deploy-site', 'check-site', 'repair-site'];
const STORE = 'muster-sites';
const SITE = 'shop';

/** The file that the project's `deploy` command writes. */
const livePage = ({ directory }: Stage): string => join(directory, 'live.html');

function commitPage(s: Stage, repo: string, page: string): string {
  const project = { deploy: `cp index.html '${livePage(s)}'`, health: `cmp index.html '${livePage(s)}'` };
  writeFileSync(join(repo, 'muster-project.yaml'), JSON.stringify(project));
  writeFileSync(join(repo, 'index.html'), page);
  git(repo, 'add', '--all');
  git(repo, 'commit', '--quiet', `--message=${page}`);
  return git(repo, 'rev-parse', 'HEAD').trim();
}

/** The files of the store, by their path in the directory. */
export function storedFiles({ directory }: Stage): Record<string, string> {
  const paths = readdirSync(join(directory, STORE), { recursive: true, encoding: 'utf8' })
    .map((path) => join(STORE, path))
    .filter((path) => !path.includes('/.git/') && statSync(join(directory, path)).isFile());
  return Object.fromEntries(paths.map((path) => [path, readFileSync(join(directory, path), 'utf8')]));
}

export function restoreFiles({ directory, notes }: Stage): void {
  for (const [path, content] of Object.entries<string>(JSON.parse(notes.files!))) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), content);
  }
}

const call = async ({ client }: Stage, capability: string, input: Record<string, string>): Promise<unknown> =>
  client.result(await client.submit(capability, input));

export const sites: Scenario = {
  name: 'a site with two releases that is rolled back after the upgrade',
  since: '0.3.0',
  offers: () =>
    referenceAgents.get('infrastructure')!.definition.offers.filter(({ name }) => CAPABILITIES.includes(name)),
  async arrange(s) {
    const repo = join(s.directory, SITE);
    mkdirSync(repo);
    git(repo, 'init', '--quiet', '--initial-branch=main', '--object-format=sha1');
    for (const page of ['first', 'second']) {
      s.notes[page] = commitPage(s, repo, page);
      s.notes.release = (
        (await call(s, 'deploy-site', { repo, head: s.notes[page], name: SITE })) as { release: string }
      ).release;
    }
    s.notes.files = JSON.stringify(storedFiles(s));
  },
  async check(s) {
    const { first, second, release } = s.notes;
    restoreFiles(s);
    writeFileSync(livePage(s), 'second');
    expect(await call(s, 'check-site', { site: SITE })).toMatchObject({
      isHealthy: true,
      releases: [{ commit: first }, { commit: second, id: release }],
    });
    const repaired = await call(s, 'repair-site', { site: SITE, repair: 'roll_back', release: release! });
    expect(repaired).toMatchObject({ done: true, commit: first });
    expect(readFileSync(livePage(s), 'utf8')).toBe('first');
  },
};
