// Converts the questions of interrupt() to approvals, and decisions to the values that interrupt() returns.
import type { Interrupt } from '@langchain/langgraph';
import { z } from 'zod';
import { clip } from '../../base/clip.js';
import { compileSchema } from '../../base/json/schema.js';
import type { Decision } from '../../core/adapter/index.js';
import { withEntries } from './values.js';

const MAX_TEXT = 80;

/** The approval key: the question's text and part of its id, since a graph may ask the same question again. */
export function keyOf(question: Interrupt): string {
  const line = textOf(question)
    .replace(/[\s\p{Cc}]+/gu, ' ')
    .trim();
  return `${clip(line, MAX_TEXT)} (${question.id!.slice(0, 8)})`.trim();
}

export const textOf = ({ value }: Interrupt): string =>
  typeof value === 'string' ? value : (JSON.stringify(value, withEntries) ?? '');

/** The value for interrupt(), or why the decision does not provide one that fits the question's `responseSchema`. */
export type Answer = { readonly value: unknown } | { readonly problem: string };

/** The schema for the approver's `data`. The data is optional, since the approver's note may be the answer instead. */
export function dataSchemaOf(question: Interrupt): z.ZodType | undefined {
  const schema = jsonSchemaOf(question);
  return schema && z.unknown().meta(schema);
}

export function answerOf(question: Interrupt, decision: Decision): Answer {
  const schema = jsonSchemaOf(question);
  const candidates = isReview(question)
    ? reviewsOf(question, decision)
    : candidatesOf(decision, schema?.type === 'boolean');
  const problem = isReview(question) ? problemOfReview(question, candidates[0]) : undefined;
  if (problem !== undefined) return { problem };
  if (schema === undefined) return { value: candidates[0] };
  const problemsOf = compileSchema(JSON.stringify(schema));
  const fitting = candidates.findIndex((value) => problemsOf(value).length === 0);
  return fitting < 0 ? { problem: problemsOf(candidates[0]).join('; ') } : { value: candidates[fitting] };
}

/** Whether a refusal may resume the node. It could skip its question, and only a tool call can then be stopped. */
export const expectsRefusal = (question: Interrupt): boolean =>
  isReview(question) && compileSchema(JSON.stringify(jsonSchemaOf(question) ?? {}))({ type: 'reject' }).length === 0;

/** Whether an answer forbids what was proposed. The data or note of an approval can. */
export const declines = (question: Interrupt, answer: unknown): boolean =>
  isReview(question) ? verdictsIn(question, answer).some(({ type }) => type !== 'approve') : answer === false;

/** LangChain's humanInTheLoopMiddleware asks about one tool call, or about a batch. It needs a verdict for each. */
export function isReview(question: Interrupt): boolean {
  const { type, tool_call_id } = Object(question.value);
  const isAboutOneCall = type === 'tool_approval' && tool_call_id !== undefined && jsonSchemaOf(question) !== undefined;
  return isAboutOneCall || batchOf(question) !== undefined;
}

function batchOf({ value }: Interrupt): unknown[] | undefined {
  const { actionRequests, reviewConfigs } = Object(value);
  return Array.isArray(actionRequests) && Array.isArray(reviewConfigs) ? actionRequests : undefined;
}

function reviewsOf(question: Interrupt, { approved, data, comment }: Decision): unknown[] {
  if (approved && data !== undefined) return [data];
  const verdict = approved ? { type: 'approve' } : { type: 'reject', ...(comment && { message: comment }) };
  const batch = batchOf(question);
  const noted = approved && comment?.trimStart().startsWith('{') ? [...parsed(comment), comment] : undefined;
  return noted ?? [batch === undefined ? verdict : { decisions: batch.map(() => verdict) }];
}

const verdictsIn = (question: Interrupt, answer: unknown): Record<string, unknown>[] =>
  [batchOf(question) === undefined ? answer : (Object(answer).decisions ?? [])].flat().map(Object);

/** The middleware would fail in every attempt, or would ignore the new arguments and run the original call. */
function problemOfReview(question: Interrupt, answer: unknown): string | undefined {
  const verdicts = verdictsIn(question, answer);
  if (verdicts.length !== (batchOf(question)?.length ?? 1)) return '`decisions` needs one entry for each call';
  const edits = verdicts.filter((each) => (each.args ?? each.editedAction ?? each.edited_action) !== undefined);
  return edits.some(({ type }) => type === 'approve') ? "only the type 'edit' changes a call" : undefined;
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
