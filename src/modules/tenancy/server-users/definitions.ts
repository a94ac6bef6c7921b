// Exports the users for other tools: as RabbitMQ definitions, as a rabbitmqctl script, and as a Redis ACL file.

import { createHash } from 'node:crypto';
import { exchangesOf } from '../../../base/bus/topology.js';
import { singleQuoted } from '../../../base/shell-quote.js';
import type { BrokerUser } from './broker-users.js';
import { aclRules, type RedisUser } from './redis-users.js';

export type Passwords = Readonly<Record<string, string>>;

/** For `rabbitmqctl import_definitions` or `load_definitions`. May be imported repeatedly. */
export function definitions(users: readonly BrokerUser[], passwords: Passwords, vhost: string, prefix: string): object {
  return {
    exchanges: exchangeDefinitions(prefix).map((exchange) => ({ vhost, ...exchange })),
    users: users.map(({ name }) => ({ name, ...loginOf(name, passwords[name]!) })),
    permissions: users.map(({ name, configure, write, read }) => ({ user: name, vhost, configure, write, read })),
    topic_permissions: users.flatMap(({ name, topics }) => topics.map((right) => ({ user: name, vhost, ...right }))),
  };
}

/**
 * Users are created before any process declares the exchanges, and RabbitMQ 4.3 refuses topic permissions for an exchange that does not
 * exist.
 */
export const exchangeDefinitions = (prefix: string) =>
  exchangesOf(prefix).map(({ name, type, alternate }) => ({
    name,
    type,
    durable: true,
    auto_delete: false,
    internal: false,
    arguments: alternate === undefined ? {} : { 'alternate-exchange': alternate },
  }));

/** A user's login fields, for definitions and the management API. */
export const loginOf = (name: string, password: string) => ({
  password_hash: rabbitHash(password, name),
  hashing_algorithm: 'rabbit_password_hashing_sha256',
  tags: [],
});

/** RabbitMQ's password hash. The salt is derived from user and password, so that the same input gives the same file. */
function rabbitHash(password: string, user: string): string {
  const salt = createHash('sha256').update(`${user}\0${password}`).digest().subarray(0, 4);
  const hash = createHash('sha256').update(salt).update(password).digest();
  return Buffer.concat([salt, hash]).toString('base64');
}

/** A password hash in the management API. */
export interface RabbitHash {
  readonly password_hash: string;
  readonly hashing_algorithm: string;
}

/** Whether the hash belongs to this password, with any salt. */
export function isRabbitHash({ password_hash, hashing_algorithm }: RabbitHash, password: string): boolean {
  const kept = Buffer.from(password_hash, 'base64');
  const salt = kept.subarray(0, 4);
  const algorithm = hashing_algorithm.replace('rabbit_password_hashing_', '');
  return kept.subarray(4).equals(createHash(algorithm).update(salt).update(password).digest());
}

/** The script reads passwords from stdin, one per line, so that they appear in no argument list or file. */
export function script(users: readonly BrokerUser[], vhost: string): string {
  const at = `-p ${singleQuoted(vhost)}`;
  const lines = users.flatMap(({ name, configure, write, read, topics }) => {
    const rows = [[configure, write, read], ...topics.map((right) => [right.exchange, right.write, right.read])];
    const [rights, ...ofTopics] = rows.map((row) => [name, ...row].map(singleQuoted).join(' '));
    const listed = rows.map((row) => [vhost, ...row].join('\t')).sort();
    return [
      `add_user ${singleQuoted(name)}`,
      `if [ "$(rights_of ${singleQuoted(name)})" != ${singleQuoted(listed.join('\n'))} ]; then`,
      // No permissions until the topic permissions are set: without those, the user could use any routing key.
      `  ctl set_permissions ${at} ${[name, '^$', '^$', '^$'].map(singleQuoted).join(' ')}`,
      `  ctl clear_topic_permissions ${at} ${singleQuoted(name)}`,
      ...ofTopics.map((words) => `  ctl set_topic_permissions ${at} ${words}`),
      `  ctl set_permissions ${at} ${rights}`,
      'fi',
      '',
    ];
  });
  return [
    '#!/bin/sh',
    '# Creates the users of Muster in RabbitMQ, without the management plugin. Usage: rabbitmqctl.sh < passwords',
    '# The file passwords has a line "<user> <password>" for each user. Existing users keep their passwords.',
    '# RabbitMQ 4.3 needs the exchanges first: run "muster topology apply" as an administrator.',
    'set -eu',
    'ctl() { rabbitmqctl -q "$@"; }',
    'passwords=$(cat)',
    'add_user() {',
    '  ctl list_users --no-table-headers | cut -f 1 | grep -qxF "$1" && return',
    '  # With an option, rabbitmqctl would not read the password from stdin.',
    '  printf "%s\\n" "$passwords" | sed -n "s|^$1 ||p" | rabbitmqctl add_user "$1"',
    '}',
    '# A user whose rights are correct is left alone, because RabbitMQ may close its connections at each change.',
    'rights_of() {',
    '  for what in permissions topic_permissions; do ctl "list_user_$what" "$1" --no-table-headers; done | grep . | LC_ALL=C sort',
    '}',
    '',
    ...lines,
  ].join('\n');
}

/** Disables the default user, without changing it otherwise. Anyone could otherwise connect without a password. */
export function aclFile(users: readonly RedisUser[], passwords: Passwords): string {
  const lines = users.map((user) => `user ${user.name} ${aclRules(user, passwords[user.name]!).slice(1).join(' ')}`);
  return ['user default off', ...lines, ''].join('\n');
}
