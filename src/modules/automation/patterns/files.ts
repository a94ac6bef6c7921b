// The built-in patterns: the files in patterns/.
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { InvalidInput } from '../../../base/errors/errors.js';
import { readYaml } from '../../../base/json/yaml.js';
import { checkPattern } from './check.js';
import type { Pattern } from './contract.js';
import { PatternNotFound } from './errors.js';

const FOLDER = join(__dirname, '../../../../patterns');
const ENDING = '.yaml';

export const patternNames = (): readonly string[] =>
  readdirSync(FOLDER)
    .filter((file) => file.endsWith(ENDING))
    .map((file) => file.slice(0, -ENDING.length))
    .sort();

/** The YAML source of a built-in pattern. Throws PATTERN_NOT_FOUND. */
export function patternText(name: string): string {
  const names = patternNames();
  if (!names.includes(name)) throw PatternNotFound(name, names);
  return readFileSync(join(FOLDER, `${name}${ENDING}`), 'utf8');
}

export function patternOf(name: string): Pattern {
  const read = readYaml(patternText(name));
  if ('problem' in read) throw InvalidInput(`Pattern '${name}'`, read.problem);
  return checkPattern(read.value);
}
