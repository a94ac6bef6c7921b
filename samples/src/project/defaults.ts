// The usual commands of npm and Python projects. They follow from the files of a commit, so `changes.ts` reports a
// change that alters them.
import { posix } from 'node:path';
import { z } from 'zod';
import type { Tree } from './tree.js';

export type Ecosystem = 'npm' | 'python';

export interface Command {
  readonly argv: readonly string[];
  /** As people write it. */
  readonly text: string;
  /** The packages that a default command needs. Undefined for a configured command. */
  readonly needs?: Ecosystem;
}

const packages = z.record(z.string(), z.unknown()).optional();
const text = z.string().optional().catch(undefined);
const texts = z.record(z.string(), z.string());
const manifestSchema = z.object({
  name: text,
  description: text,
  type: text,
  packageManager: text,
  bin: z.union([z.string(), texts]).optional().catch(undefined),
  engines: texts.optional().catch(undefined),
  scripts: texts.optional(),
  dependencies: packages,
  devDependencies: packages,
  optionalDependencies: packages,
  workspaces: z.unknown().optional(),
});

export type Manifest = z.infer<typeof manifestSchema>;

/** The content of a package.json, or `null` if it is invalid. */
export function parseManifest(json: string): Manifest | null {
  try {
    // npm ignores a byte-order mark too.
    return manifestSchema.parse(JSON.parse(json.replace(/^\ufeff/, '')));
  } catch {
    return null;
  }
}

const usual = (needs: Ecosystem, ...argv: string[]): Command => ({ argv, text: argv.join(' '), needs });

export const LOCKFILES = ['package-lock.json', 'npm-shrinkwrap.json', 'pnpm-lock.yaml', 'yarn.lock'];

/** Installs without running the packages' scripts. `files` holds the names in the top directory. */
export function npmInstall(files: Pick<ReadonlySet<string>, 'has'>, manifest: Manifest | null): Command {
  const lockfile = LOCKFILES.find((name) => files.has(name));
  const manager = /^(npm|pnpm|yarn)@/.exec(manifest?.packageManager ?? '')?.[1] ?? lockfile?.match(/^\w+/)?.[0];
  if (manager === 'yarn' && files.has('.yarnrc.yml')) return usual('npm', 'yarn', 'install', '--mode=skip-build');
  if (manager === 'pnpm' || manager === 'yarn')
    return usual('npm', manager, 'install', ...(lockfile ? ['--frozen-lockfile'] : []), '--ignore-scripts');
  const verb = lockfile?.endsWith('.json') ? ['ci'] : ['install', '--no-package-lock'];
  return usual('npm', 'npm', ...verb, '--ignore-scripts');
}

export interface Defaults {
  readonly manifest: Manifest | null;
  readonly install: Command | undefined;
  readonly test: Command | undefined;
  readonly build: Command | undefined;
}

export async function defaultsOf(tree: Tree): Promise<Defaults> {
  const json = await tree.read('package.json');
  const manifest = json === undefined ? null : parseManifest(json);
  const install = json === undefined ? undefined : npmInstall(tree.files, manifest);
  // Yarn 2 and newer may create no node_modules, in which case only Yarn finds the packages.
  const runner = install?.argv[0] === 'yarn' && tree.files.has('.yarnrc.yml') ? 'yarn' : 'npm';
  // An invalid package.json must not pass for one without scripts. npm reports what is wrong with it.
  const { test, build } = json !== undefined && manifest === null ? { test: '', build: '' } : (manifest?.scripts ?? {});
  // 'no test specified' is the placeholder that npm init writes.
  const hasTest = test !== undefined && !test.includes('no test specified');
  return {
    manifest,
    install,
    test: hasTest ? usual('npm', runner, 'test') : await pythonTests(tree),
    build: build === undefined ? undefined : usual('npm', runner, 'run', 'build'),
  };
}

export const pythonTestFile = /(?:^|\/)(?:tests?|test_[^/]*|[^/]*_test)\.py$/;
export const PYTEST_CONFIGS = ['pytest.ini', '.pytest.ini', 'pytest.toml', 'pyproject.toml', 'setup.cfg', 'tox.ini'];

/** Uses unittest only if it finds every test: it silently skips plain functions, and folders that are no packages. */
async function pythonTests(tree: Tree): Promise<Command | undefined> {
  const files = [...tree.files.keys()].filter((file) => pythonTestFile.test(file));
  if (files.length === 0) return undefined;
  const python = (...args: string[]) => usual('python', 'python3', ...args);
  // pytest does not collect these names unless they are given.
  const uncollected = files.every((file) => /(?:^|\/)tests?\.py$/.test(file));
  const pytest = python('-m', 'pytest', ...(uncollected ? ['-o', 'python_files=test*.py'] : []));
  const signs = await tree.grep('^(import|from) pytest|^(async )?def test|^class Test[A-Za-z0-9_]*(\\(\\))?:', '*.py');
  const configs = await Promise.all(PYTEST_CONFIGS.map((name) => tree.read(name)));
  if (signs.some((file) => pythonTestFile.test(file) || file.endsWith('conftest.py'))) return pytest;
  if (configs.some((config) => /^\[(tool[.:])?pytest/m.test(config ?? ''))) return pytest;
  if (tree.files.has('manage.py')) return python('manage.py', 'test');
  if (files.some((file) => !posix.basename(file).startsWith('test'))) return pytest;
  const isPackage = (folder: string): boolean =>
    folder === '.' || (tree.files.has(`${folder}/__init__.py`) && isPackage(posix.dirname(folder)));
  const folders = [...new Set(files.map((file) => posix.dirname(file)))];
  if (folders.every(isPackage)) return python('-m', 'unittest', 'discover');
  return folders.length === 1 ? python('-m', 'unittest', 'discover', '-s', `./${folders[0]}`) : pytest;
}
