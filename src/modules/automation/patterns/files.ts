// The built-in patterns: the files in patterns/.
import { InvalidInput } from '../../../base/errors/errors.js';
import { readYaml } from '../../../base/json/yaml.js';
import { checkPattern } from './check.js';
import type { Pattern } from './contract.js';
import { PatternNotFound } from './errors.js';
import { PATTERN_TEXTS } from './texts.js';

export const patternNames = (): readonly string[] => Object.keys(PATTERN_TEXTS).sort();

/** The YAML source of a built-in pattern. Throws PATTERN_NOT_FOUND. */
export function patternText(name: string): string {
  const names = patternNames();
  if (!names.includes(name)) throw PatternNotFound(name, names);
  return PATTERN_TEXTS[name]!;
}

export function patternOf(name: string): Pattern {
  const read = readYaml(patternText(name));
  if ('problem' in read) throw InvalidInput(`Pattern '${name}'`, read.problem);
  return checkPattern(read.value);
}
