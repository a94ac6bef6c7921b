// The files of a coding agent.
//
// Invariant: a turn finds the checkout as the previous turn left it, and takes it from the workspace alone, so it is the
// same after a crash. The workspace holds only what the source repository lacks:
//
//   change.bundle   the files that git does not ignore, as commits
//   git/            the checkout's .git, with its index, branches and stash
//   ignored/        the other files, such as installed packages
//   session/        the option `session`, from the home directory
//
// The last three are dropped if they could not be saved. The checkout and the home directory lie beside the workspace,
// so that they are never saved whole.

import { cp, lstat, mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { propertyOf } from '../../base/errors/record.js';
import { type Context, taskOf, WorkspaceLost } from '../../core/adapter/index.js';
import { authoredBy } from '../repositories/branches.js';
import { pruneBeside } from '../repositories/prune.js';
import { git, runGit, type SourceRepository } from '../repositories/repository.js';

const REF = 'refs/heads/change';
/** The commits that the program sees in `git log`. */
const HISTORY_DEPTH = 50;
const AUTHOR = authoredBy('coding-agent');
/** In addition to the repository's own rules, since a new project may have none. */
const EXCLUDED = 'node_modules/\n__pycache__/\n.venv/\n';
/** Conversions would change files that the program has not touched, and a filter would run a command unasked. */
const UNCONVERTED = '* -text -ident -filter -working-tree-encoding\n';
const SUBMODULE = /(?:^|\0)160000 [^\t]+\t([^\0]+)/g;

/** Full commit ids. */
export interface Position {
  readonly base: string;
  /** The commit of the last finished turn. */
  readonly finished: string;
  /** Includes the work of unfinished turns. */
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
  /** A bare repository with the commits. The checkout borrows its objects, so that its own .git stays small. */
  readonly history: string;
  readonly #context: Context;
  readonly #source: SourceRepository;
  readonly #position: Position;
  readonly #dotGit: string;
  /** Muster's commands leave the program's index unchanged. */
  readonly #index: string;

  /** Calls `use` with the commits, and removes all files afterwards. */
  static async open<T>(
    context: Context,
    source: SourceRepository,
    position: Position,
    use: (checkout: Checkout) => Promise<T>,
  ): Promise<T> {
    await pruneBeside(context);
    taskOf(context).dispenseWithFiles(['git', 'ignored', 'session']);
    // Programs find their sessions by the path of the checkout, which is the same in every attempt.
    return taskOf(context).withDirectory('turn', async (root) => {
      const made = new Checkout(context, source, position, root);
      await made.#fetch();
      return use(made);
    });
  }

  private constructor(context: Context, source: SourceRepository, position: Position, root: string) {
    this.#context = context;
    this.#source = source;
    this.#position = position;
    this.repo = join(root, 'repo');
    this.home = join(root, 'home');
    this.history = join(root, 'history');
    this.#dotGit = join(this.repo, '.git');
    this.#index = join(root, 'index');
  }

  /** Creates the checkout and the home directory. `ignored`: what the previous turn has left, if there was one. */
  async restore(ignored: readonly string[] | undefined) {
    await mkdir(this.repo);
    const hasGit = await this.#isWhole('git');
    if (hasGit) await cp(this.#saved('git'), this.#dotGit, { recursive: true, verbatimSymlinks: true });
    await this.#prepareGit();
    await this.#git(['read-tree', '--reset', '-u', this.#position.latest]);
    const hasIgnored = await this.#isWhole('ignored');
    if (hasIgnored) await move(this.#saved('ignored'), this.repo, ignored ?? []);
    await rm(this.#saved('ignored'), { recursive: true, force: true });

    await mkdir(this.home, { mode: 0o700 });
    const identity = `[user]\nname = ${AUTHOR.GIT_AUTHOR_NAME}\nemail = ${AUTHOR.GIT_AUTHOR_EMAIL}\n`;
    await writeFile(join(this.home, '.gitconfig'), identity);
    const hasSession = await this.#isWhole('session');
    if (hasSession) await cp(this.#saved('session'), this.home, { recursive: true, verbatimSymlinks: true });
    return { hasSession, lostGit: ignored !== undefined && !hasGit, lostIgnored: !!ignored?.length && !hasIgnored };
  }

  /**
   * Commits what `git add --all` would stage in the checkout, on the last finished commit. Returns that commit if
   * nothing differs.
   */
  async commit(message: string): Promise<string> {
    const { finished } = this.#position;
    await this.#prepareGit();
    await rm(this.#index, { force: true });
    // With its time, by which git tells whether a file may have changed since.
    if (await exists(join(this.#dotGit, 'index')))
      await cp(join(this.#dotGit, 'index'), this.#index, { preserveTimestamps: true });
    await this.#flattenRepositories();
    await this.#git(['add', '--all']);
    const tree = await this.#git(['write-tree']);
    if (tree === (await this.#git(['rev-parse', `${finished}^{tree}`]))) return finished;
    const text = message.replaceAll('\0', '');
    const commit = (await this.#git(['commit-tree', '-p', finished, '-m', text, tree.trim()])).trim();
    await git(this.history, ['fetch', '--quiet', '--no-tags', '--', this.#dotGit, commit], this.#context.signal);
    return commit;
  }

  /** The submodules that have files, which a commit of this repository cannot hold. Call it after commit(). */
  async filledSubmodules(): Promise<string[]> {
    const filled: string[] = [];
    const listing = await this.#git(['ls-files', '-z', '--stage']);
    for (const [, path = ''] of listing.matchAll(SUBMODULE)) {
      const folder = join(this.repo, path);
      if ((await exists(folder)) && (await lstat(folder)).isDirectory() && (await readdir(folder)).length > 0)
        filled.push(path);
    }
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
    const { signal } = this.#context;
    if (commit === base) return;
    await git(this.history, ['update-ref', REF, commit], signal);
    await git(this.history, ['bundle', 'create', '--quiet', this.#saved('change.bundle'), `${base}..${REF}`], signal);
  }

  /** Saves what only a later turn needs. Call it last. Returns the ignored paths. */
  async saveForNextTurn(sessionPaths: readonly string[]): Promise<string[]> {
    const listing = await this.#git(['ls-files', '-z', '--others', '--ignored', '--exclude-standard', '--directory']);
    // Python recreates its many caches.
    const ignored = listing.split('\0').filter((path) => path !== '' && !path.endsWith('__pycache__/'));
    for (const name of ['session', 'git']) await rm(this.#saved(name), { recursive: true, force: true });
    await move(this.home, this.#saved('session'), sessionPaths);
    await rename(this.#dotGit, this.#saved('git'));
    return move(this.repo, this.#saved('ignored'), ignored);
  }

  /** Creates the checkout's .git if there is none, and sets what the program may have changed. */
  async #prepareGit(): Promise<void> {
    const { signal } = this.#context;
    const isNew = !(await exists(join(this.#dotGit, 'HEAD')));
    if (isNew) await git(this.repo, ['init', '--quiet', `--object-format=${this.#source.objectFormat}`], signal);
    const write = async (name: string, text: string): Promise<void> => {
      await mkdir(dirname(join(this.#dotGit, name)), { recursive: true });
      await writeFile(join(this.#dotGit, name), text);
    };
    await write('objects/info/alternates', `${join(this.history, 'objects')}\n`);
    await write('info/attributes', UNCONVERTED);
    if (await exists(join(this.history, 'shallow')))
      await cp(join(this.history, 'shallow'), join(this.#dotGit, 'shallow'));
    if (!isNew) return;
    await write('info/exclude', EXCLUDED);
    await git(this.repo, ['update-ref', 'HEAD', this.#position.finished], signal);
    await git(this.repo, ['read-tree', 'HEAD'], signal);
  }

  /** Git would record only the commit id of a repository that a tool has created or cloned inside the checkout. */
  async #flattenRepositories(): Promise<void> {
    const query = ['config', '-z', '--file', '.gitmodules', '--get-regexp', '\\.path$'];
    const { stdout } = await runGit(this.repo, query, this.#context.signal);
    const declared = stdout.split('\0').map((entry) => entry.slice(entry.indexOf('\n') + 1));
    for (const path of await this.filledSubmodules())
      if (!declared.includes(path)) await this.#git(['update-index', '--force-remove', '--', path]);
    for (let isFlat = false; !isFlat;) {
      isFlat = true;
      for (const path of (await this.#git(['ls-files', '-z', '--others', '--exclude-standard'])).split('\0')) {
        if (!path.endsWith('/') || !(await exists(join(this.repo, path, '.git')))) continue;
        await rm(join(this.repo, path, '.git'), { recursive: true });
        isFlat = false;
      }
    }
  }

  async #fetch(): Promise<void> {
    const { base, latest } = this.#position;
    const { id, signal } = this.#context;
    const { history } = this;
    await mkdir(history);
    await git(history, ['init', '--quiet', '--bare', `--object-format=${this.#source.objectFormat}`], signal);
    const flags = ['--quiet', '--no-tags', `--depth=${HISTORY_DEPTH}`];
    await git(history, ['fetch', ...flags, '--', this.#source.path, base], signal);
    if (latest === base) return;
    const bundle = this.#saved('change.bundle');
    await stat(bundle).catch((error) => {
      throw propertyOf(error, 'code') === 'ENOENT' ? WorkspaceLost(id, basename(bundle), 'it was not saved') : error;
    });
    await git(history, ['fetch', '--quiet', '--', bundle, REF], signal);
  }

  #git(args: readonly string[]): Promise<string> {
    const where = { GIT_DIR: this.#dotGit, GIT_WORK_TREE: this.repo, GIT_INDEX_FILE: this.#index };
    const ignore = `core.excludesFile=${join(this.home, '.config/git/ignore')}`;
    return git(this.repo, ['-c', ignore, ...args], this.#context.signal, { ...AUTHOR, ...where });
  }

  #saved(name: string): string {
    return join(this.#context.workspace, name);
  }

  async #isWhole(name: string): Promise<boolean> {
    return !taskOf(this.#context).lacksFilesOf(name) && (await exists(this.#saved(name)));
  }
}

/** Moves those of the relative paths that exist, and returns them. A path inside a moved folder moves with it. */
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
