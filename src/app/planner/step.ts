// Evaluates the templates of a plan's step against the ends of earlier steps.
import { MAX_SUBTASKS } from '../../core/workflows/engine/waits.js';
import {
  type Expression,
  expressionsIn,
  fill,
  holds,
  parseExpression,
  type Scope,
  valueAt,
} from '../../modules/automation/patterns/template.js';
import { TRUTH } from '../../modules/automation/patterns/truth.js';
import type { PlanStep, StepReport } from './contract.js';

export type End = Pick<StepReport, 'status' | 'error'> & { readonly result?: unknown };
/** By step. */
export type Ends = Map<string, End>;

export const scopeOf = (ends: Ends): Scope => ({
  steps: Object.fromEntries([...ends].map(([name, { result = null }]) => [name, result])),
});

const expressionsOf = (value: unknown): Expression[] => [...expressionsIn(value)].map((text) => parseExpression(text)!);

export const stepsReadBy = (value: unknown): string[] =>
  expressionsOf(value).flatMap(({ paths }) =>
    paths.flatMap(([first, name]) => (first === 'steps' && name ? [name] : [])),
  );

/** The input of each task of a step, or the reason why the step cannot run. */
export function inputsOf({ each, input = {} }: PlanStep, scope: Scope): readonly unknown[] | string {
  if (each === undefined) return [fill(input, scope)];
  const items = fill(each, scope);
  if (!Array.isArray(items)) return `'each' must be a list, but is ${JSON.stringify(items).slice(0, 100)}`;
  if (items.length > MAX_SUBTASKS) return `'each' has ${items.length} items, but the limit is ${MAX_SUBTASKS}`;
  return items.map((item, index) => fill(input, { ...scope, item, index: index + 1 }));
}

export const resultOf = (step: PlanStep, results: readonly unknown[]): unknown =>
  step.each === undefined ? results[0] : results;

/**
 * A step is skipped if its condition is false, or if it relies on a result that does not exist. It may still ask whether
 * a step was skipped (`== null`), fall back to another step (`??`), or take a whole result as its input.
 */
export function isSkipped({ when, each, input, after = [] }: PlanStep, ends: Ends): boolean {
  const scope = scopeOf(ends);
  const wasSkipped = (name: string): boolean => ends.get(name)?.status === 'skipped';
  const hasValue = ({ paths }: Expression): boolean => paths.some((path) => (valueAt(scope, path) ?? null) !== null);
  const isWhole = ({ paths }: Expression): boolean => paths.every((path) => path.length === 2);
  const lacksResult = (expression: Expression): boolean =>
    !hasValue(expression) &&
    expression.paths.some(([first, name]) => first === 'steps' && wasSkipped(name!)) &&
    !(isWhole(expression) && expression.compared?.with === null);
  const isPassedOn = (expression: Expression): boolean =>
    isWhole(expression) && !expression.not && expression.compared === undefined;
  // A verdict that is absent differs from every value, which is no reason to continue.
  const differsByAbsence = (expression: Expression): boolean =>
    !hasValue(expression) && (expression.compared?.with ?? null) !== null;
  const read = stepsReadBy([when, each, input]);
  return (
    after.some((name) => wasSkipped(name) && !read.includes(name)) ||
    expressionsOf([when, each]).some(lacksResult) ||
    expressionsOf(when).some(differsByAbsence) ||
    expressionsOf(input).some((expression) => lacksResult(expression) && !isPassedOn(expression)) ||
    (when !== undefined && !holds(when, scope, TRUTH))
  );
}
