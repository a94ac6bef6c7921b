// Converts the questions of interrupt() to approvals, and decisions to the values that interrupt() returns.
import { types as is } from 'node:util';
import type { Interrupt } from '@langchain/langgraph';
import { z } from 'zod';
import type { Decision } from '../agent/durable/waits.js';
import { compileSchema } from '../base/json/schema.js';

const MAX_TEXT = 80;

/** The approval key: the question's text and part of its id, since a graph may ask the same question again. */
export function keyOf(question: Interrupt): string {
  const line = textOf(question)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  // Do not split a surrogate pair.
  const short = line.length > MAX_TEXT ? `${line.slice(0, MAX_TEXT - 1).replace(/[\ud800-\udbff]$/, '')}…` : line;
  return `${short} (${question.id!.slice(0, 8)})`.trim();
}

export const textOf = ({ value }: Interrupt): string =>
  typeof value === 'string' ? value : (JSON.stringify(value, withEntries) ?? '');

/** JSON shows every Map and Set as {}. */
const withEntries = (_: string, value: unknown): unknown => (is.isMap(value) || is.isSet(value) ? [...value] : value);

/** The value for interrupt(), or why the decision does not provide one that fits the question's `responseSchema`. */
export type Answer = { readonly value: unknown } | { readonly problem: string };

/** The schema for the approver's `data`. The data is optional, since the approver's note may be the answer instead. */
export function dataSchemaOf(question: Interrupt): z.ZodType | undefined {
  const schema = jsonSchemaOf(question);
  return schema && z.unknown().meta(schema);
}

export function answerOf(question: Interrupt, decision: Decision): Answer {
  const calls = reviewedCalls(question);
  if (calls !== undefined && !(decision.approved && decision.data !== undefined)) {
    const { approved, comment } = decision;
    const verdict = approved ? { type: 'approve' } : { type: 'reject', ...(comment && { message: comment }) };
    return { value: { decisions: calls.map(() => verdict) } };
  }
  if (calls !== undefined && decision.approved && [Object(decision.data).decisions].flat().some(hasIgnoredEdit))
    return { problem: "only the type 'edit' changes a call" };
  const schema = jsonSchemaOf(question);
  const candidates = candidatesOf(decision, schema?.type === 'boolean');
  if (schema === undefined) return { value: candidates[0] };
  const problemsOf = compileSchema(JSON.stringify(schema));
  const fitting = candidates.findIndex((value) => problemsOf(value).length === 0);
  return fitting < 0 ? { problem: problemsOf(candidates[0]).join('; ') } : { value: candidates[fitting] };
}

/** Whether the question declares an answer that means no. */
export function expectsRefusal(question: Interrupt): boolean {
  if (reviewedCalls(question) !== undefined) return true;
  const schema = jsonSchemaOf(question);
  return schema !== undefined && compileSchema(JSON.stringify(schema))(false).length === 0;
}

/** The middleware would ignore the new arguments, and run the original call. */
const hasIgnoredEdit = (verdict: Record<string, unknown> | undefined): boolean =>
  verdict?.type === 'approve' && (verdict.args ?? verdict.editedAction) !== undefined;

/** The tool calls of a question of LangChain's humanInTheLoopMiddleware, which needs a decision for each. */
function reviewedCalls({ value }: Interrupt): unknown[] | undefined {
  const { actionRequests, reviewConfigs } = Object(value);
  return Array.isArray(actionRequests) && Array.isArray(reviewConfigs) ? actionRequests : undefined;
}

/** The possible interpretations of a decision, most direct first. */
function candidatesOf({ approved, data, comment }: Decision, expectsBoolean: boolean): unknown[] {
  if (!approved) return [false];
  if (data !== undefined) return [data];
  if (comment === undefined) return [true];
  return [comment, ...parsed(comment), ...(expectsBoolean ? [true] : [])];
}

function parsed(note: string): unknown[] {
  try {
    return [JSON.parse(note)];
  } catch {
    return [];
  }
}

const jsonSchemaOf = ({ response_schema }: Interrupt) => response_schema as Record<string, unknown> | undefined;
