// Deletes the mirrors, commits and checkouts beside the workspaces that nothing uses any more. That directory may be
// shared with other programs, so only paths that Muster has named or marked are deleted.
import { randomUUID } from 'node:crypto';
import { lstat, mkdir, readdir, readFile, realpath, rename, rm, utimes, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { propertyOf } from '../../base/errors/record.js';
import { systemClock } from '../../base/time/clock.js';
import { CHECKOUT_MARK, git, runGit } from './repository.js';

/** The directory of the mirrors, beside the workspaces. */
export const MIRRORS = 'muster-mirrors';
/** The directory of the records of sites, beside the workspaces. The commits that they name are never pruned. */
export const SITES = 'muster-sites';

const DAY_MS = 86_400_000;
/** Longer than any task runs. */
const ABANDONED_MS = 7 * DAY_MS;
/** Longer than a deployment can wait for its approval. */
const UNUSED_MIRROR_MS = 31 * DAY_MS;
/** The checkout of a coding agent's turn, with its owner file and scratch directories. */
const TURN = /-\d+@turn(?:@owner|@[0-9a-f-]{36})?$/;
const AGENT_BRANCHES = 'refs/heads/muster/*';
/** In a mirror: one file for each commit that a task has asked for. A ref would make a fork's commit look trusted. */
const USED = 'muster-used';
/** In a mirror: a file that is written whenever its objects are pruned. */
const SHRUNK = 'muster-shrunk';

export interface PruneContext {
  /** The task's workspace, which is kept. */
  readonly workspace: string;
  /** Aborts the git commands. */
  readonly signal: AbortSignal;
  /** Receives the paths that could not be deleted. */
  readonly log: { info(message: string, fields?: object): void };
}

/** Deletes unused mirrors and checkouts. What cannot be deleted is logged, and does not fail the task. */
export async function pruneBeside({ workspace, signal, log }: PruneContext): Promise<void> {
  const root = dirname(workspace);
  const attempt = (path: string, prune: (path: string, signal: AbortSignal) => Promise<void>) =>
    prune(path, signal).catch((error) => {
      signal.throwIfAborted();
      // Another task may be deleting it.
      if (propertyOf(error, 'code') !== 'ENOENT') log.info('could not prune', { path, error: String(error) });
    });
  for (const path of await oldEntries(root)) if (path !== workspace) await attempt(path, pruneCheckout);
  for (const path of await oldEntries(join(root, MIRRORS))) await attempt(path, pruneMirror);
  for (const folder of await entriesOf(join(root, MIRRORS)))
    for (const path of await entriesOf(folder)) await attempt(path, shrinkMirror);
}

/** Keeps a commit in its mirror for 31 days, even if it is on no branch. */
export async function markUsed(mirror: string, commit: string): Promise<void> {
  await mkdir(join(mirror, USED), { recursive: true });
  await writeFile(join(mirror, USED, commit), '');
}

const entriesOf = async (directory: string): Promise<string[]> =>
  (await readdir(directory).catch(() => [])).map((name) => join(directory, name));

/** The paths in a directory that have not changed for a week. */
export async function oldEntries(directory: string): Promise<string[]> {
  const paths = await entriesOf(directory);
  const ages = await Promise.all(paths.map(ageOf));
  return paths.filter((_, at) => (ages[at] ?? 0) > ABANDONED_MS);
}

/** Undefined if the path does not exist or cannot be read. */
const ageOf = (path: string): Promise<number | undefined> =>
  lstat(path).then(
    ({ mtimeMs }) => systemClock.now() - mtimeMs,
    () => undefined,
  );

async function pruneCheckout(path: string): Promise<void> {
  const marks = await Promise.all(['.', 'checkout'].map((name) => ageOf(join(path, name, CHECKOUT_MARK))));
  if (TURN.test(path) || marks.some((age) => age !== undefined)) await rm(path, { recursive: true, force: true });
}

/** The commits of a mirror that the stored releases name. */
async function releasedCommits(mirror: string): Promise<string[]> {
  const real = await realpath(mirror);
  const commits: string[] = [];
  for (const installation of await entriesOf(join(mirror, '../../..', SITES)))
    for (const path of (await entriesOf(installation)).filter((each) => each.endsWith('.json'))) {
      const { releases } = JSON.parse(await readFile(path, 'utf8')) as { releases: { repo: string; commit: string }[] };
      commits.push(...releases.flatMap(({ repo, commit }) => (repo === real ? [commit] : [])));
    }
  return commits;
}

/** Once a week, deletes the objects that no branch, tag or release has, and that no task has used for 31 days. */
async function shrinkMirror(mirror: string, signal: AbortSignal): Promise<void> {
  const age = (await ageOf(join(mirror, SHRUNK))) ?? (await ageOf(join(mirror, 'config')));
  if (age === undefined || age < ABANDONED_MS) return;
  await writeFile(join(mirror, SHRUNK), '');
  // Not `git gc`, which also rewrites the refs that other processes replace without a lock.
  await git(mirror, ['repack', '-A', '-d', '-q'], signal);
  const kept = await releasedCommits(mirror);
  for (const path of await entriesOf(join(mirror, USED)))
    if (((await ageOf(path)) ?? 0) > UNUSED_MIRROR_MS) await rm(path, { force: true });
    else kept.push(basename(path));
  const heads = await git(mirror, ['rev-list', '--no-walk', '--ignore-missing', ...kept, 'HEAD', '--'], signal);
  const expiry = new Date(systemClock.now() - UNUSED_MIRROR_MS).toISOString();
  await git(mirror, ['prune', `--expire=${expiry}`, '--', ...heads.trim().split('\n')], signal);
}

/** Keeps a mirror that may have the only copy of an agent's commits, or of a release. */
async function pruneMirror(folder: string, signal: AbortSignal): Promise<void> {
  const mirrors = (await readdir(folder)).map((name) => join(folder, name));
  for (const mirror of mirrors) {
    // Every fetch replaces this file. A mirror without it was never completed.
    const age = await ageOf(join(mirror, 'packed-refs'));
    if (age === undefined) continue;
    if (age < UNUSED_MIRROR_MS) return;
    const own = ['--ignore-missing', ...(await releasedCommits(mirror)), `--glob=${AGENT_BRANCHES}`];
    const unpushed = ['rev-list', '-1', ...own, '--not', `--exclude=${AGENT_BRANCHES}`, '--all'];
    const { exitCode, stdout } = await runGit(mirror, unpushed, signal);
    // The new time defers the next check.
    const now = new Date(systemClock.now());
    if (exitCode !== 0 || stdout !== '') return utimes(folder, now, now);
  }
  // Renamed first, so that no task finds a part of a mirror.
  const removed = `${folder}-${randomUUID()}`;
  await rename(folder, removed);
  await rm(removed, { recursive: true, force: true });
}
