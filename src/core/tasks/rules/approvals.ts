// The stored form of a handler's approval requests (risk, question and schema) and of their answers. Pure functions.

import { APPROVAL, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { ApprovalAnswer } from '../../queue/task/store-types.js';
import type { RequestedApproval } from '../effects/store.js';
import type { WaitingForApproval } from '../queries/store.js';

/** The maximum length of a question. An approver sends it back with the decision, in a body of 1 MiB by default. */
export const MAX_QUESTION = 250_000;

/** Prefixes of the effect keys under which these values are stored as JSON. */
export const RISK = '#risk:';
export const QUESTION = '#question:';
export const SCHEMA = '#schema:';
/** The effect key that lists the approvals a handler is waiting for. */
export const REQUESTED = '#requested';

/** The value of REQUESTED: each key with its expiry time, or 0 for none. */
export const requestList = (approvals: readonly RequestedApproval[]): string =>
  JSON.stringify(approvals.map(({ key, until = 0 }) => [key, until]));

/** The effect keys that describe these approvals, each with its JSON value, or '' if unset. */
export const requestFields = (approvals: readonly RequestedApproval[]): [key: string, json: string][] =>
  approvals.flatMap(({ key, question, risk, schema }) => [
    [QUESTION + key, JSON.stringify(question) ?? ''],
    [RISK + key, JSON.stringify(risk) ?? ''],
    [SCHEMA + key, JSON.stringify(schema) ?? ''],
  ]);

/** The fields that an approver adds to a StoredAnswer, as a JSON fragment with a leading comma, or '' if none. */
export function answerFields({ note, by, data }: ApprovalAnswer): string {
  const fields = JSON.stringify({ note, by, data }).slice(1, -1);
  return fields === '' ? '' : `,${fields}`;
}

/** Those of a task's effect keys that hold a StoredAnswer, sorted, so refusals come last. */
export const answerKeysIn = (effects: Iterable<string>): string[] =>
  [...effects].filter((key) => key.startsWith(`${APPROVAL}:`) || key.startsWith(`${REFUSAL}:`)).sort();

/** An answer, stored as the effect '#approval:<key>' or '#refusal:<key>'. Format 1 has only `at` and `note`. */
export interface StoredAnswer {
  /** Unix time in ms. */
  readonly at: number;
  readonly note?: string;
  readonly by?: string;
  readonly data?: unknown;
  /** The question and risk that the approver was shown. */
  readonly asked?: { readonly question: string | null; readonly risk: number | null };
}

/**
 * `approvals` lists the approval keys, and is empty for the approval required before the task starts. `risks` and
 * `questions` are JSON values in the same order; '' or undefined means unknown.
 */
export function aboutApprovals(
  approvals: readonly string[],
  risks: readonly (number | string | undefined)[],
  questions: readonly (string | undefined)[] = [],
): Pick<WaitingForApproval, 'risks' | 'questions'> {
  const keys = approvals.length === 0 ? [''] : approvals;
  const known = <T>(values: readonly (number | string | undefined)[]): Readonly<Record<string, T>> | undefined => {
    const entries = keys.flatMap((key, i) => {
      const value = values[i];
      return value === undefined || value === '' ? [] : [[key, JSON.parse(String(value)) as T] as const];
    });
    return entries.length === 0 ? undefined : Object.fromEntries(entries);
  };
  const [byRisk, byQuestion] = [known<number>(risks), known<string>(questions)];
  return { ...(byRisk && { risks: byRisk }), ...(byQuestion && { questions: byQuestion }) };
}
