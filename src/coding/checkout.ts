// The files of a coding agent.
//
// Invariant: a turn begins with what the workspace holds, and nothing else, so it is the same after a crash. The
// workspace holds only what the source repository lacks:
//
//   change.bundle   the agent's commits
//   session/        the option `session`, from its home directory
//   ignored/        what git ignores, such as installed packages
//
// The last two are dropped if they could not be saved. The checkout and the home directory lie beside the workspace, so
// that they are never saved.
import { cp, lstat, mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import type { Attempt } from '../agent/attempt/attempt.js';
import { Directory } from '../agent/workspace/directory.js';
import { propertyOf } from '../base/errors/record.js';
import { WorkspaceLost } from '../features/workflows/errors.js';
import { authoredBy } from '../repositories/branches.js';
import { git, runGit, type SourceRepository } from '../repositories/repository.js';

const REF = 'refs/heads/change';
/** The commits that the program sees in `git log`. */
const HISTORY_DEPTH = 50;
const AUTHOR = authoredBy('coding-agent');
/** In addition to the repository's own rules, since a new project may have none. */
const NEVER_COMMITTED = 'node_modules/\n__pycache__/\n.venv/\n';

/** Conversions would change files that the program has not touched. */
const UNCONVERTED = '* -text -ident -filter -working-tree-encoding\n';
const SUBMODULE = /(?:^|\0)160000 [^\t]+\t([^\0]+)/g;

/** Full commit ids. */
export interface Position {
  readonly base: string;
  /** The commit of the last finished turn. */
  readonly finished: string;
  /** Includes the work of unfinished turns. Then its parent holds what the program had staged. */
  readonly latest: string;
}

const exists = (path: string): Promise<boolean> =>
  lstat(path).then(
    () => true,
    () => false,
  );

export class Checkout {
  readonly repo: string;
  readonly home: string;
  /** Muster's own repository. The program may change the one in its checkout, including the commands that git runs. */
  readonly history: string;
  readonly #context: Attempt;
  readonly #position: Position;

  /** Calls `use` with the commits, and removes all files afterwards. */
  static async open<T>(
    context: Attempt,
    source: SourceRepository,
    position: Position,
    use: (checkout: Checkout) => Promise<T>,
  ): Promise<T> {
    // Programs find their sessions by the path of the checkout, and every attempt has the same path as its workspace.
    const name = `${basename(context.workspace)}@turn`;
    const directory = new Directory(dirname(context.workspace), name);
    try {
      const made = new Checkout(context, directory.takeOver(name), position);
      await made.#fetch(source);
      return await use(made);
    } finally {
      await directory.remove(context.client.instance.emitter);
    }
  }

  private constructor(context: Attempt, root: string, position: Position) {
    this.#context = context;
    this.#position = position;
    this.repo = join(root, 'repo');
    this.home = join(root, 'home');
    this.history = join(root, 'history');
  }

  /** Creates the checkout and the home directory. `ignored`: what the previous turn has left. */
  async restore(ignored: readonly string[]): Promise<{ hasSession: boolean; lostIgnored: boolean }> {
    const { finished, latest } = this.#position;
    await cp(this.history, join(this.repo, '.git'), { recursive: true });
    await git(this.repo, ['config', 'core.bare', 'false'], this.#context.signal);
    await git(this.repo, ['checkout', '--quiet', '--force', '--detach', latest], this.#context.signal);
    await git(this.repo, ['reset', '--quiet', latest === finished ? latest : `${latest}^`], this.#context.signal);
    await git(this.repo, ['reset', '--quiet', '--soft', finished], this.#context.signal);
    await mkdir(this.home, { mode: 0o700 });
    const identity = `[user]\nname = ${AUTHOR.GIT_AUTHOR_NAME}\nemail = ${AUTHOR.GIT_AUTHOR_EMAIL}\n`;
    await writeFile(join(this.home, '.gitconfig'), identity);
    const hasSession = await this.#isWhole('session');
    if (hasSession) await cp(this.#saved('session'), this.home, { recursive: true, verbatimSymlinks: true });
    const hasIgnored = await this.#isWhole('ignored');
    if (hasIgnored) await move(this.#saved('ignored'), this.repo, ignored);
    await rm(this.#saved('ignored'), { recursive: true, force: true });
    return { hasSession, lostIgnored: ignored.length > 0 && !hasIgnored };
  }

  /**
   * Records what `git add --all` would stage in the checkout, on the last finished commit. Returns that commit if
   * nothing differs.
   */
  async commit(message: string, isFinished: boolean): Promise<string> {
    const { finished } = this.#position;
    await this.#copyIndex();
    await this.#flattenRepositories();
    const hasConflicts = (await this.#git(['ls-files', '--unmerged'])) !== '';
    const staged = isFinished || hasConflicts ? undefined : await this.#git(['write-tree']);
    await this.#git(['add', '--all']);
    const tree = await this.#git(['write-tree']);
    const before = await this.#git(['rev-parse', `${finished}^{tree}`]);
    if (tree === before && (staged ?? before) === before) return finished;
    const commit = async (tree: string, parent: string, text: string): Promise<string> =>
      (await this.#git(['commit-tree', '-p', parent, '-m', text.replaceAll('\0', ''), tree.trim()])).trim();
    return commit(tree, isFinished ? finished : await commit(staged ?? tree, finished, 'Staged changes'), message);
  }

  /** The submodules that have files, which a commit of this repository cannot hold. Call it after commit(). */
  async filledSubmodules(): Promise<string[]> {
    const filled: string[] = [];
    const listing = await this.#git(['ls-files', '-z', '--stage']);
    for (const [, path = ''] of listing.matchAll(SUBMODULE))
      if ((await exists(join(this.repo, path))) && (await readdir(join(this.repo, path))).length > 0) filled.push(path);
    return filled;
  }

  /** Whether more files than before contain the string, including binary ones. */
  async adds(commit: string, text: string): Promise<boolean> {
    const pattern = join(this.history, 'pattern');
    await writeFile(pattern, text, { mode: 0o600 });
    const filesIn = async (where: string): Promise<string[]> => {
      const { stdout } = await runGit(this.history, ['grep', '-lzF', '-f', pattern, where], this.#context.signal);
      return stdout.split('\0').map((name) => name.slice(where.length));
    };
    const found = await filesIn(commit);
    const before = found.length > 1 ? await filesIn(this.#position.finished) : found;
    return found.some((name) => !before.includes(name));
  }

  async saveCommit(commit: string): Promise<void> {
    const { base } = this.#position;
    if (commit === base) return;
    await this.#git(['update-ref', REF, commit]);
    await this.#git(['bundle', 'create', '--quiet', this.#saved('change.bundle'), `${base}..${REF}`]);
  }

  /** Saves what only a later turn needs. Call it after commit(). Returns the ignored paths. */
  async saveForNextTurn(sessionPaths: readonly string[]): Promise<string[]> {
    await rm(this.#saved('session'), { recursive: true, force: true });
    await move(this.home, this.#saved('session'), sessionPaths);
    const listing = await this.#git(['ls-files', '-z', '--others', '--ignored', '--exclude-standard', '--directory']);
    // Git lists a folder that has only ignored files, and those files too. Python recreates its many caches.
    const all = listing.split('\0').filter((path) => path !== '' && !path.endsWith('__pycache__/'));
    return move(this.repo, this.#saved('ignored'), all);
  }

  /** The program's index says which ignored files are tracked. */
  async #copyIndex(): Promise<void> {
    const own = join(this.repo, '.git');
    if (await exists(join(own, 'index'))) {
      const options = { recursive: true, force: false, preserveTimestamps: true };
      await cp(join(own, 'objects'), join(this.history, 'objects'), options);
      await cp(join(own, 'index'), join(this.history, 'index'), options);
    } else await this.#git(['read-tree', this.#position.finished]);
  }

  /** Git would record only the commit id of a repository that a tool has created or cloned inside the checkout. */
  async #flattenRepositories(): Promise<void> {
    const { signal } = this.#context;
    const listed = await runGit(
      this.repo,
      ['config', '-z', '--file', '.gitmodules', '--get-regexp', '\\.path$'],
      signal,
    );
    const declared = listed.stdout.split('\0').map((entry) => entry.slice(entry.indexOf('\n') + 1));
    for (const path of await this.filledSubmodules())
      if (!declared.includes(path)) await this.#git(['update-index', '--force-remove', '--', path]);
    for (let isFlat = false; !isFlat; ) {
      isFlat = true;
      for (const path of (await this.#git(['ls-files', '-z', '--others', '--exclude-standard'])).split('\0')) {
        if (!path.endsWith('/') || !(await exists(join(this.repo, path, '.git')))) continue;
        await rm(join(this.repo, path, '.git'), { recursive: true });
        isFlat = false;
      }
    }
  }

  async #fetch(source: SourceRepository): Promise<void> {
    const { base, latest } = this.#position;
    const { id, signal } = this.#context;
    await fetchBare(source, base, this.history, signal);
    await mkdir(join(this.history, 'info'), { recursive: true });
    await writeFile(join(this.history, 'info/exclude'), NEVER_COMMITTED);
    await writeFile(join(this.history, 'info/attributes'), UNCONVERTED);
    if (latest === base) return;
    const bundle = this.#saved('change.bundle');
    await stat(bundle).catch((error) => {
      throw propertyOf(error, 'code') === 'ENOENT' ? WorkspaceLost(id, basename(bundle), 'it was not saved') : error;
    });
    await git(this.history, ['fetch', '--quiet', '--', bundle, REF], signal);
  }

  #git(args: readonly string[]): Promise<string> {
    return git(this.repo, args, this.#context.signal, { ...AUTHOR, GIT_DIR: this.history, GIT_WORK_TREE: this.repo });
  }

  #saved(name: string): string {
    return join(this.#context.workspace, name);
  }

  async #isWhole(name: string): Promise<boolean> {
    return !this.#context.files.lacksPartOf(name) && (await exists(this.#saved(name)));
  }
}

async function fetchBare(source: SourceRepository, commit: string, path: string, signal: AbortSignal): Promise<void> {
  await mkdir(path);
  await git(path, ['init', '--quiet', '--bare', `--object-format=${source.objectFormat}`], signal);
  await git(path, ['fetch', '--quiet', '--no-tags', `--depth=${HISTORY_DEPTH}`, '--', source.path, commit], signal);
}

/** Moves those of the relative paths that exist, and returns them. */
async function move(from: string, to: string, paths: readonly string[]): Promise<string[]> {
  const moved: string[] = [];
  for (const path of paths.map((each) => each.replace(/\/$/, '')).sort()) {
    if (!(await exists(join(from, path)))) continue;
    await mkdir(dirname(join(to, path)), { recursive: true });
    await rename(join(from, path), join(to, path));
    moved.push(path);
  }
  return moved;
}
