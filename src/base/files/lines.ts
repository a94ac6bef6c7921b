// Reads a text stream line by line, without buffering all of it.

import { InvalidInput, PayloadTooLarge } from '../errors/errors.js';
import { readText } from './read-text.js';

/** Yields each line of UTF-8. For one that exceeds `maxBytes` or is not valid, yields an error and continues. */
export async function* linesOf(
  stream: AsyncIterable<Buffer | string>,
  maxBytes: number,
): AsyncGenerator<string | Error> {
  let parts: Buffer[] = [];
  let held = 0;
  let line = 0;
  const add = (part: Buffer): void => {
    held += part.length;
    if (held > maxBytes) parts = [];
    else if (part.length > 0) parts.push(part);
  };
  const take = (): string | Error => {
    line += 1;
    const taken = held > maxBytes ? PayloadTooLarge('The line', held, maxBytes) : textOf(Buffer.concat(parts), line);
    parts = [];
    held = 0;
    return taken;
  };
  for await (const chunk of stream) {
    let rest = Buffer.from(chunk);
    for (let end = rest.indexOf(10); end >= 0; end = rest.indexOf(10)) {
      add(rest.subarray(0, end));
      yield take();
      rest = rest.subarray(end + 1);
    }
    add(rest);
  }
  if (held > 0) yield take();
}

function textOf(bytes: Buffer, line: number): string | Error {
  const read = readText(bytes);
  return 'text' in read ? read.text : InvalidInput(`Line ${line}`, withoutLineNumber(read.problem));
}

/** Removes 'line 1' from the error for a line that was parsed on its own, since it may be any line of the file. */
export const withoutLineNumber = (problem: string): string => problem.replaceAll(/line 1, (?=column \d)/g, '');
