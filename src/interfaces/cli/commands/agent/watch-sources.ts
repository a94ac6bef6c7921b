// Watches the source files in a folder and its subfolders, except for node_modules and hidden folders.
import { type FSWatcher, readdirSync, statSync, watch } from 'node:fs';
import { join, sep } from 'node:path';

const SOURCE = /\.([cm]?[jt]sx?|json)$/;
/** Debounce interval: editors save a file in several steps. */
const DEBOUNCE_MS = 100;
const MAX_FOLDERS = 1000;

/** Calls `onChange` with the path of a changed file. Returns a function that stops watching. */
export function watchSources(folder: string, onChange: (file: string) => void): () => void {
  const watchers = new Map<string, FSWatcher>();
  let timer: NodeJS.Timeout | undefined;
  const changed = (file: string): void => {
    clearTimeout(timer);
    timer = setTimeout(() => onChange(file), DEBOUNCE_MS);
  };
  const forget = (at: string): void => {
    for (const [path, watcher] of watchers) {
      if (path !== at && !path.startsWith(at + sep)) continue;
      watcher.close();
      watchers.delete(path);
    }
  };
  /** Watches a folder and its subfolders. Returns the source files in them. */
  const add = (at: string): string[] => {
    if (watchers.size >= MAX_FOLDERS) return [];
    const watcher = watch(at, (event, name) => {
      if (name === null) return;
      const path = join(at, name);
      if (SOURCE.test(name)) changed(path);
      else if (event === 'rename' && isWatched(name)) replace(path);
    });
    watcher.on('error', () => forget(at));
    watchers.set(at, watcher);
    return readdirSync(at, { withFileTypes: true }).flatMap((entry) => {
      const path = join(at, entry.name);
      if (entry.isDirectory()) return isWatched(entry.name) ? tryToAdd(path) : [];
      return SOURCE.test(entry.name) ? [path] : [];
    });
  };
  /** Ignores errors: the folder may be gone or unreadable, or the system may be out of watchers. */
  const tryToAdd = (at: string): string[] => {
    try {
      return add(at);
    } catch {
      forget(at);
      return [];
    }
  };
  /**
   * Rewatches a folder that was created, removed or replaced. A watcher cannot detect that its own folder was replaced.
   */
  const replace = (at: string): void => {
    forget(at);
    if (statSync(at, { throwIfNoEntry: false })?.isDirectory() !== true) return;
    const [first] = tryToAdd(at);
    if (first !== undefined) changed(first);
  };
  add(folder);
  return () => {
    clearTimeout(timer);
    for (const watcher of watchers.values()) watcher.close();
  };
}

const isWatched = (folder: string): boolean => !folder.startsWith('.') && folder !== 'node_modules';
