// Since 4.2.8 and 4.3.2, RabbitMQ refuses to set a permission whose pattern exceeds 1,024 bytes, and since 4.3.8 and
// 4.4.2, one of more than 4,096. Permissions that it has already stored keep working.
//
// Invariant: no plan contains a change that the broker would refuse for this reason, so a roster is never half applied.

import { isDeepStrictEqual } from 'node:util';
import { InvalidInput } from '../../../base/errors/errors.js';
import { list } from '../../../base/wording.js';
import { type BrokerUser, withShortEventPattern } from './broker-users.js';
import type { Change } from './change.js';
import type { Management } from './management.js';

const LOW_LIMIT = 1024;
const HIGH_LIMIT = 4096;

type Patterns = Partial<Pick<BrokerUser, 'configure' | 'write' | 'read'>>;

const longestOf = ({ configure = '', write = '', read = '' }: Patterns): number =>
  Math.max(...[configure, write, read].map((pattern) => Buffer.byteLength(pattern)));

function problemOf(users: readonly BrokerUser[], limit: number): string | undefined {
  const overlong = users.flatMap((user) => {
    const bytes = Math.max(...[user, ...user.topics].map(longestOf));
    return bytes > limit ? [`${user.name} (${bytes} bytes)`] : [];
  });
  if (overlong.length === 0) return undefined;
  return (
    `RabbitMQ refuses a permission pattern of more than 1,024 bytes since 4.2.8 and 4.3.2, and of more than 4,096 since 4.3.8 and 4.4.2, as is needed for ${list(overlong, 5)}; ` +
    "in the roster, replace capabilities and subscriptions with prefixes such as 'billing-*', or list fewer names"
  );
}

/** For a broker that is unknown, or that accepts the patterns today. It compares with the limit of current versions. */
export function patternWarnings(users: readonly BrokerUser[]): string[] {
  const problem = problemOf(users, HIGH_LIMIT);
  return problem === undefined ? [] : [`Warning: ${problem}.`];
}

/** For files that an unknown broker will read. */
export function renderWarnings(users: readonly BrokerUser[]): string[] {
  const names = users.filter((user) => !isDeepStrictEqual(user, withShortEventPattern(user))).map(({ name }) => name);
  const note = `RabbitMQ 4.2 since 4.2.8, 4.3.2 to 4.3.7, 4.4.0 and 4.4.1 refuse the permissions of ${list(names, 5)}. With these, use 'muster access apply'.`;
  return [...patternWarnings(users), ...(names.length === 0 ? [] : [note])];
}

/** The longest pattern that this broker accepts, in bytes. It is not asked if every broker accepts those of the users. */
export async function readPatternLimit(management: Management, users: readonly BrokerUser[]): Promise<number> {
  if (problemOf(users, LOW_LIMIT) === undefined) return LOW_LIMIT;
  const overview = (await management.get('/overview')) as { readonly rabbitmq_version?: string } | undefined;
  return limitOf(overview?.rabbitmq_version ?? '');
}

/** Shortens the patterns that have a shorter form, if the limit requires it. */
export const fitPatterns = (users: readonly BrokerUser[], limit: number): readonly BrokerUser[] =>
  limit > LOW_LIMIT ? users : users.map(withShortEventPattern);

/** Throws INVALID_INPUT if a broker with this limit would refuse one of the changes. */
export function checkPatterns(users: readonly BrokerUser[], changes: readonly Change[], limit: number): void {
  const affected = new Set(changes.filter(({ body = {} }) => longestOf(body) > limit).map(({ user }) => user));
  const problem = problemOf(
    users.filter(({ name }) => affected.has(name)),
    limit,
  );
  if (problem !== undefined) throw InvalidInput('The roster', problem);
}

function limitOf(version: string): number {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map((part) => Number.parseInt(part, 10));
  if (major < 4 || (major === 4 && minor < 2)) return Number.POSITIVE_INFINITY;
  if (major > 4 || minor > 4) return HIGH_LIMIT;
  if (minor === 2) return patch >= 8 ? LOW_LIMIT : Number.POSITIVE_INFINITY;
  if (minor === 3 && patch < 2) return Number.POSITIVE_INFINITY;
  return patch >= (minor === 3 ? 8 : 2) ? HIGH_LIMIT : LOW_LIMIT;
}
