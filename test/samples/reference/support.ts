/** Real temporary repositories and task contexts for the reference agents' tests.
 *  Everything made here is removed after the file's last test. */

import { randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, realpath, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import type { Client } from 'muster';
import type { RepositorySettings } from 'muster/repositories';
import type { ReferenceContext } from '../../../samples/src/context.js';
import type { ReferenceCode } from '../../../src/integrations/repositories/errors.js';
import { git } from '../../../src/integrations/repositories/repository.js';

// In tests, the programs that the agents start are TypeScript files.
process.execArgv.push('-r', resolve(__dirname, '../../support/register.cjs'));

export const never: AbortSignal = new AbortController().signal;
const made: string[] = [];

afterAll(async () => {
  for (const directory of made.splice(0)) await rm(directory, { recursive: true, force: true });
});

export async function aDirectory(): Promise<string> {
  const directory = await realpath(await mkdtemp(join(tmpdir(), 'muster-test-')));
  made.push(directory);
  return directory;
}

export interface TestContext extends ReferenceContext {
  readonly notes: string[];
  readonly fractions: number[];
}

/** A task context with an empty workspace and the given dependency results. */
export async function aContext(
  results: Record<string, unknown> = {},
  signal: AbortSignal = never,
  config: Partial<RepositorySettings> = {},
): Promise<TestContext> {
  const notes: string[] = [];
  const fractions: number[] = [];
  return {
    id: randomUUID(),
    signal,
    workspace: await mkdtemp(join(await aDirectory(), 'workspace-')),
    notes,
    fractions,
    progress: async (fraction, note) => {
      fractions.push(fraction);
      if (note !== undefined) notes.push(note);
    },
    log: { info: () => undefined },
    client: { instance: { config: { MUSTER_PREFIX: 'muster', ...config }, ports: {} } } as Client,
    dependencies: async () => results,
  };
}

const person = { GIT_AUTHOR_NAME: 'T', GIT_AUTHOR_EMAIL: 't@x', GIT_COMMITTER_NAME: 'T', GIT_COMMITTER_EMAIL: 't@x' };

export type Files = Readonly<Record<string, string | Buffer | null>>;

/** A repository with one commit per entry; `main~1`, `main` and so on name them. */
export async function aRepository(...commits: readonly Files[]): Promise<string> {
  const repo = await aDirectory();
  await git(repo, ['init', '--quiet', '--initial-branch=main'], never);
  for (const files of commits) await aCommit(repo, files);
  return repo;
}

/** Commits the files verbatim on the current branch, deletes those that are null, and returns the commit id. */
export async function aCommit(repo: string, files: Files): Promise<string> {
  for (const [name, body] of Object.entries(files)) {
    await mkdir(dirname(join(repo, name)), { recursive: true });
    await (body === null ? rm(join(repo, name), { force: true }) : writeFile(join(repo, name), body));
  }
  await git(repo, ['add', '--all'], never);
  await git(repo, ['commit', '--quiet', '--allow-empty', '-m', 'a commit'], never, person);
  return (await git(repo, ['rev-parse', 'HEAD'], never)).trim();
}

/** A user's repository whose tests need an untracked package, delete it, and then run `ends`. */
export async function aRepositoryWithPackages(ends = ''): Promise<string> {
  const script = `require('left'); require('fs').rmSync('node_modules/left', { recursive: true }); ${ends}`;
  const manifest = { name: 'mine', scripts: { test: 'node check.js' }, devDependencies: { left: '1.0.0' } };
  const repo = await aRepository(
    { 'index.js': '/** One. */\nexports.one = 1;\n', 'index.html': 'home', '.gitignore': 'node_modules\n' },
    { 'package.json': JSON.stringify(manifest), 'package-lock.json': '{}', 'check.js': script },
  );
  await mkdir(join(repo, 'node_modules/left'), { recursive: true });
  await writeFile(join(repo, 'node_modules/left/index.js'), '');
  return repo;
}

/** A fingerprint for detecting changes to a repository: its branches, tags and files, including ignored ones. */
export const contentsOf = (repo: string): Promise<string[]> =>
  Promise.all([git(repo, ['for-each-ref'], never), git(repo, ['status', '--porcelain', '--ignored=matching'], never)]);

/** Matches an error by its code, and requires all three parts of its message. */
export function failure(code: ReferenceCode) {
  const sentence = expect.stringMatching(/^.+[.:\n\S]$/s);
  return expect.objectContaining({ code, explanation: { why: sentence, effect: sentence, next: sentence } });
}

/** Runs `act` with these environment variables, and then restores the previous values. */
export async function withEnvironment(
  changes: Readonly<Record<string, string>>,
  act: () => Promise<void>,
): Promise<void> {
  const before = Object.keys(changes).map((name) => [name, process.env[name]] as const);
  Object.assign(process.env, changes);
  try {
    await act();
  } finally {
    for (const [name, value] of before) {
      if (value === undefined) delete process.env[name];
      else process.env[name] = value;
    }
  }
}
