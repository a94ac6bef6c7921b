// The ```ts blocks of docs/guides/application.md, each of which starts with the name of its file.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const page = readFileSync(join(__dirname, '../../docs/guides/application.md'), 'utf8');

export const RECIPES: Readonly<Record<string, string>> = Object.fromEntries(
  [...page.matchAll(/^```ts\n\/\/ (\S+)\n([\s\S]*?)^```/gm)].map(([, file, code]) => [file!, code!]),
);
