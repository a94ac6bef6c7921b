// Converts between what a control displays and a JSON value. Text that would change on the way is refused. Pure functions.
import { indentedJson, type ReadJson, readJson, roundedNumberIn } from '../../../base/json/parse.js';

export function isJson(text: string): boolean {
  try {
    JSON.parse(text);
    return true;
  } catch {
    return false;
  }
}

export function jsonIn(text: string): ReadJson {
  const read = readJson(text);
  if ('problem' in read && !isJson(text)) return { problem: `This is not valid JSON: ${read.problem}` };
  const rounded = roundedNumberIn(text);
  return rounded === undefined ? read : { problem: rounded };
}

const NUMBER = /^[+-]?(\d+\.?\d*|\.\d+)(e[+-]?\d+)?$/i;

/** Also accepts spellings that JSON does not, such as '.5' and '05'. */
export function numberIn(typed: string): ReadJson {
  const text = typed.trim();
  if (!NUMBER.test(text)) return { problem: 'This is not a number.' };
  const isRounded = roundedNumberIn(text.replace(/^[+-]?/, '0')) !== undefined;
  return isRounded
    ? { problem: `This has too many digits: it would become ${Number(text)}.` }
    : { value: Number(text) };
}

const isMeantAsJson = (text: string): boolean => /^\s*["[{]/.test(text) || isJson(text);

/** For a field without a single type: JSON, or else a string without quotes. */
export const anyIn = (text: string): ReadJson => (isMeantAsJson(text) ? jsonIn(text) : { value: text });

/** The inverse of anyIn(). */
export const anyText = (value: unknown): string =>
  typeof value === 'string' && value.trim() !== '' && !isMeantAsJson(value) ? value : JSON.stringify(value, null, 2);

/** A message for reading. It is indented only if that changes no value. */
export const messageText = (body: string): string => (roundedNumberIn(body) === undefined ? indentedJson(body) : body);
