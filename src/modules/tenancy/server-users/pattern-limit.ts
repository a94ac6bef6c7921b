// Since 4.2.8 and 4.3.2, RabbitMQ refuses to set a permission whose pattern exceeds 1,024 bytes. Permissions that it has
// already stored keep working.
//
// Invariant: no plan contains a change that the broker would refuse for this reason, so a roster is never half applied.

import { InvalidInput } from '../../../base/errors/errors.js';
import { list } from '../../../base/wording.js';
import type { Change } from './apply.js';
import type { BrokerUser } from './broker-users.js';
import type { Management } from './management.js';

const MAX_PATTERN_BYTES = 1024;

type Patterns = Partial<Pick<BrokerUser, 'configure' | 'write' | 'read'>>;

const longestOf = ({ configure = '', write = '', read = '' }: Patterns): number =>
  Math.max(...[configure, write, read].map((pattern) => Buffer.byteLength(pattern)));

function problemOf(users: readonly BrokerUser[]): string | undefined {
  const overlong = users.flatMap((user) => {
    const bytes = Math.max(...[user, ...user.topics].map(longestOf));
    return bytes > MAX_PATTERN_BYTES ? [`${user.name} (${bytes} bytes)`] : [];
  });
  if (overlong.length === 0) return undefined;
  return (
    `since 4.2.8 and 4.3.2, RabbitMQ refuses a permission pattern of more than 1,024 bytes, as is needed for ${list(overlong, 5)}; ` +
    "in the roster, replace capabilities and subscriptions with prefixes such as 'billing-*', or list fewer names"
  );
}

/** For a broker that is unknown, or that accepts the patterns today. */
export function patternWarnings(users: readonly BrokerUser[]): string[] {
  const problem = problemOf(users);
  return problem === undefined ? [] : [`Warning: ${problem}.`];
}

/** Rejects with INVALID_INPUT if this broker would refuse one of the changes for the length of a pattern. */
export async function checkPatterns(
  management: Management,
  users: readonly BrokerUser[],
  changes: readonly Change[],
): Promise<void> {
  const affected = new Set(
    changes.filter(({ body = {} }) => longestOf(body) > MAX_PATTERN_BYTES).map(({ user }) => user),
  );
  const problem = problemOf(users.filter(({ name }) => affected.has(name)));
  if (problem === undefined) return;
  const overview = (await management.get('/overview')) as { readonly rabbitmq_version?: string } | undefined;
  if (limitsPatterns(overview?.rabbitmq_version ?? '')) throw InvalidInput('The roster', problem);
}

function limitsPatterns(version: string): boolean {
  const [major = 0, minor = 0, patch = 0] = version.split('.').map((part) => Number.parseInt(part, 10));
  if (major !== 4) return major > 4;
  return minor > 3 || (minor === 3 && patch >= 2) || (minor === 2 && patch >= 8);
}
