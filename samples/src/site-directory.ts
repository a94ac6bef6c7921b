// Finds the directory that holds a commit's site. If the evidence allows several answers, it gives none.
import { lstat, rm } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { quoted, ReferenceFailure } from 'muster/repositories';
import { filesBelow } from './paths.js';
import { PROJECT_FILE } from './project/settings.js';

export interface SiteDirectory {
  /** Relative to the checkout. */
  readonly path: string;
  /** `doubtful`: it may be documentation, or a template that the build left untouched. */
  readonly evidence: 'configured' | 'built' | 'committed' | 'doubtful';
}

const OUTPUTS = ['dist', 'build', 'out', '_site'];
const SOURCES = ['.', 'site', 'public'];
const MAX_FILES = 200_000;

/** Files that the server refuses to serve. */
export const notServed = (name: string): boolean =>
  name.startsWith('.') || name.includes('\\') || name === 'node_modules';

/** A value for each file of a checkout that changes when the file is written. */
export async function stampsOf(checkout: string): Promise<Map<string, string>> {
  const stamps = new Map<string, string>();
  for (const file of await filesBelow(checkout, notServed, MAX_FILES)) {
    const { ino, size, ctimeNs } = await lstat(join(checkout, file), { bigint: true });
    stamps.set(file, `${ino} ${size} ${ctimeNs}`);
  }
  return stamps;
}

/** Deletes the files that `before` does not list, and returns the stamps of the others. */
export async function removeNewFiles(
  checkout: string,
  before: ReadonlyMap<string, string>,
): Promise<Map<string, string>> {
  const stamps = await stampsOf(checkout);
  for (const file of stamps.keys()) {
    if (before.has(file)) continue;
    await rm(join(checkout, file));
    stamps.delete(file);
  }
  return stamps;
}

/**
 * `written` lists the files that the build wrote, and is undefined if no build ran. Returns undefined if there is no
 * site, and throws `NOTHING_TO_DEPLOY` if there are several.
 */
export function siteDirectory(
  files: Pick<ReadonlySet<string>, 'has'>,
  written?: readonly string[],
): SiteDirectory | undefined {
  const hasIndex = (folder: string) => files.has(posix.join(folder, 'index.html'));
  const top = (folder: string) => folder.split('/')[0]!;
  /** The outermost folder with an index page, except the root, whose page may be the input of the build. */
  const siteOf = (folder: string) =>
    folder
      .split('/')
      .map((_, at, parts) => parts.slice(0, at + 1).join('/'))
      .find(hasIndex)!;
  const pages = written?.filter((file) => posix.basename(file) === 'index.html') ?? [];
  const built = [...new Set(pages.map((page) => siteOf(posix.dirname(page))))];
  const usual = built.filter((folder) => [...OUTPUTS, ...SOURCES].includes(top(folder)));
  const isFresh = (folder: string) => written?.some((file) => folder === '.' || top(file) === folder) ?? true;
  // Committed output that the build did not touch is that of an earlier commit.
  const committed = [...SOURCES, ...OUTPUTS.filter(isFresh)].filter(hasIndex);
  const found = usual.length > 0 ? usual : [...new Set([...built, ...committed])];
  if (found.length > 1)
    throw nothingToDeploy(`Several directories could be the site: ${found.slice(0, 10).map(quoted).join(', ')}.`);
  const path = found[0] ?? ['docs'].find(hasIndex);
  if (path === undefined) return undefined;
  if (![...OUTPUTS, ...SOURCES].includes(path)) return { path, evidence: 'doubtful' };
  return { path, evidence: written === undefined ? 'committed' : built.includes(path) ? 'built' : 'doubtful' };
}

/** The site of a checkout after its build. `before`: its stamps before the build. `directory`: as configured. */
export async function builtSite(
  checkout: string,
  before: ReadonlyMap<string, string>,
  { directory, isBuilt }: { readonly directory: string | undefined; readonly isBuilt: boolean },
): Promise<SiteDirectory | undefined> {
  if (directory !== undefined) return { path: directory, evidence: 'configured' };
  if (!isBuilt) return siteDirectory(before);
  const after = await stampsOf(checkout);
  const written = [...after.keys()].filter((file) => after.get(file) !== before.get(file));
  return siteDirectory(after, written);
}

/** Whether a release may replace the live one. If a site loses its page or its build, what is left is not the site. */
export function mayReplace(live: SiteDirectory, { path, evidence }: SiteDirectory): boolean {
  return path === live.path || (evidence !== 'doubtful' && (evidence !== 'committed' || live.evidence !== 'built'));
}

export function noSite(build: string | undefined): ReferenceFailure {
  return nothingToDeploy(
    build === undefined
      ? `The project has no deploy command and no build, and no index.html in its root or in ${[...SOURCES.slice(1), ...OUTPUTS].join(', ')} or docs.`
      : `The project has no deploy command, and ${quoted(build)} wrote no index.html.`,
  );
}

export function nothingToDeploy(why: string): ReferenceFailure {
  return new ReferenceFailure('NOTHING_TO_DEPLOY', {
    why,
    effect: 'Nothing was deployed; the earlier deployment is still served.',
    next: `Set \`directory\`, \`build\` or \`deploy\` in ${PROJECT_FILE} on the base branch, or pass \`directory\`.`,
  });
}
