// Validates untrusted paths. The reference agents pass every file name through `inside`, so that neither `../` nor a
// symbolic link can escape the task's directory.
import { copyFile, lstat, mkdir, readdir, realpath } from 'node:fs/promises';
import { dirname, isAbsolute, join, relative, resolve, sep } from 'node:path';
import { quoted, ReferenceFailure } from 'muster/repositories';

/**
 * Resolves `name` under `root`, for reading or creating. Throws `UNSAFE_PATH` for absolute paths, `..`, `.git`, NUL, or
 * a symbolic link that escapes `root`.
 */
export async function inside(root: string, name: string): Promise<string> {
  const parts = name.split(/[/\\]/);
  const hostile =
    name === '' ||
    name.includes('\0') ||
    isAbsolute(name) ||
    parts.some((part) => part === '..' || /^(\.git|git~1)[ .]*$/i.test(part));
  if (hostile) throw unsafePath(name);
  const path = resolve(root, name);
  if (!contains(await realpath(root), await nearestReal(path))) throw unsafePath(name);
  return path;
}

/** Whether `path` is `root` or below it. Both must be absolute. Reads no files. */
export function contains(root: string, path: string): boolean {
  const step = relative(root, path);
  return step === '' || (step !== '..' && !step.startsWith(`..${sep}`) && !isAbsolute(step));
}

/**
 * The sorted, relative paths of the regular files under `root`, excluding symbolic links and names that match `skip`.
 * Throws if there are more than `limit`.
 */
export async function filesBelow(root: string, skip: (name: string) => boolean, limit: number): Promise<string[]> {
  const found: string[] = [];
  const visit = async (folder: string): Promise<void> => {
    const entries = await readdir(join(root, folder), { withFileTypes: true });
    for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      if (skip(entry.name)) continue;
      const name = folder === '' ? entry.name : `${folder}/${entry.name}`;
      if (entry.isDirectory()) await visit(name);
      if (!entry.isFile()) continue;
      if (found.length === limit) throw tooMany(root, limit);
      found.push(name);
    }
  };
  await visit('');
  return found.sort();
}

/** Copies files from one directory to another, and creates their folders. */
export async function copyFiles(from: string, names: readonly string[], to: string): Promise<void> {
  for (const name of names) {
    const target = join(to, name);
    await mkdir(dirname(target), { recursive: true });
    await copyFile(join(from, name), target);
  }
}

/** Whether a file, directory or link with this path exists. */
export async function exists(path: string): Promise<boolean> {
  return lstat(path).then(
    () => true,
    () => false,
  );
}

/** The real path of `path` or, if it does not exist yet, of its nearest existing ancestor joined with the remainder. */
async function nearestReal(path: string): Promise<string> {
  if (await exists(path)) return realpath(path).catch(() => '/'); // treat a dangling link as an escape
  const parent = dirname(path);
  return parent === path ? path : join(await nearestReal(parent), path.slice(parent.length));
}

function unsafePath(name: string): ReferenceFailure {
  return new ReferenceFailure('UNSAFE_PATH', {
    why: `The path ${quoted(name)} does not stay inside the checkout.`,
    effect: 'Nothing was read or written.',
    next: 'Use a path relative to the repository, without "..", ".git" or links that point outside it.',
  });
}

export function tooMany(root: string, limit: number): ReferenceFailure {
  return new ReferenceFailure('TOO_LARGE', {
    why: `${quoted(root)} has more than ${limit} files.`,
    effect: 'Nothing was copied.',
    next: 'Use a smaller directory.',
  });
}
