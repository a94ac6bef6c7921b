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

export const LATEST = 'aa927030';

/** These can restore Redis from PostgreSQL. */
export const SINCE_0_2: readonly string[] = ['86961799', '879b3ad5', '2c92d97c', '792d4279', '66078be2', LATEST];

/** These have two levels of defaults, or only the level 0.2. */
export const BEFORE_0_7: readonly string[] = [
  'f1d7b107',
  '1345a688',
  '566a41e1',
  '86961799',
  '879b3ad5',
  '2c92d97c',
  '792d4279',
  '66078be2',
];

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
