/** Projects for tests: branches with changes, and a server that a project's own commands deploy to. */
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { git } from '../../../src/integrations/repositories/repository.js';
import { aCommit, aDirectory, type Files, never } from './support.js';

/** JSON is YAML. */
export const configured = (settings: object) => ({ 'muster-project.yaml': JSON.stringify(settings) });
export const scripted = (scripts: object, rest: object = {}) => ({
  'package.json': JSON.stringify({ scripts, ...rest }),
});

/** Commits on a new branch, which stays checked out. */
export async function aBranch(repo: string, name: string, files: Files, from = 'main'): Promise<string> {
  await git(repo, ['checkout', '--quiet', '-b', name, from], never);
  return aCommit(repo, files);
}

export async function operatorFile(entries: object | string): Promise<{ MUSTER_PROJECTS: string }> {
  const file = join(await aDirectory(), 'projects.yaml');
  await writeFile(file, typeof entries === 'string' ? entries : JSON.stringify(entries));
  return { MUSTER_PROJECTS: file };
}

/** A directory as the target of a deployment. Its page is healthy if it begins with 'good'. */
export async function aTarget() {
  const directory = await aDirectory();
  const read = (name: string) => readFile(join(directory, name), 'utf8').catch(() => '');
  return {
    directory,
    commands: {
      deploy: `cp page.txt ${directory}/page\necho deploy >> ${directory}/log\ntest ! -e fails`,
      health: `grep ^good ${directory}/page`,
      health_seconds: 1,
    },
    page: () => read('page'),
    log: async () => (await read('log')).split('\n').filter(Boolean),
  };
}
