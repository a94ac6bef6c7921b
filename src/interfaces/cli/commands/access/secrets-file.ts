// RabbitMQ and Redis passwords for `muster access`. They come from a file that only its owner can read, to which
// generated passwords are added, or from environment variables, as is usual in clusters.
import { randomBytes } from 'node:crypto';
import { chmodSync, chownSync, existsSync, realpathSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { z } from 'zod';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { readJson } from '../../../../base/json/parse.js';
import { fromEnvironment, withoutLineEnd } from '../../../../base/process/config.js';
import { validate } from '../../../../base/validation/validate.js';
import { list } from '../../../../base/wording.js';
import type { Passwords } from '../../../../modules/tenancy/server-users/definitions.js';
import { readText } from '../../input/option-values.js';
import { withFileLock } from './file-lock.js';

export interface Secrets {
  /** The file, or 'the environment'. For messages. */
  readonly place: string;
  readonly passwords: Passwords;
  /** Writes new passwords to the file. */
  saveNew(): void;
}

type Users = readonly { readonly name: string }[];

/** The environment variable for a user's password: `muster.pool.web` -> MUSTER_POOL_WEB_PASSWORD. */
export const variableOf = (user: string): string => `${user.toUpperCase().replaceAll(/[^A-Z0-9]/g, '_')}_PASSWORD`;

/**
 * Without a file, generated passwords could not be saved, so all must be in the environment. Rejects with INVALID_INPUT
 * if any are missing. Commands that generate passwords for one file take turns, or each would set its own.
 */
export async function withSecrets<T>(
  file: string | undefined,
  users: Users,
  { isDryRun }: { readonly isDryRun: boolean },
  work: (secrets: Secrets) => T | Promise<T>,
): Promise<T> {
  if (file === undefined) return work(secretsFromEnvironment(users));
  const run = () => work(secretsFromFile(file, users));
  const known = readSecrets(file);
  return isDryRun || users.every(({ name }) => Object.hasOwn(known, name)) ? run() : withFileLock(file, run);
}

function secretsFromEnvironment(users: Users): Secrets {
  const variables = users.map(({ name }) => variableOf(name));
  const twice = variables.find((one, i) => variables.indexOf(one) !== i);
  if (twice !== undefined)
    throw InvalidInput('The roster', `the passwords of two of its users would both be in ${twice}; rename one of them`);
  const missing = variables.filter((one) => !fromEnvironment(one));
  if (missing.length > 0)
    throw InvalidInput(
      'The environment',
      `${list(missing, 5)} not set; set them, or use --secrets with a file, to which generated passwords are added`,
    );
  const passwords = Object.fromEntries(users.map(({ name }) => [name, fromEnvironment(variableOf(name))!]));
  return { place: 'the environment', passwords, saveNew: () => undefined };
}

function secretsFromFile(file: string, users: Users): Secrets {
  const known = readSecrets(file);
  const missing = users.filter(({ name }) => !Object.hasOwn(known, name));
  const created = missing.map(({ name }) => [name, randomBytes(24).toString('hex')] as const);
  const passwords = { ...known, ...Object.fromEntries(created) };
  const saveNew = (): void => {
    if (created.length > 0) writePrivateFile(file, `${JSON.stringify(passwords, undefined, 2)}\n`);
  };
  return { place: file, passwords, saveNew };
}

const passwords = z.record(
  z.string(),
  z
    .string({ error: 'must be a quoted string' })
    .refine((text) => text.trim() !== '', 'must not be empty')
    .overwrite(withoutLineEnd),
);

/** Throws INVALID_INPUT if the file is not valid, so that it is not overwritten. */
function readSecrets(file: string): Record<string, string> {
  if (!existsSync(file)) return {};
  const text = readText(file, file);
  const read = readJson(text);
  if ('problem' in read)
    throw InvalidInput(
      file,
      `${read.problem}; correct it, or use another file with --rotate, which sets new passwords for all users`,
    );
  return validate(passwords, read.value, file);
}

/**
 * Writes a file atomically. A new file is readable only by its owner. An existing file keeps its owner, its group and
 * their permissions, and other users lose access.
 */
export function writePrivateFile(file: string, content: string): void {
  const before = statSync(file, { throwIfNoEntry: false });
  // For a symbolic link, replace the target and keep the link.
  const target = before === undefined ? file : realpathSync(file);
  const fresh = `${target}.${randomBytes(6).toString('hex')}`;
  try {
    writeFileSync(fresh, content, { mode: 0o600, flag: 'wx', flush: true });
    if (before !== undefined) {
      // Only root can change the owner of a file.
      if (process.getuid?.() === 0) chownSync(fresh, before.uid, before.gid);
      chmodSync(fresh, before.mode & 0o770);
    }
    renameSync(fresh, target);
  } catch (error) {
    rmSync(fresh, { force: true });
    throw InvalidInput(file, `it cannot be written (${(error as Error).message})`, { cause: error });
  }
}
