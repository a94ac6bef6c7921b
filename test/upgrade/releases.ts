// The recorded releases. Each is a folder in fixtures/, named after its commit, which record.cjs writes.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Suite } from './scenarios/index.js';

export type Fixture = 'schemas' | 'tasks' | `scenarios-${Suite}`;

const FIXTURES = join(__dirname, 'fixtures');
const fileOf = (release: string, fixture: Fixture): string => join(FIXTURES, release, `${fixture}.json`);

export const RELEASES: readonly string[] = readdirSync(FIXTURES).sort();

/** A release has no recording of the features that came after it. */
export const releasesWith = (fixture: Fixture): readonly string[] =>
  RELEASES.filter((release) => existsSync(fileOf(release, fixture)));

export const readFixture = <T>(release: string, fixture: Fixture): T =>
  JSON.parse(readFileSync(fileOf(release, fixture), 'utf8')) as T;
