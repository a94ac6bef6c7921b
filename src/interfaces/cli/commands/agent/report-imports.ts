// Runs in the child process of `muster agent run --watch`, and reports the files that its imports depend on. Reports
// are synchronous writes to a pipe, so they also arrive if a syntax error ends the process.
import { existsSync, realpathSync, statSync, writeSync } from 'node:fs';
import { type ResolveHookSync, registerHooks } from 'node:module';
import { basename, dirname, isAbsolute, join, resolve as resolvePath, sep } from 'node:path';
import { fileURLToPath } from 'node:url';

/** Each line on this file descriptor is an `ImportReport` as JSON. */
export const IMPORTS_FD = 4;
export type ImportReport = readonly [file: string, version: string];

const EXTENSIONS = ['.js', '.mjs', '.cjs', '.jsx', '.ts', '.mts', '.cts', '.tsx', '.json'];
const MUSTER = resolvePath(__dirname, '../../../..') + sep;

/** Changes whenever the file is written, replaced, created or removed. */
export function versionOf(file: string): string {
  try {
    const stats = statSync(file, { throwIfNoEntry: false });
    return stats?.isFile() ? `${stats.ino} ${stats.size} ${stats.mtimeMs}` : 'missing';
  } catch {
    return 'unreadable';
  }
}

/** The package.json that decides how Node loads the file. */
export function manifestOf(file: string): string | undefined {
  const folder = dirname(file);
  if (folder === file) return undefined;
  const manifest = join(folder, 'package.json');
  return existsSync(manifest) ? manifest : manifestOf(folder);
}

export function reportImports(entry: string): void {
  reportFound(withoutLinks(entry));
  registerHooks({ resolve });
}

const resolve: ResolveHookSync = (specifier, context, next) => {
  try {
    const resolved = next(specifier, context);
    reportFound(resolved.url);
    return resolved;
  } catch (error) {
    reportMissing(specifier, context.parentURL, error);
    throw error;
  }
};

function reportFound(location: string): void {
  const file = pathOf(location);
  if (file !== undefined && report(file)) reportManifests(dirname(file));
}

/** Reports the nearest package.json, and the nearer ones that could be created. */
function reportManifests(folder: string): void {
  const manifest = join(folder, 'package.json');
  if (report(manifest) && !existsSync(manifest)) reportManifests(dirname(folder));
}

/** Reports the files whose creation or change could repair the import. */
function reportMissing(specifier: string, parent: string | undefined, error: unknown): void {
  const importer = pathOf(parent);
  if (importer === undefined || !isUserFile(importer)) return;
  // For a package, only the error names the file.
  const message = error instanceof Error ? error.message : '';
  const manifest = pathOf(/ ((?:\/|[A-Z]:\\)[^']*?package\.json)/.exec(message)?.[1]);
  if (manifest !== undefined) report(withoutLinks(manifest));
  const named = /'([^']+)'/.exec(message)?.[1];
  const path = specifier.startsWith('.')
    ? resolvePath(dirname(importer), specifier)
    : (pathOf(specifier) ?? pathOf(named));
  if (path === undefined) return;
  const real = withoutLinks(path);
  // TypeScript imports 'prompt.ts' as 'prompt.js'.
  const stem = real.replace(/\.[cm]?jsx?$/, '');
  report(real);
  for (const extension of EXTENSIONS) {
    report(stem + extension);
    report(join(real, `index${extension}`));
  }
}

/** Undefined for a built-in module, a package name or another kind of URL. */
function pathOf(location: string | undefined): string | undefined {
  if (location?.startsWith('file:///')) return fileURLToPath(location);
  return location && isAbsolute(location) ? location : undefined;
}

/** The real path of a file that may not exist. That of a linked workspace package is outside node_modules. */
const withoutLinks = (path: string): string =>
  existsSync(path) || dirname(path) === path ? realpathSync(path) : join(withoutLinks(dirname(path)), basename(path));

const isUserFile = (file: string): boolean => !file.startsWith(MUSTER) && !file.split(sep).includes('node_modules');

const reported = new Set<string>();

/** Returns whether the file is the user's, and was not reported before. */
function report(file: string): boolean {
  if (reported.has(file) || !isUserFile(file)) return false;
  reported.add(file);
  try {
    writeSync(IMPORTS_FD, `${JSON.stringify([file, versionOf(file)] satisfies ImportReport)}\n`);
  } catch (error) {
    // The parent has exited, and this process is stopping.
    if ((error as NodeJS.ErrnoException).code !== 'EPIPE') throw error;
  }
  return true;
}
