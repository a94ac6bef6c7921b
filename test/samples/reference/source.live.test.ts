/** Source scanning: separating code from comments and strings, and finding exports. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { readManifest } from '../../../samples/src/dependencies.js';
import { parseDoc } from '../../../samples/src/doc-comment.js';
import { type ScannedFile, scanExports } from '../../../samples/src/export-scan.js';
import { riskFindings } from '../../../samples/src/risk-rules.js';
import { nodesOf, parseScript } from '../../../samples/src/source-files.js';
import { testCounts } from '../../../samples/src/test-counts.js';

describe('exports', () => {
  const scan = (source: string, file = 'a.ts') => scanExports(file, source) as ScannedFile;
  const names = (source: string) => scan(source).exported.map((each) => `${each.kind} ${each.name}`);
  const forms = (source: string, file?: string) =>
    scan(source, file)
      .exported.flatMap((each) => [each, ...each.methods])
      .flatMap((each) => each.forms)
      .map(({ signature, doc }) => [signature, doc?.description]);

  it('with every overload, but not the implementation signature', () => {
    expect(
      forms(`/** Parses. */
export function size(value: string): number;
/** Formats. */
export function size(value: number): string;
export function size(value: any): any {}
export class Box {
  put(a: string): void;
  put(a: number): void;
  /** Stores. */
  put(a: unknown) {}
}`),
    ).toEqual([
      ['export function size(value: string): number', 'Parses.'],
      ['export function size(value: number): string', 'Formats.'],
      ['export class Box', undefined],
      ['put(a: string): void', 'Stores.'],
      ['put(a: number): void', undefined],
    ]);
  });

  it('of JSX, aliases and imported names', () => {
    const source =
      "import { a } from 'a';\nexport const B = () => (<p>it's</p>);\n/** Alias. */\nexport const C = B;\nexport { a };";
    expect(forms(source, 'a.jsx')).toEqual([
      ['export const B = ()', undefined],
      ['export const C = B', 'Alias.'],
      ['export { a }', undefined],
    ]);
  });

  it('of ES modules', () => {
    const source = `export function a() {}
export default class B {}
export const c = 1, { second, rest: [third] } = other;
export async function* d() {}
function e() {}
const f = (x) => x;
export { e, f as g };
export { h } from './h.js';
export * from './i.js';
function hidden() { return { type: 1 }; }
`;
    expect(names(source)).toEqual([
      'function a',
      'class B',
      'const c',
      'const second',
      'const third',
      'function d',
      'function e',
      'function g',
      "re-export export { h } from './h.js';",
      "re-export export * from './i.js';",
    ]);
  });

  it('of CommonJS modules', () => {
    const source = `'use strict';
/** What this file is. */
const { x } = require('x');

function a(b) { exports.notThis = 1; }
class B { }
module.exports = { a, Bee: B, ...rest };
module.exports.c = (d) => d;
exports.e = function (f, g) { };
exports.h = 5;
`;
    expect(names(source)).toEqual(['function a', 'class Bee', 'function c', 'function e', 'const h']);
    expect(scan(source).intro?.description).toBe('What this file is.');
  });

  it('of TypeScript, with types in the signature', () => {
    const source = `/** Opening words. */
import type { z } from 'zod';

/** A shape. */
export interface Shape {
  readonly a: { b: string };
}
export type Either = 'x'
  | 'y';
