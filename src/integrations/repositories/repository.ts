// Git operations: reads a possibly untrusted local repository, copies commits into a workspace
// and compares them. Uses no shell, hooks, external diff programs, text conversions or prompts.
import { mkdir, realpath, rm, stat, writeFile } from 'node:fs/promises';
import { dirname, isAbsolute, join } from 'node:path';
import { type CommandResult, runCommand } from './command.js';
import { quoted, ReferenceFailure } from './errors.js';

/** A local repository. */
export interface SourceRepository {
  /** Real absolute path. */
  readonly path: string;
  /** The hash function of its object ids: 'sha1' or 'sha256'. */
  readonly objectFormat: string;
  /** For a mirror: the remote's HEAD, branches and tags when it was fetched, which other tasks cannot change. */
  readonly refs?: ReadonlyMap<string, string>;
}

export interface ChangedFile {
  /** Relative to the repository, as git stores it. For a renamed file, the new name. */
  readonly file: string;
  /** Added, modified, deleted, renamed, or type changed (from a file to a link, for example). */
  readonly status: 'A' | 'M' | 'D' | 'R' | 'T';
  /** In lines; 0 for a binary file. */
  readonly added: number;
  /** In lines, like `added`. */
  readonly deleted: number;
  /** Whether git treats the file as binary. */
  readonly binary: boolean;
  /** false for symbolic links and submodules. */
  readonly regular: boolean;
}

export interface CheckoutOptions {
  /** The repository that has the commits. */
  readonly source: SourceRepository;
  /** Full commit ids. The first is checked out, and the others can be compared with it. */
  readonly commits: readonly [string, ...string[]];
  /** If it exists, it is deleted first. */
  readonly directory: string;
  /** If false (the default), symbolic links are written as text files, so that none can escape the checkout. */
  readonly symlinks?: boolean;
  /** Aborts the git commands. */
  readonly signal: AbortSignal;
}

const maxOutputBytes = 32 * 1024 * 1024;
/** A file in every checkout, by which `prune.ts` tells it from a repository of the user. */
export const CHECKOUT_MARK = '.git/muster-checkout';
/** Matches a full commit id. */
export const FULL_ID = /^[0-9a-f]{40,64}$/;

// Overrides user and repository settings that could make git run programs or change its output.
const settings = {
  'core.hooksPath': '/dev/null',
  'core.fsmonitor': 'false',
  'core.excludesFile': '/dev/null',
  'core.attributesFile': '/dev/null',
  'core.autocrlf': 'false',
  'core.quotePath': 'false',
  'commit.gpgSign': 'false',
  'push.gpgSign': 'false',
  'diff.noprefix': 'false',
  'diff.mnemonicPrefix': 'false',
  'diff.algorithm': 'histogram',
  'gc.auto': '0',
  'maintenance.auto': 'false',
  'init.templateDir': '',
  'protocol.version': '2',
  'advice.detachedHead': 'false',
} as const;

const diffFlags = ['--no-color', '--no-ext-diff', '--no-textconv', '--find-renames', '--ignore-submodules=none'];

/**
 * Opens a local repository (bare or not) for reading.
 * Throws `NOT_A_REPOSITORY` for a URL, a relative path, a missing directory, or one that is not itself a repository.
 */
export async function openRepository(path: string, signal: AbortSignal): Promise<SourceRepository> {
  if (!isAbsolute(path) || path.includes('\0')) throw notARepository(path, 'it is not an absolute path');
  const real = await realpath(path).catch(() => null);
  if (real === null || !(await stat(real)).isDirectory()) throw notARepository(path, 'there is no such directory');
  const result = await runGit(real, ['rev-parse', '--show-object-format'], signal);
  if (result.exitCode !== 0) throw notARepository(path, firstLine(result.stderr));
  return { path: real, objectFormat: result.stdout.trim() };
}

/**
 * The full commit id of a branch, a tag or an abbreviated id.
 * Throws `UNSAFE_REF` if git could read the name as an option or a pattern, and `UNKNOWN_COMMIT` if it does not exist.
 */
export async function resolveCommit(source: SourceRepository, ref: string, signal: AbortSignal): Promise<string> {
  assertSafeRef(ref);
  const result = await runGit(
    source.path,
    ['rev-parse', '--verify', '--quiet', '--end-of-options', `${source.refs?.get(ref) ?? ref}^{commit}`],
    signal,
  );
  const commit = result.stdout.trim();
  if (result.exitCode !== 0 || !FULL_ID.test(commit)) throw unknownCommit(source, ref);
  return commit;
}

