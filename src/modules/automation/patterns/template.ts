// Templates in patterns, such as ${steps.review.approved}, ${!steps.review.approved}, ${steps.revise ?? steps.draft}
// and
// ${steps.vote.decision == 'approved'}. Templates only read values, and never execute code. ${'$'} is a literal dollar
// sign, so ${'$'}{HOME} yields the string ${HOME}.
import { changesNumber } from '../../../base/json/parse.js';
import { mapValues } from '../../../base/objects.js';
import { TRUTH, type Truth } from './truth.js';

/** The values that a template can read, by the first segment of its path. */
export type Scope = Readonly<Record<string, unknown>>;

export interface Expression {
  readonly not: boolean;
  /** The first path that has a value is used. */
  readonly paths: readonly (readonly string[])[];
  /** Written after the last `??`. */
  readonly fallback?: { readonly value: unknown };
  readonly compared?: { readonly isEqual: boolean; readonly with: unknown };
}

/**
 * '$${' and '\${' cannot be the escape: they are a dollar sign or a backslash before a template, as in
 * '$${input.price}'.
 */
const DOLLAR = "'$'";
const PART = /\$\{([^}]*)\}/g;
const WHOLE = /^\$\{([^}]*)\}$/;
const LITERAL = String.raw`'[^']*'|-?\d+(?:\.\d+)?|true|false|null`;
const EXPRESSION = new RegExp(
  String.raw`^(!?)\s*([\w.-]+(?:\s*\?\?\s*[\w.-]+)*?)(?:\s*\?\?\s*(${LITERAL}))?(?:\s*(==|!=)\s*(${LITERAL}))?$`,
);

/** Any other string would always be true. With several templates, at least one must be true. */
export const CONDITION = /^((\$\{[^}'][^}]*\})+|true|false)$/;

/** undefined: the string is not a valid expression. */
export function parseExpression(text: string): Expression | undefined {
  const [, not, paths, fallback, operator, literal] = EXPRESSION.exec(text.trim()) ?? [];
  if (paths === undefined) return undefined;
  return {
    not: not === '!',
    paths: paths.split('??').map((path) => path.trim().split('.')),
    ...(fallback !== undefined && { fallback: { value: literalOf(fallback) } }),
    ...(operator === undefined ? {} : { compared: { isEqual: operator === '==', with: literalOf(literal!) } }),
  };
}

/** A number that a double cannot hold is a string, as it is in the body of a delivery. */
function literalOf(literal: string): unknown {
  if (literal.startsWith("'")) return literal.slice(1, -1);
  return /\d/.test(literal) && changesNumber(literal) ? literal : JSON.parse(literal);
}

/** The expressions in a value, at any depth, without escaped dollar signs. */
export function* expressionsIn(value: unknown): Generator<string> {
  if (typeof value === 'string') {
    for (const [, text] of value.matchAll(PART)) if (text !== DOLLAR) yield text!;
  } else if (typeof value === 'object' && value !== null)
    for (const inner of Object.values(value)) yield* expressionsIn(inner);
}

/** Evaluates the templates in a value. A string that consists of a single template becomes the value that it reads. */
export function fill(value: unknown, scope: Scope, truth = TRUTH): unknown {
  if (typeof value === 'string') {
    const whole = WHOLE.exec(value)?.[1];
    if (whole !== undefined) return evaluate(whole, scope, truth) ?? null;
    return value.replace(PART, (_, text: string) => textOf(evaluate(text, scope, truth)));
  }
  if (Array.isArray(value)) return value.map((item) => fill(item, scope, truth));
  if (typeof value !== 'object' || value === null) return value;
  return mapValues(value, (inner) => fill(inner, scope, truth));
}

/**
 * With several templates, at least one must be true. Evaluated together, they would form a string such as 'falsefalse'.
 */
export const holds = (condition: string, scope: Scope, truth: Truth): boolean =>
  (condition.match(PART) ?? [condition]).some((part) => truth.isTrue(fill(part, scope, truth)));

function evaluate(text: string, scope: Scope, truth: Truth): unknown {
  if (text === DOLLAR) return '$';
  const { not, paths, fallback, compared } = parseExpression(text)!;
  let value: unknown;
  for (const path of paths) {
    value = valueAt(scope, path);
    if (value !== undefined && value !== null) break;
  }
  value ??= fallback?.value;
  if (compared !== undefined) value = ((value ?? null) === compared.with) === compared.isEqual;
  return not ? truth.not(value) : value;
}

export const valueAt = (value: unknown, path: readonly string[]): unknown =>
  path.reduce<unknown>(
    (at, name) => (typeof at === 'object' && at !== null && Object.hasOwn(at, name) ? (at as Scope)[name] : undefined),
    value,
  );

export const textOf = (value: unknown): string =>
  value === undefined || value === null ? '' : typeof value === 'string' ? value : JSON.stringify(value);
