// Finds the installed copies of @langchain/core. A package that requires another version than the application has its
// own, whose classes share nothing with the others.

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

const CORE = '@langchain/core';
/** A copy is recognized by this file, because an alias installs it under another name. */
const CORE_FILE = 'dist/language_models/chat_models.cjs';

/** Their folders, without the copy that Muster imports. */
export function otherCopies(): string[] {
  const copies = new Set<string>();
  const visited = new Set<string>();
  const search = (modules: string): void => {
    if (!existsSync(modules)) return;
    const folder = realpathSync(modules);
    if (visited.has(folder)) return;
    visited.add(folder);
    for (const each of packagesIn(folder)) {
      if (existsSync(join(each, CORE_FILE))) copies.add(realpathSync(each));
      search(join(each, 'node_modules'));
    }
  };
  const programs = process.argv.slice(1, 2).filter(existsSync);
  for (const file of [__filename, join(process.cwd(), 'package.json'), ...programs.map((each) => realpathSync(each))])
    for (const modules of createRequire(file).resolve.paths(CORE) ?? []) search(modules);
  copies.delete(dirname(require.resolve(`${CORE}/package.json`)));
  return [...copies];
}

/** pnpm and Bun keep each version of a package in a folder of their own. */
function packagesIn(folder: string): string[] {
  return namesIn(folder).flatMap((name) => {
    const path = join(folder, name);
    if (name.startsWith('@')) return namesIn(path).map((inner) => join(path, inner));
    if (name !== '.pnpm' && name !== '.bun') return path;
    return namesIn(path).flatMap((inner) => (inner.startsWith('@langchain+core@') ? join(path, inner) : []));
  });
}

function namesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch (error) {
    // The folders above an application may belong to other users.
    if (['EACCES', 'EPERM', 'ENOTDIR', 'ENOENT'].includes(Object(error).code)) return [];
    throw error;
  }
}