export const enum Level { Low, High }
/** Makes one. */
export function make<T extends { a: 1 }>(from: T, options: { deep?: boolean } = {}): { made: T } | null {
  return null;
}
export abstract class Store<K> extends Map<K, string> {
  /** Reads. */
  async read(key: K, flags = [1]): Promise<string> { if (key) { call(); } return ''; }
  #hidden() {}
  private secret(): void {}
}
export const limit: number = 5;
export const made = build(
  1,
);
`;
    const { exported, intro } = scan(source);
    expect(intro?.description).toBe('Opening words.');
    expect(exported.map((each) => each.forms[0]?.signature)).toEqual([
      'export interface Shape {\n  readonly a: { b: string };\n}',
      "export type Either = 'x'\n  | 'y'",
      'export const enum Level { Low, High }',
      'export function make<T extends { a: 1 }>(from: T, options: { deep?: boolean } = {}): { made: T } | null',
      'export abstract class Store<K> extends Map<K, string>',
      'export const limit: number = 5',
      'export const made = build( …',
    ]);
    expect(exported.map((each) => each.forms[0]?.doc?.description)).toEqual([
      'A shape.',
      undefined,
      undefined,
      'Makes one.',
      undefined,
      undefined,
      undefined,
    ]);
    expect(exported[4]?.methods).toMatchObject([
      { name: 'read', forms: [{ signature: 'async read(key: K, flags = [1]): Promise<string>' }] },
    ]);
  });
});

it('doc comments are parsed', () => {
  const doc = parseDoc(`*
   * Adds, see {@link other}.
   *
   * @param {Map<string, {a: number}>} list - what to add
   *   to
   * @param [factor=2] how often
   * @returns {number} the sum
   * @throws {RangeError} when negative
   * @example
   * add(1, 2); // @notATag
   `);
  expect(doc).toMatchObject({
    description: 'Adds, see `other`.',
    params: [
      { name: 'list', type: 'Map<string, {a: number}>', text: 'what to add to' },
      { name: 'factor', type: '', text: 'how often' },
    ],
    returns: { type: 'number', text: 'the sum' },
    throws: ['`RangeError` when negative'],
    examples: ['add(1, 2); // @notATag'],
  });
});

describe('risky patterns', () => {
  function findingsIn(text: string, file: string) {
    const tree = file.endsWith('.ts') ? parseScript(file, text) : null;
    if (tree !== null && 'problem' in tree) throw new Error(tree.problem);
    const lines = text.split('\n').map((line, at) => ({ line: at + 1, text: line }));
    return riskFindings(file, text, tree && nodesOf(tree), lines);
  }
  const rulesIn = (text: string, file = 'src/a.ts') => findingsIn(text, file).map((each) => each.rule);

  it.each([
    ['eval(x)', ['no-eval']],
    ['f = new Function("return 1")', ['no-eval']],
    ['// eval(x)', []],
    ['/eval(x)/.test(`eval(y)`)', []],
    ['`🍐 ${eval(x)}`', ['no-eval']],
    ['const s = "eval(x)"', []],
    ['model.eval(x); retrieval(y)', []],
    ["const { exec } = require('child_process'); exec(cmd)", ['shell-command']],
    ["import cp from 'node:child_process'; cp.execSync(cmd)", ['shell-command']],
    ["spawn('a', [], { shell: true }) // child_process", ['shell-command']],
    ['pattern.exec(text)', []],
    ['const o = { rejectUnauthorized: false }', ['tls-verification-disabled']],
    ["process.env.NODE_TLS_REJECT_UNAUTHORIZED = '0'", ['tls-verification-disabled']],
    ['debugger;', ['debugger-left']],
    ["it.only('x', () => {})", ['focused-test']],
    ["fdescribe('x')", ['focused-test']],
    ["test.skip('x')", ['skipped-test']],
    ['node.innerHTML = text', ['unsafe-html']],
    ["crypto.createHash('md5')", ['weak-hash']],
    ["const apiKey = 'abcdef123456'", ['hard-coded-credential']],
    ["const dbPassword: string = 'hunter22'", ['hard-coded-credential']],
    ["const password = process.env.PASSWORD ?? ''", []],
    ["label({ password: 'Enter your password' })", []],
    ["const apiKey = 'changeme'", []],
    ["connect('amqp://admin:s3cr3tpw@broker.internal/')", ['hard-coded-credential']],
    ["connect('amqp://guest:guest@localhost/')", []],
  ])('%s', (text, expected) => {
    expect(rulesIn(text)).toEqual(expected);
  });

  it('are also detected in other files, and credentials are never echoed', () => {
    const key = `AKIA${'A1B2'.repeat(4)}`;
    expect(rulesIn(`password: "hunter22"\nkey = ${key}`, 'deploy.yaml')).toEqual([
      'hard-coded-credential',
      'hard-coded-credential',
    ]);
    expect(rulesIn('You may call eval(x) here.', 'README.md')).toEqual([]);
    const [found] = findingsIn("const token = 1, secret = 'tellnobody';", 'a.ts');
    expect(found).toMatchObject({ severity: 'error', rule: 'hard-coded-credential' });
    expect(JSON.stringify(found)).not.toContain('tellnobody');
    expect(findingsIn("secret = 'tellnobody'", 'test/a.test.ts')).toEqual([
      expect.objectContaining({ severity: 'warning' }),
    ]);
  });
});

it.each([
  ['TAP', '# tests 4\n# pass 2\n# fail 1\n# cancelled 0\n# skipped 1\n# todo 0\n', ['node', 4, 2, 1, 1]],
  ['spec', 'ℹ tests 2\nℹ pass 2\nℹ fail 0\n', ['node', 2, 2, 0, 0]],
  ['two runs', '# tests 1\n# pass 1\n…\n# tests 2\n# pass 1\n# fail 1\n', ['node', 3, 2, 1, 0]],
  ['jest', 'Tests:       1 failed, 2 skipped, 3 passed, 6 total\n', ['jest', 6, 3, 1, 2]],
])('test counts are read from %s', (_what, output, [runner, total, passed, failed, skipped]) => {
  expect(testCounts(output)).toEqual({ runner, total, passed, failed, skipped });
  expect(testCounts('all is well')).toBeNull();
});

it('reads a package.json behind a byte-order mark, as npm does', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-manifest-'));
  writeFileSync(join(folder, 'package.json'), '\ufeff{"dependencies":{"left":"1"}}');
  expect(await readManifest(folder)).toMatchObject({ dependencies: { left: '1' } });
  rmSync(folder, { recursive: true });
});
