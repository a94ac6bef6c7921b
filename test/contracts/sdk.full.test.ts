// The SDK reference is complete and matches the declarations in src/.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { isPage } from '../support/generated.js';

const root = path.resolve(__dirname, '../..');
const read = (file: string): string => readFileSync(path.join(root, file), 'utf8');

describe('the SDK reference', () => {
  let reference: { entries: string[]; pages: Record<string, string>; undescribed: string[] };
  beforeAll(() => {
    const script = path.join(root, 'scripts/generate/sdk-reference.mjs');
    reference = JSON.parse(String(execFileSync(process.execPath, [script], { maxBuffer: 2 ** 26 })));
  });

  it('matches the source', () => {
    for (const [page, text] of Object.entries(reference.pages)) isPage(page, text);
  });

  it('describes every export and every public member', () => {
    expect(reference.undescribed).toEqual([]);
  });

  it('covers every entry point that has types', () => {
    const typed = Object.entries<{ types?: unknown }>(JSON.parse(read('package.json')).exports)
      .filter(([, { types }]) => types !== undefined)
      .map(([entry]) => path.posix.join('muster', entry));
    expect(reference.entries.toSorted()).toEqual(typed.toSorted());
  });
});
