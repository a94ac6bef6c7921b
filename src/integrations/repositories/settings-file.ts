// Reads settings from YAML.
import type { z } from 'zod';
import { readFileText } from '../../base/files/read-file.js';
import { readYaml } from '../../base/json/yaml.js';
import { explain, problemsOf } from '../../base/validation/problems.js';

const MAX_FILE_BYTES = 1_000_000;

/** The settings, or why they cannot be used. */
export type ParsedSettings<T> = { readonly value: T } | { readonly problem: string };

/** Parses YAML and checks it against a schema. An empty document counts as an empty object. */
export function parseSettings<T>(schema: z.ZodType<T>, text: string): ParsedSettings<T> {
  const read = readYaml(text);
  if ('problem' in read) return read;
  const { data, error } = schema.safeParse(read.value ?? {}, { error: explain });
  return error === undefined ? { value: data } : { problem: problemsOf(error.issues.slice(0, 10)).join('; ') };
}

/** Like parseSettings(), for a file of at most 1 MB. */
export function readSettings<T>(schema: z.ZodType<T>, file: string): ParsedSettings<T> {
  const read = readFileText(file, MAX_FILE_BYTES);
  return 'problem' in read ? read : parseSettings(schema, read.text);
}
