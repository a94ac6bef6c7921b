// Reads a user's YAML or JSON file. Syntax and validation errors name the file, line and column.

import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { lineAndColumn, readJson } from '../../../base/json/parse.js';
import { findPath, readYaml, type Yaml } from '../../../base/json/yaml.js';
import { memoryProblem, requireMemory } from '../../../base/process/memory-budget.js';
import { readText } from './option-values.js';

/** The parser keeps an event for each key and value. */
const COST_OF_YAML_BYTE = 40;

interface Issue {
  readonly path: readonly string[];
  readonly message: string;
  readonly keys?: readonly string[];
}

export interface ReadDocument<T> {
  readonly text: string;
  readonly content: T;
  readonly notes: readonly string[];
}

/**
 * Reads and validates a file; '-' is stdin. `check` converts the parsed value, or throws INVALID_INPUT with `issues`.
 * `pathIn` maps an issue's path to its path in the file, if they differ.
 */
export function readDocument<T>(
  file: string,
  check: (value: unknown, text: string) => T,
  pathIn: (value: unknown, path: readonly string[]) => readonly string[] = (_, path) => path,
): ReadDocument<T> {
  const name = file === '-' ? 'stdin' : file;
  const text = readText(file === '-' ? 0 : file, name);
  const { value, notes } = parse(text, name);
  try {
    return { text, content: check(value, text), notes };
  } catch (error) {
    const issues = error instanceof MusterError ? (error.details.issues as Issue[] | undefined) : undefined;
    if (issues === undefined) throw error;
    const problems = issues.slice(0, 10).map(({ path, message, keys = [] }) => {
      const at = memoryProblem(text.length * COST_OF_YAML_BYTE)
        ? undefined
        : findPath(text, pathIn(value, [...path, ...keys.slice(0, 1)]));
      return `${at === undefined ? '' : `${lineAndColumn(text, at)}: `}${path.length === 0 ? '' : `${path.join('.')}: `}${message}`;
    });
    throw InvalidInput(name, problems.join('; '), { details: { issues } });
  }
}

/** Tries JSON first, because parsing it as YAML takes ten times as long. */
function parse(text: string, name: string): Yaml {
  if (text.trim() === '') throw InvalidInput(name, 'it is empty');
  const isJson = /\.json$/i.test(name);
  if (isJson || /^\s*[[{]/.test(text)) {
    const read = readJson(text);
    if ('value' in read) return { value: read.value, notes: [] };
    if (isJson) throw InvalidInput(name, read.problem);
  }
  requireMemory(name, text.length * COST_OF_YAML_BYTE);
  const read = readYaml(text);
  if ('problem' in read) throw InvalidInput(name, read.problem);
  return read;
}
