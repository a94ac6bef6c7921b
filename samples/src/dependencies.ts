// Provides the packages that a command needs in a checkout. If the source repository has the same npm lockfile, its
// installed packages are linked. Otherwise they are installed.
import { cp, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { exists } from './paths.js';
import { type Command, LOCKFILES, type Manifest, npmInstall, parseManifest } from './project/defaults.js';
import type { Project } from './project/project.js';
import { createVenv, pipInstall, pythonManifest } from './project/python-packages.js';
import { failureOf, type Ran, runIn, type Shell, shellIn } from './project/shell.js';
import { lineageOf } from './project/tree.js';

export type { Manifest };

export interface DependencyOptions {
  /** The repository from which the checkout was made. */
  readonly sourcePath: string;
  readonly checkout: string;
  /** Whether a package manager may run, which needs network access or a populated cache. */
  readonly install: boolean;
  readonly timeoutMs?: number;
  readonly signal: AbortSignal;
}

export interface Dependencies {
  /** `missing`: the packages are not available, so code that needs them cannot run. */
  readonly state: 'none' | 'present' | 'linked' | 'installed' | 'missing';
  /** A human-readable sentence. */
  readonly note: string;
  /** The install command, if it failed. */
  readonly failed?: Ran & { readonly text: string };
}

const NONE: Dependencies = { state: 'none', note: 'No packages are needed.' };
const NOT_INSTALLED: Dependencies = {
  state: 'missing',
  note: 'The commit needs packages that are not installed, and `install` is not set.',
};

/** The package.json of a checkout, or `null` if it is missing or cannot be read. */
export async function readManifest(checkout: string): Promise<Manifest | null> {
  const json = await readFile(join(checkout, 'package.json'), 'utf8').catch(() => null);
  return json === null ? null : parseManifest(json);
}

export interface InstallOptions {
  readonly sourcePath: string;
  readonly shell: Shell;
  /** The task's input. By default, packages are installed only for a project that configures its commands. */
  readonly install: boolean | undefined;
  readonly signal: AbortSignal;
}

/** Provides what `commands` need. With `install: false`, only a default command is known to lack its packages. */
export async function installFor(
  project: Project,
  commands: readonly Pick<Command, 'argv' | 'needs'>[],
  { sourcePath, shell, install: wanted, signal }: InstallOptions,
): Promise<Dependencies> {
  if (project.install === false) return { state: 'none', note: 'The project installs no packages.' };
  const isConfigured = commands.some(({ needs }) => needs === undefined);
  const install = wanted ?? (isConfigured || project.install !== undefined);
  const isNeeded = (kind: Command['needs']) => isConfigured || commands.some(({ needs }) => needs === kind);
  const pytest = commands.some(({ argv }) => /\bpytest\b/.test(argv.join(' '))) ? ['pytest'] : [];
  const isPython = pytest.length > 0 || [...project.tree.files.keys()].some((file) => pythonManifest.test(file));
  const venv = isPython && (isNeeded('python') || project.install !== undefined) ? [createVenv(shell.venv)] : [];
  if (install && project.install !== undefined) return installWith([...venv, project.install], shell, signal);

  const all: Dependencies[] = [];
  if (isNeeded('npm')) all.push(await provideDependencies({ ...shell, sourcePath, install, signal }));
  if (isPython && isNeeded('python') && all[0]?.failed === undefined)
    all.push(install ? await installWith([...venv, pipInstall(shell.venv, pytest)], shell, signal) : NOT_INSTALLED);
  const missing = all.find(({ state }) => state === 'missing');
  if (missing !== undefined) return install || !isConfigured ? missing : { ...missing, state: 'none' };
  const provided = all.filter(({ state }) => state !== 'none');
  return provided.length === 0 ? NONE : { ...provided[0]!, note: provided.map(({ note }) => note).join(' ') };
}

/** Creates `node_modules` in the checkout if that is safe. The result explains what was done. */
export async function provideDependencies(options: DependencyOptions): Promise<Dependencies> {
  const { checkout, install, timeoutMs = 600_000, signal } = options;
  const manifest = await readManifest(checkout);
  const names = new Set(await readdir(checkout));
  const needed = { ...manifest?.dependencies, ...manifest?.devDependencies, ...manifest?.optionalDependencies };
  const hasWorkspaces = manifest?.workspaces !== undefined || names.has('pnpm-workspace.yaml');
  if (Object.keys(needed).length === 0 && !(hasWorkspaces && install)) return NONE;
  if (names.has('node_modules')) return { state: 'present', note: 'The packages are part of the commit.' };
  const lockfile = LOCKFILES.find((name) => names.has(name));
  // In a workspace, node_modules links to the source tree, so the checkout would run code from another commit.
  const canLink = lockfile !== undefined && manifest?.workspaces === undefined && !(hasWorkspaces && install);
  const installed = canLink ? await installedPackages(options, lockfile) : undefined;
  if (installed !== undefined) {
    await linkPackages(installed, join(checkout, 'node_modules'));
    return { state: 'linked', note: 'The packages of the source repository are used: its lockfile is the same.' };
  }
  if (!install) return NOT_INSTALLED;
  return installWith([npmInstall(names, manifest)], { ...shellIn(dirname(checkout), timeoutMs), checkout }, signal);
}

/**
 * Links each package into a new `node_modules`. Linking the directory itself would let a test script that runs `npm ci`
 * delete the user's packages.
 */
async function linkPackages(installed: string, linked: string): Promise<void> {
  await mkdir(linked);
  for (const entry of await readdir(installed, { withFileTypes: true })) {
    const [from, to] = [join(installed, entry.name), join(linked, entry.name)];
    if (entry.isFile()) await cp(from, to);
    // Programs write to `.cache` and must not modify the user's copy.
    else if (entry.name !== '.cache') await symlink(from, to);
  }
}

async function installWith(commands: readonly Command[], shell: Shell, signal: AbortSignal): Promise<Dependencies> {
  for (const command of commands) {
    const ran = await runIn(shell, command, signal);
    if (ran.isOk) continue;
    const note = `The packages could not be installed: ${failureOf(command, ran)}`;
    return { state: 'missing', note, failed: { ...ran, text: command.text } };
  }
  return { state: 'installed', note: `Installed with ${commands.at(-1)!.text}.` };
}

/** The `node_modules` of the user's repository, if its lockfile is that of the checkout. */
async function installedPackages(options: DependencyOptions, lockfile: string): Promise<string | undefined> {
  if (!(await exists(options.sourcePath))) return undefined;
  const home = (await lineageOf(options.sourcePath, options.signal)).paths.at(-1)!;
  if (!(await exists(join(home, 'node_modules')))) return undefined;
  const [ours, theirs] = await Promise.all(
    [options.checkout, home].map((directory) => readFile(join(directory, lockfile)).catch(() => null)),
  );
  return ours != null && theirs != null && ours.equals(theirs) ? join(home, 'node_modules') : undefined;
}
