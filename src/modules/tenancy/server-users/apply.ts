// Compares the broker's users with the desired state and lists the changes, which can be previewed before they are
// applied. Idempotent.

import { isAgentUser, isPoolUser } from '../../../core/access/identity.js';
import type { BrokerUser } from './broker-users.js';
import type { Change } from './change.js';
import { exchangeDefinitions, isRabbitHash, loginOf, type Passwords, type RabbitHash } from './definitions.js';
import { findLostRights, type LostRights } from './lost-rights.js';
import type { Management } from './management.js';
import { checkPatterns, fitPatterns, readPatternLimit } from './pattern-limit.js';

type KnownUser = { readonly name: string } & RabbitHash;
type Rights = { readonly user: string; readonly configure: string; readonly write: string; readonly read: string };
type Topic = { readonly user: string; readonly exchange: string; readonly write: string; readonly read: string };

export interface ApplyOptions {
  readonly vhost: string;
  readonly prefix: string;
  /** Whether to remove users of agents that are not in the roster. */
  readonly prune: boolean;
  /** The roster names no pools, so their users are not removed. */
  readonly keepsPools: boolean;
  /** Whether to set the passwords of existing users too. */
  readonly rotate: boolean;
}

/** Whether pruning removes the user of this name. */
export function surplusTest(prefix: string, users: readonly { readonly name: string }[], keepsPools: boolean) {
  const wanted = new Set(users.map(({ name }) => name));
  return (name: string): boolean =>
    isAgentUser(prefix, name) && !wanted.has(name) && !(keepsPools && isPoolUser(prefix, name));
}

export interface Plan extends LostRights {
  readonly changes: readonly Change[];
  /** Existing users whose password differs from the given one. */
  readonly differing: readonly string[];
}

/** Computes the changes that the broker needs. Rejects with INVALID_INPUT if a pattern is too long for it. */
export async function planAccess(
  management: Management,
  wanted: readonly BrokerUser[],
  passwords: Passwords,
  { vhost, prefix, prune, keepsPools, rotate }: ApplyOptions,
): Promise<Plan> {
  const patternLimit = await readPatternLimit(management, wanted);
  const users = fitPatterns(wanted, patternLimit);
  const at = encodeURIComponent(vhost);
  const [known, rights, topics, exchanges] = (await Promise.all([
    management.get('/users'),
    management.get(`/vhosts/${at}/permissions`),
    management.get(`/vhosts/${at}/topic-permissions`),
    management.get(`/exchanges/${at}`),
  ])) as [KnownUser[], Rights[] | undefined, Topic[] | undefined, { readonly name: string }[] | undefined];
  const names = new Map(known.map((one) => [one.name, one]));
  const changes = exchangeChanges(prefix, new Set(exchanges?.map(({ name }) => name)), at);
  const differing: string[] = [];
  const changed: [BrokerUser, BrokerUser][] = [];
  for (const user of users) {
    const path = encodeURIComponent(user.name);
    const there = names.get(user.name);
    const isOther = there !== undefined && !isRabbitHash(there, passwords[user.name]!);
    // Without a hash, the broker checks this user's password elsewhere, such as in LDAP.
    if (isOther && there.password_hash !== '' && !rotate) differing.push(user.name);
    if (there === undefined || (isOther && rotate)) {
      const body = loginOf(user.name, passwords[user.name]!);
      const what = there === undefined ? `+ user ${user.name}` : `~ password of ${user.name}`;
      changes.push({ user: user.name, what, method: 'PUT', path: `/users/${path}`, body });
    }
    const has = rights?.find((one) => one.user === user.name);
    const hasTopics = topics?.filter((one) => one.user === user.name) ?? [];
    const ofRights = rightChanges(user, has, hasTopics, at);
    changes.push(...ofRights);
    if (has !== undefined && ofRights.length > 0) changed.push([{ ...user, ...has, topics: hasTopics }, user]);
  }
  checkPatterns(users, changes, patternLimit);
  const surplus = prune ? [...names.keys()].filter(surplusTest(prefix, users, keepsPools)) : [];
  const lostRights = await findLostRights(management, vhost, changed, surplus);
  const removals = surplus.map(
    (user): Change => ({
      user,
      what: `- user ${user}`,
      method: 'DELETE',
      path: `/users/${encodeURIComponent(user)}`,
    }),
  );
  return { changes: [...changes, ...removals], differing, ...lostRights };
}

function exchangeChanges(prefix: string, there: ReadonlySet<string>, at: string): Change[] {
  return exchangeDefinitions(prefix)
    .filter(({ name }) => !there.has(name))
    .map(({ name, ...body }) => ({
      user: name,
      what: `+ exchange ${name}`,
      method: 'PUT',
      path: `/exchanges/${at}/${encodeURIComponent(name)}`,
      body,
    }));
}

/** Topic permissions are set first: a user without any may use every routing key of an exchange. */
function rightChanges(user: BrokerUser, has: Rights | undefined, topics: readonly Topic[], at: string): Change[] {
  const rights = `/permissions/${at}/${encodeURIComponent(user.name)}`;
  const path = `/topic-permissions/${at}/${encodeURIComponent(user.name)}`;
  // The API can only delete all of a user's topic permissions together, so revoke its permissions until the remaining
  // topics are restored.
  const isReset = topics.some((one) => !user.topics.some(({ exchange }) => exchange === one.exchange));
  const put = user.topics
    .filter((right) => isReset || !topics.some((one) => topicText(one) === topicText(right)))
    .map((right): Change => {
      const before = topics.find(({ exchange }) => exchange === right.exchange);
      const what = `${before === undefined ? '+' : '~'} topics of ${user.name} at ${right.exchange}`;
      const was = before === undefined ? {} : { before: topicText(before) };
      return { user: user.name, what, ...was, after: topicText(right), method: 'PUT', path, body: right };
    });
  const lock: Change[] = [
    {
      user: user.name,
      what: `~ permissions of ${user.name}: none, until its topics are set`,
      method: 'PUT',
      path: rights,
      body: NONE,
    },
    { user: user.name, what: `- topics of ${user.name}`, method: 'DELETE', path },
  ];
  const changes = isReset ? [...lock, ...put] : put;
  const { configure, write, read } = user;
  const after = shown({ configure, write, read });
  if (has !== undefined && shown(has) === after && !isReset) return changes;
  const before = has === undefined ? {} : { before: shown(has) };
  const what = `${has === undefined ? '+' : '~'} permissions of ${user.name}`;
  const body = { configure, write, read };
  return [...changes, { user: user.name, what, ...before, after, method: 'PUT', path: rights, body }];
}

const NONE = { configure: '^$', write: '^$', read: '^$' };
const topicText = ({ exchange, write, read }: Omit<Topic, 'user'>): string =>
  `exchange ${exchange}  write ${write}  read ${read}`;
const shown = ({ configure, write, read }: Omit<Rights, 'user'>): string =>
  `configure ${configure}  write ${write}  read ${read}`;

/**
 * Applies the changes in order. A user's password is set before its permissions, so that an unknown password never has
 * them.
 */
export async function makeChanges(management: Management, changes: readonly Change[]): Promise<void> {
  for (const { method, path, body } of changes) {
    if (method === 'PUT') await management.put(path, body);
    else await management.delete(path);
  }
}
