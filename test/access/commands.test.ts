// The Redis ACLs must allow every command that the sources call, or a new command fails in production.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { Redis } from 'ioredis';
import { CLUSTER_COMMANDS, COMMANDS, MORE_COMMANDS } from '../../src/modules/tenancy/server-users/redis-users.js';

const src = path.resolve(__dirname, '../../src');
const known = new Set(new Redis({ lazyConnect: true }).getBuiltinCommands());
/** Unrelated methods that share a name with a Redis command. */
const OTHERS = new Set([
  'append',
  'reset',
  'object',
  'keys',
  'watch',
  'shutdown',
  'sort',
  'command',
  'digest',
  'discard',
  'restore',
  'save',
  'memory',
  'expire',
]);
const WITHOUT = /^(samples\/reference|interfaces\/(local|testing|cli\/commands\/access))\//;

function commandsOf(file: string): string[] {
  const text = readFileSync(path.join(src, file), 'utf8');
  const called = [...text.matchAll(/redis\.p?call\(\s*'([A-Za-z]+)'/g)].map((match) => match[1]!.toLowerCase());
  if (file.endsWith('.lua')) return called;
  // Neither a comment nor the import of a store makes a file a client of Redis.
  if (!/redis|pipeline/i.test(text.replace(/^\s*(\/\/|\/?\*).*$|redis-store\.js/gm, ''))) return [];
  const methods = [...text.matchAll(/\.([a-z]+)\(/g)].map((match) => match[1]!);
  return methods.filter((name) => known.has(name) && !OTHERS.has(name));
}

it('the ACLs can grant every command that stores and scripts use', () => {
  const given = new Set([...COMMANDS, ...MORE_COMMANDS, ...CLUSTER_COMMANDS].map((command) => command.split('|')[0]));
  const files = (readdirSync(src, { recursive: true }) as string[]).filter(
    (file) => /\.(ts|lua)$/.test(file) && !WITHOUT.test(file),
  );
  const missing = files.flatMap((file) =>
    commandsOf(file)
      .filter((name) => !given.has(name))
      .map((name) => `${file}: ${name}`),
  );
  expect(files.flatMap(commandsOf).length).toBeGreaterThan(300);
  expect(missing).toEqual([]);
});

it('no granted command reaches beyond the keys of an installation', () => {
  const dangerous = [
    'flushall',
    'flushdb',
    'keys',
    'config|set',
    'debug',
    'shutdown',
    'replicaof',
    'migrate',
    'acl',
    'script',
    'monitor',
  ];
  expect([...COMMANDS, ...MORE_COMMANDS].filter((command) => dangerous.includes(command))).toEqual([]);
});
