// Every message of the error catalog arrives whole, and stays true when a handler lets it propagate.
import { readdirSync } from 'node:fs';
import path from 'node:path';
import { errorTable } from '../../src/app/catalog.js';
import type { MusterError } from '../../src/base/errors/muster-error.js';
import { redactText } from '../../src/base/telemetry/redact.js';
import { withoutReassurance } from '../../src/core/queue/attempt/begun-work.js';
import { capability } from '../../src/core/worker/capability.js';

const src = path.resolve(__dirname, '../../src');
type Definition = (...args: unknown[]) => MusterError;

/** A definition does not reveal the types of its parameters, so it gets every combination that it accepts. */
function samplesOf(make: Definition, args: unknown[] = []): MusterError[] {
  if (args.length < 4) return ['x', ['x'], false].flatMap((value) => samplesOf(make, [...args, value]));
  try {
    return [make(...args, 'x', 'x')];
  } catch (error) {
    if (error instanceof TypeError) return [];
    throw error;
  }
}

const errors = (readdirSync(src, { recursive: true }) as string[])
  .filter((file) => /(errors|denials)\.ts$/.test(file) && !file.includes('dashboard'))
  .flatMap((file) => Object.values(require(path.join(src, file))))
  .filter((each): each is Definition => typeof each === 'function' && 'traits' in each)
  .flatMap((make) => samplesOf(make));

it('the samples cover every code', () => {
  expect([...errorTable.keys()].filter((code) => !errors.some((error) => error.code === code))).toEqual([]);
});

it('a misspelled option is named, without advice to send anything', () => {
  expect(() => capability('greet', { timeoutMS: 1 } as never)).toThrow(
    new Error(
      "An option of capability() is not valid: unknown 'timeoutMS' (did you mean 'timeoutMs'?). Nothing was done.",
    ),
  );
});

it('redaction leaves every message intact', () => {
  const damaged = errors.map(({ message }) => message).filter((message) => redactText(message) !== message);
  expect(new Set(damaged)).toEqual(new Set());
});

it('no message says that nothing was done inside begun work', () => {
  const stored = errors.map(({ code, message }) => withoutReassurance({ code, message }).message);
  const reassuring = stored.filter((message) => /nothing was (?!lost)|correct it and send/i.test(message));
  expect(new Set(reassuring)).toEqual(new Set());
});
