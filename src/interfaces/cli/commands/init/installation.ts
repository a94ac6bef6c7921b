// Packs the running Muster, whether it is a checkout or an installed package. `npm pack` would run the build scripts,
// which an installed package does not have.
import { readdirSync, readFileSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';

export const INSTALLATION = join(__dirname, '../../../../..');

/** The files that `npm pack` selects. In `files` of package.json, only exclusions have wildcards. */
export function shippedFiles(root = INSTALLATION): string[] {
  const { files } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as { files: string[] };
  const exclusions = files.filter((entry) => entry.startsWith('!')).map((entry) => patternOf(entry.slice(1)));
  const below = (path: string): string[] => {
    const stats = statSync(join(root, path), { throwIfNoEntry: false });
    if (stats === undefined || exclusions.some((pattern) => pattern.test(path))) return [];
    return stats.isDirectory() ? readdirSync(join(root, path)).flatMap((name) => below(`${path}/${name}`)) : [path];
  };
  return ['package.json', 'README.md', 'LICENSE', ...files.filter((entry) => !entry.startsWith('!'))].flatMap(below);
}

function patternOf(glob: string): RegExp {
  const wildcards: Readonly<Record<string, string>> = { '**/': '(.*/)?', '*': '[^/]*', '.': '\\.' };
  return new RegExp(`^${glob.replace(/\*\*\/|[*.]/g, (found) => wildcards[found]!)}$`);
}

/** A tarball that npm can install. */
export function packInstallation(paths: readonly string[], root = INSTALLATION): Promise<Buffer> {
  // npm skips the links in a tarball, and pnpm installs equal files as hard links.
  const asFile = (_path: string, stats: { nlink?: number | bigint }): boolean => {
    stats.nlink = 1;
    return true;
  };
  const options = { cwd: root, prefix: 'package', gzip: true, portable: true, follow: true, filter: asFile };
  return buffer((require('tar') as typeof import('tar')).create(options, [...paths]));
}