/**
 * Fetches a commit from the repository's remote `origin`, and changes no branch. GitHub serves the commits of pull
 * requests from forks there too. Throws `UNSAFE_REF` unless `commit` is a full id, or `GIT_FAILED`.
 */
export async function fetchCommit(source: SourceRepository, commit: string, signal: AbortSignal): Promise<void> {
  if (!FULL_ID.test(commit))
    throw new ReferenceFailure('UNSAFE_REF', {
      why: `${quoted(commit)} is not a full commit id.`,
      effect: 'Nothing was fetched.',
      next: 'Specify the full id, or omit `fetch`.',
    });
  const flags = ['--quiet', '--no-tags', '--no-recurse-submodules', '--no-write-fetch-head'];
  await git(source.path, ['fetch', ...flags, '--', 'origin', commit], signal);
}

/** The newest common ancestor of two commits, or `null` if their histories are unrelated. */
export async function mergeBase(
  source: SourceRepository,
  one: string,
  two: string,
  signal: AbortSignal,
): Promise<string | null> {
  const result = await runGit(source.path, ['merge-base', '--', one, two], signal);
  return result.exitCode === 0 ? result.stdout.trim() : null;
}

/** Common names of the main branch, most likely first. */
const mainBranches = ['main', 'master', 'origin/main', 'origin/master'];

/** The default base for a comparison: the merge base with the main branch or, on that branch, the previous commit. */
export async function defaultBase(source: SourceRepository, head: string, signal: AbortSignal): Promise<string> {
  for (const branch of source.refs === undefined ? mainBranches : ['HEAD']) {
    const tip = await resolveCommit(source, branch, signal).catch(() => undefined);
    if (tip === undefined) continue;
    const common = await mergeBase(source, tip, head, signal);
    if (common !== null && common !== head) return common;
  }
  // `head` is on the main branch, or there is no main branch. A root commit is compared with itself.
  return resolveCommit(source, `${head}~1`, signal).catch(() => head);
}

/** Copies commits, without their history, into a new repository at `directory`; no remote is configured. */
export async function checkout(options: CheckoutOptions): Promise<void> {
  const { source, commits, directory, signal } = options;
  await rm(directory, { recursive: true, force: true });
  await mkdir(directory, { recursive: true });
  await git(directory, ['init', '--quiet', `--object-format=${source.objectFormat}`], signal);
  await writeFile(join(directory, CHECKOUT_MARK), '');
  // Stored in the checkout's config, so that it also applies to later commands and to tests that run there.
  await git(directory, ['config', 'core.symlinks', String(options.symlinks ?? false)], signal);
  const fetch = ['fetch', '--quiet', '--no-tags', '--depth=1', '--', source.path, ...commits];
  const fetched = await runGit(directory, fetch, signal);
  if (fetched.exitCode !== 0)
    throw gitFailed(
      fetch,
      fetched,
      `run \`git fsck\` in ${source.path}. If that is a damaged mirror, delete it, which loses its unpushed branches`,
    );
  await git(directory, ['checkout', '--quiet', '--detach', commits[0]], signal);
}

/** Tracked regular files of a commit, relative, sorted. */
export async function listFiles(directory: string, commit: string, signal: AbortSignal): Promise<string[]> {
  const listing = await git(directory, ['ls-tree', '-r', '-z', '--full-tree', commit], signal);
  return listing
    .split('\0')
    .filter((entry) => entry.startsWith('100'))
    .map((entry) => entry.slice(entry.indexOf('\t') + 1))
    .sort();
}

/** The files that differ between two commits of a checkout. */
export async function changedFiles(
  directory: string,
  base: string,
  head: string,
  signal: AbortSignal,
): Promise<ChangedFile[]> {
  const listing = await git(directory, ['diff', ...diffFlags, '--raw', '--numstat', '-z', base, head, '--'], signal);
  const fields = listing.split('\0').filter((field) => field !== '');
  const raw = new Map<string, { status: ChangedFile['status']; regular: boolean }>();
  const changed: ChangedFile[] = [];
  for (let at = 0; at < fields.length; at++) {
    const field = fields[at]!;
    const header = /^:(\d{6}) (\d{6}) \S+ \S+ ([AMDRT])\d*$/.exec(field);
    if (header !== null) {
      const mode = header[3] === 'D' ? header[1]! : header[2]!;
      if (header[3] === 'R') at++; // the old name
      raw.set(fields[++at]!, { status: header[3] as ChangedFile['status'], regular: mode.startsWith('100') });
      continue;
    }
    const counts = /^(\d+|-)\t(\d+|-)\t([\s\S]*)$/.exec(field)!;
    // For a renamed file, the old and new names follow as separate fields.
    if (counts[3] === '') at += 2;
    const file = counts[3] || fields[at]!;
    const binary = counts[1] === '-';
    const known = raw.get(file) ?? { status: 'M', regular: true };
    changed.push({
      file,
      binary,
      added: binary ? 0 : Number(counts[1]),
      deleted: binary ? 0 : Number(counts[2]),
      ...known,
    });
  }
  return changed;
}

