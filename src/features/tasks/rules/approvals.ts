// What a handler says about the approvals that it asks for: how risky each is, and a question for people. Pure functions.
import type { ApprovalAnswer, RequestedApproval, WaitingForApproval } from '../store-types.js';

/** These begin the names under which the two are among the effects of the task, as JSON. */
export const RISK = '#risk:';
export const QUESTION = '#question:';
export const SCHEMA = '#schema:';
/** The key among the effects of a task that lists the approvals which its handler waits for. */
export const REQUESTED = '#requested';

/** The value of REQUESTED: each key, and when it expires or 0. */
export const requestList = (approvals: readonly RequestedApproval[]): string =>
  JSON.stringify(approvals.map(({ key, until = 0 }) => [key, until]));

/** The keys among the effects that describe these approvals, each with its JSON, or '' if it has no value. */
export const requestFields = (approvals: readonly RequestedApproval[]): [key: string, json: string][] =>
  approvals.flatMap(({ key, question, risk, schema }) => [
    [QUESTION + key, JSON.stringify(question) ?? ''],
    [RISK + key, JSON.stringify(risk) ?? ''],
    [SCHEMA + key, JSON.stringify(schema) ?? ''],
  ]);

/** The fields that an approver adds to a StoredAnswer, as JSON that begins with a comma; '' if there are none. */
export function answerFields({ note, by, data }: ApprovalAnswer): string {
  const fields = JSON.stringify({ note, by, data }).slice(1, -1);
  return fields === '' ? '' : `,${fields}`;
}

/** An answer among the effects of a task, under '#approval:<key>' or '#refusal:<key>'. Format 1 has only `at` and `note`. */
export interface StoredAnswer {
  /** ms since 1970. */
  readonly at: number;
  readonly note?: string;
  readonly by?: string;
  readonly data?: unknown;
  /** What the approver was asked. */
  readonly asked?: { readonly question: string | null; readonly risk: number | null };
}

/**
 * `approvals`: their keys; empty: the one before the task runs. `risks` and `questions`: as JSON, in the same order; '' or undefined:
 * unknown.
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
