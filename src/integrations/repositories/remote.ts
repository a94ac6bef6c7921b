// Keeps a bare mirror of each remote repository beside the workspaces.
//
// Processes share a mirror without locks, so one that is killed blocks nobody. Git only adds objects to it. The names of
// those objects are then replaced as a whole, by renaming a new `packed-refs` file into place.
import { hash, randomUUID } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { inBatches } from '../../base/in-batches.js';
import { quoted, ReferenceFailure } from './errors.js';
import { allowedUrl, type GitRules } from './git-url.js';
import { MIRRORS, markUsed } from './prune.js';
import {
  FULL_ID,
  firstLine,
  git,
  isSafeRef,
  openRepository,
  resolveCommit,
  runGit,
  type SourceRepository,
} from './repository.js';

/** What mirrors need of a task or request, and of the settings. */
export interface MirrorContext {
  /** The task's workspace, beside which the mirrors are kept. */
  readonly workspace: string;
  /** Aborts the git commands. */
  readonly signal: AbortSignal;
  /** The allowed hosts, from settingsOf(). */
  readonly rules: GitRules;
}

export interface Mirror extends SourceRepository {
  /** Normalized. It is also the mirror's remote `origin`. */
  readonly url: string;
}

const TIMEOUT_MS = 600_000;
/** Keeps the command line short enough. */
const MAX_IDS_PER_FETCH = 1000;
/** The branches that agents create in a mirror. */
const LOCAL = 'refs/heads/muster/';
/** Where a mirror has the remote's branch `muster`, beside which no branch `muster/x` could exist. */
export const BRANCH_NAMED_MUSTER = 'refs/muster';

/** Git finds both by their short names, but prefers a local `muster/x`. */
const nameInMirror = (name: string): string =>
  name === 'refs/heads/muster' ? BRANCH_NAMED_MUSTER : name.replace(LOCAL, 'refs/remotes/muster/');

/**
 * Fetches the branches and tags of a repository, and returns its mirror, whose HEAD is the remote's default branch.
 * Never changes a local `muster/*` branch. Throws `UNSAFE_URL`, `HOST_NOT_ALLOWED`, `UNKNOWN_COMMIT` or `GIT_FAILED`.
 */
export async function mirrorOf(given: string, { workspace, signal, rules }: MirrorContext): Promise<Mirror> {
  const url = allowedUrl(given, rules);
  const place = join(dirname(workspace), MIRRORS);
  await mkdir(place, { recursive: true, mode: 0o700 });
  const listing = await contact(
    url,
    place,
    ['ls-remote', '--symref', url, 'HEAD', 'refs/heads/*', 'refs/tags/*'],
    signal,
  );
  const remote = refsIn(listing);
  const head = remote.get('HEAD');
  if (head === undefined) throw notOnRemote(url, 'default branch', 'Push a commit to its default branch.');

  const path = join(place, hash('sha256', url).slice(0, 32), basename(url, '.git'));
  const stored = refsIn(await storedRefs(path, url, head, signal));
  const mirror = { ...(await openRepository(path, signal)), url };
  const complete = new Set(stored.values());
  const missing = [...new Set(remote.values())].filter((id) => !complete.has(id));
  await fetchObjects(mirror, missing, signal);

  const lines = [
    ...[...stored].filter(([name]) => name.startsWith(LOCAL)),
    ...[...remote].map(([name, id]) => [nameInMirror(name), id] as const),
  ].flatMap(([name, id]) => (name === 'HEAD' ? [] : [`${id} ${name}\n`]));
  await replaceFile(join(path, 'packed-refs'), lines.join(''));
  const branch = /^ref: (refs\/heads\/\S+)\tHEAD$/m.exec(listing)?.[1] ?? '';
  await replaceFile(join(path, 'HEAD'), remote.has(branch) ? `ref: ${nameInMirror(branch)}\n` : `${head}\n`);
  return { ...mirror, refs: shortNames(remote) };
}

/** Fetches the head of a pull request (GitHub, Gitea) or merge request (GitLab), and returns its commit id. */
export async function pullRequestCommit(mirror: Mirror, number: number, signal: AbortSignal): Promise<string> {
  const names = [`refs/pull/${number}/head`, `refs/merge-requests/${number}/head`];
  const found = refsIn(await contact(mirror.url, mirror.path, ['ls-remote', mirror.url, ...names], signal));
  const id = names.map((name) => found.get(name)).find((each) => each !== undefined);
  if (id === undefined) throw notOnRemote(mirror.url, `pull request ${number}`, 'Check the number.');
  return remoteCommit(mirror, id, signal);
}

/** Resolves a branch, tag or commit. A full commit id is fetched, since it need not be on any branch. */
export async function remoteCommit(mirror: Mirror, ref: string, signal: AbortSignal): Promise<string> {
  // Even if the commit exists: a killed fetch may have stored it without its files. Git then completes it.
  if (FULL_ID.test(ref)) await fetchObjects(mirror, [ref], signal);
  const commit = await resolveCommit(mirror, ref, signal).catch((error) => {
    if (!(error instanceof ReferenceFailure) || error.code !== 'UNKNOWN_COMMIT') throw error;
    throw notOnRemote(mirror.url, `branch, tag or commit ${quoted(ref)}`, 'Push it, or specify a full commit id.');
  });
  await markUsed(mirror.path, commit);
  return commit;
}

