// Reads the beginning of a JSON text, as a chat does with the input of a tool call that is still being written.
import { tryParse } from '../../../base/json/text.js';

/** A string, which may lack its end; a number or literal; or punctuation. */
const TOKEN = /"((?:[^"\\]+|\\u[\da-fA-F]{4}|\\[^u])*)("|.*$)|[\w.+-]+|\S/gs;
const NUMBER = /^-?\d+(\.\d+)?([eE][+-]?\d+)?/;

/** Undefined if the text has no value yet, or is not JSON. */
export function partialJson(text: string): unknown {
  let closers = '';
  let isKey = false;
  /** The text up to `end`, followed by `rest`, is complete. */
  let [end, rest] = [0, ''];
  for (const { 0: token, 1: content, index } of text.matchAll(TOKEN)) {
    if (token === ':' || token === ',') isKey = token === ',' && closers[0] === '}';
    else if (content !== undefined) {
      if (!isKey) [end, rest] = [index, `"${content}"${closers}`];
    } else if ('{[]}'.includes(token)) {
      isKey = token === '{';
      closers = '{['.includes(token) ? (isKey ? '}' : ']') + closers : closers.slice(1);
      [end, rest] = [index + 1, closers];
    } else {
      const value = NUMBER.exec(token)?.[0] ?? ['true', 'false', 'null'].find((word) => word.startsWith(token));
      if (value !== undefined) [end, rest] = [index, value + closers];
    }
  }
  return tryParse(text.slice(0, end) + rest);
}