/** The patch between two commits, without context lines. Throws `TOO_LARGE` if it is larger than 32 MiB. */
export function diffText(directory: string, base: string, head: string, signal: AbortSignal): Promise<string> {
  const flags = [...diffFlags, '-U0', '--src-prefix=a/', '--dst-prefix=b/'];
  return git(directory, ['diff', ...flags, base, head, '--'], signal);
}

/**
 * Runs git in `directory` and returns its standard output. Throws `GIT_FAILED` with git's message, `TOO_LARGE` above 32
 * MiB, or the signal's reason.
 */
export async function git(
  directory: string,
  args: readonly string[],
  signal: AbortSignal,
  env: Readonly<Record<string, string>> = {},
): Promise<string> {
  const result = await runGit(directory, args, signal, env);
  if (result.exitCode !== 0) throw gitFailed(args, result);
  if (result.truncated) throw tooLarge(args);
  return result.stdout;
}

/** Like `git`, but returns the result even if git fails. */
export function runGit(
  directory: string,
  args: readonly string[],
  signal: AbortSignal,
  env: Readonly<Record<string, string>> = {},
  timeoutMs = 120_000,
): Promise<CommandResult> {
  const flags = Object.entries(settings).flatMap(([name, value]) => ['-c', `${name}=${value}`]);
  return runCommand('git', [...flags, ...args], {
    cwd: directory,
    signal,
    timeoutMs,
    headBytes: maxOutputBytes,
    env: {
      GIT_TERMINAL_PROMPT: '0',
      GIT_OPTIONAL_LOCKS: '0',
      GIT_LITERAL_PATHSPECS: '1',
      GIT_LFS_SKIP_SMUDGE: '1',
      // Prevents git from using an enclosing repository if the directory is not a repository itself.
      GIT_CEILING_DIRECTORIES: dirname(directory),
      ...env,
    },
  });
}

export const isSafeRef = (ref: string): boolean =>
  ref !== '' && !/^[-:^/]|[\x00-\x20\x7f:?*[\\]|\.\.|@\{|\.lock$|\/$/.test(ref);

/** Throws `UNSAFE_REF` if git could read the name as anything but a branch, tag or commit. */
export function assertSafeRef(ref: string): void {
  if (isSafeRef(ref)) return;
  throw new ReferenceFailure('UNSAFE_REF', {
    why: `${quoted(ref)} is not a valid branch, tag or commit name.`,
    effect: 'It was not passed to git.',
    next: 'Specify a branch or tag name, or a commit id.',
  });
}

function notARepository(path: string, reason: string): ReferenceFailure {
  return new ReferenceFailure('NOT_A_REPOSITORY', {
    why: `${quoted(path)} is not a git repository this agent can read: ${reason}.`,
    effect: 'Nothing was read.',
    next: 'Specify the absolute path of the root of a local git repository owned by the same user.',
  });
}

function unknownCommit(source: SourceRepository, ref: string): ReferenceFailure {
  return new ReferenceFailure('UNKNOWN_COMMIT', {
    why: `${quoted(source.path)} has no commit named ${quoted(ref)}.`,
    effect: 'Nothing was checked out.',
    next: 'Check the name with `git rev-parse`, or fetch the branch into that repository first.',
  });
}

function gitFailed(
  args: readonly string[],
  result: CommandResult,
  remedy = 'run the git command manually in the repository',
): ReferenceFailure {
  const reason = result.timedOut ? 'timed out after 120 s' : firstLine(result.stderr);
  return new ReferenceFailure('GIT_FAILED', {
    why: `git ${args[args[0] === '-c' ? 2 : 0]} failed: ${reason}.`,
    effect: 'The task was not finished.',
    next: `Retry the task. If it fails again, ${remedy}.`,
  });
}

function tooLarge(args: readonly string[]): ReferenceFailure {
  return new ReferenceFailure('TOO_LARGE', {
    why: `git ${args[0]} printed more than ${maxOutputBytes / 1024 / 1024} MiB.`,
    effect: 'The task was not finished.',
    next: 'Use a smaller range of commits.',
  });
}

/** The first line of git's error output, for a message. */
export function firstLine(text: string): string {
  const line = text.split('\n').find((each) => each.trim() !== '') ?? 'no message';
  return line
    .trim()
    .replace(/^fatal: /, '')
    .replace(/\.$/, '')
    .slice(0, 300);
}