/** The mirror's `packed-refs`. Creates the mirror if there is none; it appears complete or not at all. */
async function storedRefs(path: string, url: string, head: string, signal: AbortSignal): Promise<string> {
  const read = () => readFile(join(path, 'packed-refs'), 'utf8');
  try {
    return await read();
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== 'ENOENT') throw error;
  }
  await mkdir(dirname(path), { recursive: true });
  const made = await mkdtemp(`${path}-`);
  try {
    const format = `--object-format=${head.length === 40 ? 'sha1' : 'sha256'}`;
    await git(made, ['init', '--quiet', '--bare', format], signal, { GIT_DEFAULT_REF_FORMAT: 'files' });
    // Also for later commands, such as a push. Garbage collection would delete the commits of pull requests.
    const config = { 'remote.origin.url': url, 'http.followRedirects': 'false', 'gc.auto': '0' };
    for (const [name, value] of Object.entries(config)) await git(made, ['config', name, value], signal);
    await writeFile(join(made, 'packed-refs'), '');
    await rename(made, path).catch((error: NodeJS.ErrnoException) => {
      // Another task created it first.
      if (error.code !== 'ENOTEMPTY' && error.code !== 'EEXIST') throw error;
    });
  } finally {
    await rm(made, { recursive: true, force: true });
  }
  return read();
}

async function fetchObjects({ url, path }: Mirror, ids: readonly string[], signal: AbortSignal): Promise<void> {
  const flags = ['--quiet', '--no-tags', '--no-recurse-submodules', '--no-write-fetch-head'];
  for (const batch of inBatches(ids, MAX_IDS_PER_FETCH))
    await contact(url, path, ['fetch', ...flags, url, ...batch], signal);
}

/** Runs a git command that contacts `url`, and no other address. */
async function contact(url: string, directory: string, args: readonly string[], signal: AbortSignal): Promise<string> {
  // For this URL, so that no more specific setting of the user takes precedence.
  const noRedirects = url.startsWith('http') ? ['-c', `http.${url}.followRedirects=false`] : [];
  const env = { GIT_ALLOW_PROTOCOL: 'https:http:ssh' };
  const result = await runGit(directory, [...noRedirects, ...args], signal, env, TIMEOUT_MS);
  if (result.exitCode === 0 && !result.truncated) return result.stdout;
  const absent = /not our ref ([0-9a-f]+)/.exec(result.stderr)?.[1];
  if (absent !== undefined) throw notOnRemote(url, `commit ${absent}`, 'Check the id, or push the commit.');
  const limit = result.timedOut ? `timed out after ${TIMEOUT_MS / 1000} s` : 'it has too many branches and tags';
  throw new ReferenceFailure('GIT_FAILED', {
    why: `${quoted(url)} could not be fetched: ${result.timedOut || result.truncated ? limit : firstLine(result.stderr)}.`,
    effect: 'Nothing was checked out.',
    next: /error: 30\d/.test(result.stderr)
      ? "Redirects are not followed. Use the repository's current clone URL, which usually ends in .git."
      : 'Check the URL. For a private repository, give the agent a git credential helper or an SSH key.',
  });
}

/** Parses the output of `ls-remote`, or a `packed-refs` file. Omits names that git would not accept. */
function refsIn(text: string): Map<string, string> {
  const entries = [...text.matchAll(/^([0-9a-f]{40}|[0-9a-f]{64})[ \t](HEAD|refs\/[^\s^~]+)$/gm)];
  const valid = entries.filter(([, , name]) => isSafeRef(name!) && !/\/[./]/.test(name!));
  return new Map(valid.map(([, id, name]) => [name!, id!]));
}

/** As in git, HEAD takes precedence over a tag and a tag over a branch, and no name can stand for a commit id. */
function shortNames(refs: ReadonlyMap<string, string>): Map<string, string> {
  const below = (prefix: string) =>
    [...refs].flatMap(([name, id]) => (name.startsWith(prefix) ? [[name.slice(prefix.length), id] as const] : []));
  const named = [...below('refs/heads/'), ...below('refs/tags/'), ...refs];
  return new Map(named.filter(([name]) => !FULL_ID.test(name) && !name.startsWith('muster/')));
}

async function replaceFile(path: string, text: string): Promise<void> {
  const made = `${path}.${randomUUID()}`;
  await writeFile(made, text);
  await rename(made, path);
}

function notOnRemote(url: string, what: string, next: string): ReferenceFailure {
  return new ReferenceFailure('UNKNOWN_COMMIT', {
    why: `${quoted(url)} has no ${what}.`,
    effect: 'Nothing was checked out.',
    next,
  });
}
