// The recorded releases. Each is a folder in fixtures/, named after its commit, which record.cjs writes.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { IS_FULL_RUN } from '../support/seeds.js';
import { commitOf, sharedCheckOut } from './check-out.cjs';
import type { Suite } from './scenarios/index.js';

export type Fixture = 'schemas' | 'tasks' | `scenarios-${Suite}`;

const FIXTURES = join(__dirname, 'fixtures');
const fileOf = (release: string, fixture: Fixture): string => join(FIXTURES, release, `${fixture}.json`);

export const RELEASES: readonly string[] = readdirSync(FIXTURES).sort();

export const LATEST = '66078be2';

/** Only `npm run test:full` runs the whole matrix of earlier releases. */
export const isTested = (release: string): boolean => IS_FULL_RUN || release === LATEST;

/** A release has no recording of the features that came after it. */
export const releasesWith = (fixture: Fixture): readonly string[] =>
  RELEASES.filter((release) => existsSync(fileOf(release, fixture)));

export const readFixture = <T>(release: string, fixture: Fixture): T =>
  JSON.parse(readFileSync(fileOf(release, fixture), 'utf8')) as T;

/** The folder with the sources of a release. Undefined if this run does not test the release, or the clone lacks it. */
export function sourcesOf(release: string): string | undefined {
  if (!isTested(release)) return undefined;
  const commit = commitOf(release);
  if (commit !== undefined) return sharedCheckOut(commit);
  process.stdout.write(`skipped: commit ${release} is not in this clone: no two versions side by side\n`);
  return undefined;
}
