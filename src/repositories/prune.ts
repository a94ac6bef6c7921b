// Deletes the mirrors and checkouts beside the workspaces that nothing uses any more. That directory may be shared with
// other programs, so only paths that Muster has named or marked are deleted.
import { randomUUID } from 'node:crypto';
import { lstat, readdir, rename, rm, utimes } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { propertyOf } from '../base/errors/record.js';
import { systemClock } from '../base/time/clock.js';
import { CHECKOUT_MARK, runGit } from './repository.js';

/** Directories beside the workspaces that outlive the agents. */
export const MIRRORS = 'muster-mirrors';
export const SITES = 'muster-sites';

const DAY_MS = 86_400_000;
/** Longer than any task runs. */
const ABANDONED_MS = 7 * DAY_MS;
/** Longer than a deployment can wait for its approval. */
const UNUSED_MIRROR_MS = 31 * DAY_MS;
/** The checkout of a coding agent's turn, with its owner file and scratch directories. */
const TURN = /-\d+@turn(?:@owner|@[0-9a-f-]{36})?$/;
const AGENT_BRANCHES = 'refs/heads/muster/*';

export interface PruneContext {
  readonly workspace: string;
  readonly signal: AbortSignal;
  readonly log: { info(message: string, fields?: object): void };
}

/** What cannot be deleted is logged, and does not fail the task. */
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
}

/** The paths in a directory that have not changed for a week. */
export async function oldEntries(directory: string): Promise<string[]> {
  const paths = (await readdir(directory).catch(() => [])).map((name) => join(directory, name));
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

/** Keeps a mirror that has the only copy of an agent's commits. */
async function pruneMirror(folder: string, signal: AbortSignal): Promise<void> {
  const mirrors = (await readdir(folder)).map((name) => join(folder, name));
  for (const mirror of mirrors) {
    // Every fetch replaces this file. A mirror without it was never completed.
    const age = await ageOf(join(mirror, 'packed-refs'));
    if (age === undefined) continue;
    if (age < UNUSED_MIRROR_MS) return;
    const unpushed = ['rev-list', '-1', `--glob=${AGENT_BRANCHES}`, '--not', `--exclude=${AGENT_BRANCHES}`, '--all'];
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
