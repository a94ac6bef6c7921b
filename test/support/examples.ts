// Runs the ```js blocks of a docs page as the body of an async function, with the variables that the page assumes.
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Client } from '../../src/app/client/client.js';
import { capability } from '../../src/core/worker/capability.js';

/** Keyed by the heading above each block, or by the page's title. */
export function examplesOf(page: string): readonly { readonly under: string; readonly code: string }[] {
  const text = readFileSync(join(__dirname, '../../docs', page), 'utf8');
  return text
    .split(/^##? (?=[A-Z])/m)
    .slice(1)
    .flatMap((section) =>
      // A quoted program runs from its file instead.
      [...section.matchAll(/(?<!-->\n)^```js\n([\s\S]*?)^```/gm)].map((match) => ({
        under: section.slice(0, section.indexOf('\n')),
        code: match[1]!,
      })),
    );
}

/**
 * Its ```sh blocks, a list of the words of each line. Words are separated by spaces, or held together by single quotes.
 */
export function commandsOf(page: string): readonly (readonly string[])[] {
  const text = readFileSync(join(__dirname, '../../docs', page), 'utf8');
  return [...text.matchAll(/^```sh\n([\s\S]*?)^```/gm)]
    .flatMap((match) => match[1]!.trim().split('\n'))
    .map((line) => [...line.matchAll(/'([^']*)'|(\S+)/g)].map((word) => word[1] ?? word[2]!));
}

export async function runExample(code: string, client: Client): Promise<void> {
  const AsyncFunction = (async () => {}).constructor as new (
    ...parts: string[]
  ) => (...given: unknown[]) => Promise<void>;
  await new AsyncFunction('client', 'assert', 'capability', code)(client, assert, capability);
}
