// .muster/env.json: the addresses of the servers that `muster up` started.

import { existsSync } from 'node:fs';
import { dirname, join, parse } from 'node:path';
import { InvalidConfig } from '../errors/errors.js';
import { readFileText } from '../files/read-file.js';
import { isRecord } from '../is-record.js';
import { readJson } from '../json/parse.js';

/** Where `muster up` writes the addresses, for other terminals in that folder or below. */
export const SETTINGS_DIRECTORY = '.muster';
const SETTINGS_FILE = 'env.json';

export function settingsPath(directory: string): string {
  return join(directory, SETTINGS_DIRECTORY, SETTINGS_FILE);
}

/** Searches the directory and its parents, like git. */
export function findSettingsFile(directory: string): string | undefined {
  const { root } = parse(directory);
  for (let at = directory; ; at = dirname(at)) {
    const file = settingsPath(at);
    if (existsSync(file)) return file;
    if (at === root) return undefined;
  }
}

/** Throws INVALID_CONFIG. */
export function readSettingsFile(file: string): Record<string, unknown> {
  const text = readFileText(file);
  const read = 'problem' in text ? text : readJson(text.text);
  const problem = 'problem' in read ? read.problem : isRecord(read.value) ? undefined : 'it is not an object';
  if ('problem' in read || problem !== undefined)
    throw InvalidConfig(`${file} cannot be used: ${problem}; correct it, or remove it and run 'muster up' again`);
  const { AMQP_URL, REDIS_URL, MUSTER_POSTGRES_URL, MUSTER_PREFIX } = read.value as Record<string, unknown>;
  return { AMQP_URL, REDIS_URL, MUSTER_POSTGRES_URL, MUSTER_PREFIX };
}
