// Provides the npm packages that a checkout needs. If the source repository has the same lockfile, its installed
// packages are linked. Packages are installed only on request.
import { cp, mkdir, readdir, readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { z } from 'zod';
import { runCommand } from '../repositories/command.js';
import { exists } from './paths.js';

export interface DependencyOptions {
  /** The repository from which the checkout was made. */
  readonly sourcePath: string;
  readonly checkout: string;
  /** Whether `npm ci --ignore-scripts` may run, which needs network access or a populated cache. */
  readonly install: boolean;
  readonly signal: AbortSignal;
}

export interface Dependencies {
  /** `missing`: the packages are not available, so code that needs them cannot run. */
  readonly state: 'none' | 'present' | 'linked' | 'installed' | 'missing';
  /** A human-readable sentence. */
  readonly note: string;
}

const lockfiles = ['package-lock.json', 'npm-shrinkwrap.json', 'pnpm-lock.yaml', 'yarn.lock'] as const;
const packages = z.record(z.string(), z.unknown()).optional();
const text = z.string().optional().catch(undefined);
const texts = z.record(z.string(), z.string());
const manifestSchema = z.object({
  name: text,
  description: text,
  type: text,
  bin: z.union([z.string(), texts]).optional().catch(undefined),
  engines: texts.optional().catch(undefined),
  scripts: texts.optional(),
  dependencies: packages,
  devDependencies: packages,
  optionalDependencies: packages,
  workspaces: z.unknown().optional(),
});

export type Manifest = z.infer<typeof manifestSchema>;

/** The package.json of a checkout, or `null` if it is missing or cannot be read. */
export async function readManifest(checkout: string): Promise<Manifest | null> {
  const json = await readFile(join(checkout, 'package.json'), 'utf8').catch(() => null);
  if (json === null) return null;
  try {
    // npm ignores a byte-order mark too.
    return manifestSchema.parse(JSON.parse(json.replace(/^\ufeff/, '')));
  } catch {
    return null;
  }
}

/** Creates `node_modules` in the checkout if that is safe. The result explains what was done. */
export async function provideDependencies(options: DependencyOptions): Promise<Dependencies> {
  const manifest = await readManifest(options.checkout);
  const needed = { ...manifest?.dependencies, ...manifest?.devDependencies, ...manifest?.optionalDependencies };
  if (Object.keys(needed).length === 0) return { state: 'none', note: 'No packages are needed.' };
  if (await exists(join(options.checkout, 'node_modules'))) {
    return { state: 'present', note: 'The packages are part of the commit.' };
  }
  const lockfile = await firstLockfile(options.checkout);
  if (lockfile === null) return { state: 'missing', note: 'The commit needs packages but has no lockfile.' };
  if (await canLink(options, manifest, lockfile)) {
    await linkPackages(join(options.sourcePath, 'node_modules'), join(options.checkout, 'node_modules'));
    return { state: 'linked', note: 'The packages of the source repository are used: its lockfile is the same.' };
  }
  if (!options.install) {
    return { state: 'missing', note: 'The commit needs packages that are not installed, and `install` is not set.' };
  }
  if (lockfile !== 'package-lock.json' && lockfile !== 'npm-shrinkwrap.json') {
    return { state: 'missing', note: `Packages can only be installed with npm, and the commit has a ${lockfile}.` };
  }
  return install(options);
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

async function install(options: DependencyOptions): Promise<Dependencies> {
  const result = await runCommand('npm', ['ci', '--ignore-scripts', '--no-audit', '--no-fund'], {
    cwd: options.checkout,
    signal: options.signal,
    timeoutMs: 300_000,
    headBytes: 4_096,
    tailBytes: 4_096,
  });
  if (result.exitCode === 0) return { state: 'installed', note: 'Installed with npm ci, without running scripts.' };
  const reason = /npm (?:error|ERR!) (?!code)(.*)/.exec(result.output)?.[1] ?? 'see npm';
  return { state: 'missing', note: `npm ci failed: ${result.timedOut ? 'timed out after 300 s' : reason}.` };
}

async function firstLockfile(directory: string): Promise<(typeof lockfiles)[number] | null> {
  for (const name of lockfiles) if (await exists(join(directory, name))) return name;
  return null;
}

async function canLink(options: DependencyOptions, manifest: Manifest | null, lockfile: string): Promise<boolean> {
  // In a workspace, node_modules links to the source tree, so the checkout would run code from another commit.
  if (manifest?.workspaces !== undefined) return false;
  if (!(await exists(join(options.sourcePath, 'node_modules')))) return false;
  const [ours, theirs] = await Promise.all(
    [options.checkout, options.sourcePath].map((directory) => readFile(join(directory, lockfile)).catch(() => null)),
  );
  return ours != null && theirs != null && ours.equals(theirs);
}
