// What the store must not keep once all tasks have ended.

import { PRIORITY_CLASSES } from '../../../base/priority.js';
import type { StoredData } from '../stored-data.js';

/** Stands for any argument of a key. */
const ANY = '\0';

/** By kind: the number of entries. */
export function storedResidue(data: StoredData): Record<string, number> {
  const { keys } = data;
  const { keyspace } = data.server;
  const stored = keyspace.keys();
  const sizeOf = (key: string): number => (keyspace.get(key) as { size: number }).size;
  const count = (...patterns: string[]): number => {
    const matches = (key: string, pattern: string): boolean =>
      pattern.includes(ANY) ? key.startsWith(pattern.split(ANY)[0]!) : key === pattern;
    const found = stored.filter((key) => patterns.some((pattern) => matches(key, pattern)));
    return found.reduce((sum, key) => sum + sizeOf(key), 0);
  };
  // Only keys that are held for a given time may outlive their task.
  const windows = new Set(data.entries(keys.windows).map(({ member }) => member));
  return {
    outbox: count(...PRIORITY_CLASSES.map(keys.ready)),
    timers: count(keys.timers),
    deadlines: count(keys.deadlines),
    releasing: count(keys.releasing),
    dependents: count(keys.dependents(ANY)),
    burying: count(keys.burying),
    reviving: count(keys.reviving(ANY)),
    held: count(keys.held(ANY)),
    slots: count(keys.using(ANY)),
    lines: count(...PRIORITY_CLASSES.map((priority) => keys.waiting(priority, ANY, ANY))),
    lanes: count(keys.lane(ANY)),
    invitations: count(keys.invitations(ANY)),
    refills: count(keys.refills),
    uniques: Object.keys(data.hash(keys.uniques)).filter((digest) => !windows.has(digest)).length,
    listed: count(keys.pickList(ANY)),
  };
}
