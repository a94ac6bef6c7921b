// Formats zod issues: which field is invalid, and what is allowed.

import type { z } from 'zod';
import { clip } from '../clip.js';
import { show } from '../names.js';
import { type Alternatives, unknownName } from './closest.js';

type Issue = z.core.$ZodRawIssue;

const MAX_KEYS = 50;
const MAX_KEY_LENGTH = 80;

/** The input chooses its keys, and a refusal must not repeat megabytes of them. */
export const shownKeys = (keys: readonly PropertyKey[]): string[] =>
  keys.slice(0, 2 * MAX_KEYS).map((key) => clip(String(key), MAX_KEY_LENGTH));

/** For `schema.safeParse(value, { error: explain })`. A message that the schema itself defines wins. */
export function explain(issue: Issue): string | undefined {
  if (issue.code === 'unrecognized_keys') return unknownFields(issue.keys, issue.inst);
  if (issue.code === 'invalid_key') return ofKey(show(issue.input), problemsOf(issue.issues).join('; '));
  if (issue.code === 'invalid_union') return ofBranch(issue.errors);
  if (issue.code === 'invalid_type' && issue.input === undefined) return 'is missing';
  return undefined;
}

export function unknownFields(keys: readonly string[], schema: unknown, alternatives?: Alternatives): string {
  const known = fieldsOf(schema);
  const named = keys.slice(0, MAX_KEYS).map((key) => unknownName(key, known, alternatives));
  return named.join('; ') + (keys.length > MAX_KEYS ? `; and ${keys.length - MAX_KEYS} more` : '');
}

/** One string per issue, such as 'constraints.timeout: must be ...'. */
export function problemsOf(issues: readonly z.core.$ZodIssue[]): string[] {
  return issues.map(({ code, path: full, message }) => {
    // The message of an invalid key names it. Redaction would take 'inputTokens: ...' for a secret.
    const path = code === 'invalid_key' ? full.slice(0, -1) : full;
    return path.length === 0 ? message : `${shownKeys(path).join('.')}: ${message}`;
  });
}

const ofKey = (key: string, problem: string): string =>
  problem.includes(key) ? problem : `the key ${key} is invalid (${problem})`;

function fieldsOf(schema: unknown): string[] {
  return Object.keys((schema as Partial<z.ZodObject> | undefined)?.shape ?? {});
}

/** For a union, reports the problem of the branch whose type matches, which is more useful than "invalid". */
function ofBranch(branches: readonly (readonly z.core.$ZodIssue[])[]): string | undefined {
  const ofItsKind = branches.filter(
    (issues) => !issues.some((one) => one.path.length === 0 && one.code === 'invalid_type'),
  );
  return ofItsKind.length === 1 ? problemsOf(ofItsKind[0]!).join('; ') : undefined;
}
