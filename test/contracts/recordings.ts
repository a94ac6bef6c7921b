// The recordings of the public surface: a folder in fixtures/ for each release, named after its commit.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { format } from '../upgrade/format.cjs';
import { BREAKS } from './breaks.js';

const FIXTURES = join(__dirname, 'fixtures');
const fileOf = (release: string, kind: string): string => join(FIXTURES, release, `${kind}.json`);

const [, COMING_VERSION = ''] = readFileSync(join(__dirname, '../../CHANGELOG.md'), 'utf8').split(/^## /m);
const isAnnounced = (change: string): boolean =>
  Object.entries(BREAKS).some(([name, pattern]) => pattern.test(change) && COMING_VERSION.includes(`\`${name}\``));

/**
 * The unannounced changes since each release that has a recording of this kind. With RECORD_SURFACE=COMMIT, `now` is
 * first stored for that release, unless it has a recording.
 */
export function changesSinceReleases<T>(kind: string, now: T, changes: (before: T, now: T) => string[]): string[] {
  const added = process.env.RECORD_SURFACE?.slice(0, 8);
  if (added && !existsSync(fileOf(added, kind))) {
    mkdirSync(join(FIXTURES, added), { recursive: true });
    writeFileSync(fileOf(added, kind), `${format(JSON.parse(JSON.stringify(now)))}\n`);
  }
  const releases = readdirSync(FIXTURES).filter((release) => existsSync(fileOf(release, kind)));
  if (releases.length === 0) throw new Error(`No release has a recording of '${kind}'.`);
  return releases.flatMap((release) =>
    changes(JSON.parse(readFileSync(fileOf(release, kind), 'utf8')), now)
      .filter((change) => !isAnnounced(change))
      .map((change) => `${release}: ${change}`),
  );
}

/** Entries that were removed or changed. */
export function lost(before: unknown, now: unknown, at = ''): string[] {
  if (now === undefined) return [`${at} is gone`];
  if (typeof before !== 'object' || before === null || typeof now !== 'object' || now === null)
    return before === now ? [] : [`${at} was ${JSON.stringify(before)}, is ${JSON.stringify(now)}`];
  return Object.entries(before).flatMap(([key, value]) =>
    lost(value, (now as Record<string, unknown>)[key], at === '' ? key : `${at}, ${key}`),
  );
}
