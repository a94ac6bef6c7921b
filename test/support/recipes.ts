// The ```ts blocks of docs/guides/application.md and models.md, each of which starts with the name of its file.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';

const page = ['application', 'models']
  .map((name) => readFileSync(join(__dirname, `../../docs/guides/${name}.md`), 'utf8'))
  .join('');

export const RECIPES: Readonly<Record<string, string>> = Object.fromEntries(
  [...page.matchAll(/^```ts\n\/\/ (\S+)\n([\s\S]*?)^```/gm)].map(([, file, code]) => [file!, code!]),
);
