// The filter of a trigger: `when.types` and `when.match`. Pure functions.
//
// A path that crosses a list reads every item, and a comparison holds if it holds for one of them.
import { canonical } from '../../../base/json/digest.js';
import { show } from '../../../base/names.js';
import { type Expression, expressionsIn, parseExpression, type Scope, valueAt } from '../patterns/template.js';
import { TRUTH } from '../patterns/truth.js';
import type { EventTrigger } from './contract.js';

type When = EventTrigger['when'];
export type Path = readonly string[];

/** An operand of `&&`. With a method, `compared.with` is its argument. */
export interface Clause extends Expression {
  readonly method?: 'startsWith' | 'endsWith' | 'includes' | undefined;
}

const METHOD = /^([^']+)\.(startsWith|endsWith|includes)\((.+)\)$/;
/** An operator is outside a string if an even number of quotes follows it. */
const [OR, AND] = ['\\|\\|', '&&'].map((operator) => new RegExp(`${operator}(?=(?:[^']*'[^']*')*[^']*$)`)) as [
  RegExp,
  RegExp,
];

/** `labels[].name` and `labels.*.name` mean `labels.name`, and `labels[0]` means `labels.0`. */
const plain = (path: string): string => path.replace(/\[\*?\]|\.\*(?![\w-])/g, '').replace(/\[(\d+)\]/g, '.$1');
export const pathOf = (text: string): Path => plain(text).split('.');

function parseClause(given: string): Clause | undefined {
  const text = given.trim().replace(/^[^']*/, plain);
  const [, subject, method, argument] = METHOD.exec(text) ?? [];
  const expression = parseExpression(method === undefined ? text : `${subject} == ${argument}`);
  if (method !== undefined && method !== 'includes' && typeof expression?.compared?.with !== 'string') return undefined;
  return expression && { ...expression, method: method as Clause['method'] };
}

/** The alternatives of a condition, each with the clauses that must all hold. A string is a clause that is invalid. */
export const parseCondition = (condition: string): (Clause | string)[][] =>
  [...expressionsIn(condition)]
    .flatMap((text) => text.split(OR))
    .map((alternative) => alternative.split(AND).map((text) => parseClause(text) ?? text.trim()));

function valuesAt(value: unknown, path: Path): readonly unknown[] {
  const [name, ...rest] = path;
  if (name === undefined) return Array.isArray(value) ? value : [value];
  const inner = valueAt(value, [name]);
  if (inner === undefined && Array.isArray(value) && !/^\d+$/.test(name))
    return value.flatMap((item) => valuesAt(item, path));
  return valuesAt(inner, rest);
}

const isSet = (value: unknown): boolean => value !== undefined && value !== null;

function holds({ not, paths, fallback, compared, method }: Clause, scope: Scope): boolean {
  const path = paths.find((one) => isSet(valueAt(scope, one)) || valuesAt(scope, one).some(isSet)) ?? paths[0]!;
  const found = valuesAt(scope, path);
  const usesFallback = fallback !== undefined && !isSet(valueAt(scope, path)) && !found.some(isSet);
  const [whole, values] = usesFallback ? [fallback.value, [fallback.value]] : [valueAt(scope, path), found];
  if (compared === undefined) return (isSet(whole) ? TRUTH.isTrue(whole) : values.some(TRUTH.isTrue)) !== not;
  const { isEqual, with: wanted } = compared;
  let isFound: boolean;
  if (method === 'startsWith' || method === 'endsWith' || (method === 'includes' && typeof whole === 'string'))
    isFound = values.some((value) => typeof value === 'string' && value[method](String(wanted)));
  else isFound = wanted === null ? !isSet(whole) && !values.some(isSet) : values.includes(wanted);
  return (isFound === isEqual) !== not;
}

/** `*` stands for any text, and `\*` for an asterisk. Takes linear time, since the sender chooses the text. */
function fits(pattern: string, text: string): boolean {
  if (pattern === text) return true;
  const [first, ...parts] = pattern.split(/(?<!\\)\*/).map((part) => part.replaceAll('\\*', '*'));
  const last = parts.pop();
  if (last === undefined) return text === first;
  if (!text.startsWith(first!)) return false;
  let at = first!.length;
  for (const part of parts) {
    const found = text.indexOf(part, at);
    if (found < 0) return false;
    at = found + part.length;
  }
  return text.length - last.length >= at && text.endsWith(last);
}

const isWanted = (choice: unknown, value: unknown): boolean =>
  typeof choice === 'string' && typeof value === 'string' ? fits(choice, value) : choice === (value ?? null);

const OF_MESSAGE = /^delivery\.(headers\.|cloudevent\.|properties\.|routing_key$|exchange$)/;

/** The paths of a filter object start inside the event, except those that name the rest of a queue's message. */
export const inScope = (when: When, path: string): Path =>
  'queue' in when && OF_MESSAGE.test(path) ? pathOf(path) : ['event', ...pathOf(path)];

/** Why the filter rejects a delivery, if it does. The reason includes no value of the event, since viewers read it. */
export function mismatch(when: When, type: string | undefined, scope: Scope): string | undefined {
  if ('webhook' in when) {
    if (when.webhook === 'github' && type === 'ping') return "it is GitHub's ping";
    if (when.webhook === 'slack' && type === 'url_verification') return "it is Slack's check of the URL";
    if (when.types?.some((wanted) => isWanted(wanted, type)) === false)
      return `its type is ${type === undefined ? 'missing' : show(type)}, not ${when.types.join(' or ')}`;
  }
  const { match = {} } = when;
  if (typeof match === 'string') {
    const isTrue = parseCondition(match).some((all) =>
      all.every((one) => typeof one !== 'string' && holds(one, scope)),
    );
    return isTrue || match === 'true' ? undefined : `${match} is false`;
  }
  for (const [path, wanted] of Object.entries(match)) {
    const choices = [wanted].flat();
    if (!valuesAt(scope, inScope(when, path)).some((value) => choices.some((choice) => isWanted(choice, value))))
      return `${path} is not ${choices.map(canonical).join(' or ')}`;
  }
  return undefined;
}

/** The paths in the scope that a filter reads. */
export function pathsOfFilter(when: When): Path[] {
  const { match = {} } = when;
  if (typeof match !== 'string') return Object.keys(match).map((path) => inScope(when, path));
  return parseCondition(match).flatMap((all) => all.flatMap((one) => (typeof one === 'string' ? [] : one.paths)));
}
