// Lists the files of a site. Invariant: each is served with its real content, named in a note, or fails the deployment.
import { readdir, readFile, realpath, stat } from 'node:fs/promises';
import { join, posix, relative, sep } from 'node:path';
import { quoted } from 'muster/repositories';
import { contains, tooMany } from './paths.js';
import { nothingToDeploy, notServed } from './site-directory.js';

/** The first line of the text that stands for a file in Git LFS, and the largest size of that text. */
const LFS_POINTER = 'version https://git-lfs.github.com/spec/v1\n';
const MAX_POINTER_BYTES = 1024;

export interface SiteFiles {
  /** Relative to the site. */
  readonly files: string[];
  /** Each path with the reason. */
  readonly omitted: string[];
}

/** Follows links that stay in the checkout. Throws `TOO_LARGE` above `limit` files or folders, or `NOTHING_TO_DEPLOY`. */
export async function siteFiles(checkout: string, site: string, limit: number): Promise<SiteFiles> {
  const root = await realpath(checkout);
  const { files, omitted }: SiteFiles = { files: [], omitted: [] };
  let folders = 0;

  /** `around`: the real paths of the folder and of those that lead to it. */
  async function visit(folder: string, around: readonly string[]): Promise<void> {
    if (++folders > limit) throw tooMany(site, limit);
    const entries = await readdir(join(site, folder), { withFileTypes: true });
    if (entries.length === 0) omitted.push(`${quoted(folder)} is empty or a submodule`);
    for (const entry of entries) {
      const name = posix.join(folder, entry.name);
      if (entry.name === '.well-known') omitted.push(`${quoted(name)} is hidden`);
      if (notServed(entry.name)) continue;
      const real = await realpath(join(site, name)).catch(() => undefined);
      if (real === undefined || (entry.isSymbolicLink() && !mayFollow(real, around))) {
        omitted.push(`${quoted(name)} is a link whose target cannot be served`);
        continue;
      }
      const found = await stat(real);
      if (found.isDirectory()) await visit(name, [...around, real]);
      if (!found.isFile()) continue;
      if (found.size <= MAX_POINTER_BYTES && (await readFile(real, 'utf8')).startsWith(LFS_POINTER))
        throw nothingToDeploy(`${quoted(name)} is stored in Git LFS, whose files are not fetched.`);
      if (files.push(name) > limit) throw tooMany(site, limit);
    }
  }

  const isHidden = (real: string): boolean =>
    relative(root, real)
      .split(sep)
      .some((part) => part.startsWith('.'));
  const mayFollow = (real: string, around: readonly string[]): boolean =>
    contains(root, real) && !isHidden(real) && !around.some((folder) => contains(real, folder));

  await visit('', [await realpath(site)]);
  return { files, omitted };
}
