/** The capability write-docs, and how its pages look in a browser. */
import { readFile, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { makeDemoRepository } from '../../../samples/src/demo-repository.js';
import { docsHtml } from '../../../samples/src/docs-html.js';
import { writeDocs, writeDocsInput, writeDocsOutput } from '../../../samples/src/documentation.js';
import { aCommit, aContext, aDirectory, aRepository, failure } from './support.js';

const write = async (input: object) => {
  const output = await writeDocs(writeDocsInput.parse(input), await aContext());
  expect(writeDocsOutput.parse(output)).toEqual(output);
  return output;
};

it('documents the demo repository', async () => {
  const demo = await makeDemoRepository(join(await aDirectory(), 'demo'));
  const outputDirectory = await aDirectory();
  const output = await write({ repo: demo.repo, head: 'main', outputDirectory });
  expect(output.directory).toBe(join(outputDirectory, 'write-docs'));
  expect(output.files.map((file) => [file.name, file.exported])).toEqual([
    ['README.md', 0],
    ['api/src/basket.js.md', 3],
  ]);
  expect(output.counts).toMatchObject({ sources: 2, exported: 3, documented: 3, skipped: 0 });
  const page = await readFile(output.files[1]!.path, 'utf8');
  expect(Buffer.byteLength(page)).toBe(output.files[1]!.bytes);
  expect(page).toContain('# `src/basket.js`\n\nThe basket: what a customer picked, and what it costs.');
  expect(page).toContain(`## \`linePrice\`

\`\`\`js
function linePrice(grams, centsPerKilogram)
\`\`\`

The price of one line of the basket.

**Parameters**

- \`grams\` (\`number\`): weight of the fruit
- \`centsPerKilogram\` (\`number\`): price of a kilogram, in cents

**Returns** (\`number\`): price in whole cents, rounded half up

**Throws**

- \`RangeError\` when the weight is negative`);
  expect(page).toContain('### `Basket.total`');
  expect(await readFile(output.files[0]!.path, 'utf8')).toContain('(api/src/basket.js.md)');
});

it('omits tests, build output, declarations and unrequested files', async () => {
  const one = 'export const a = 1;\n';
  const names = [
    'src/a.ts',
    'src/deep/b.mjs',
    'lib/c.cjs',
    'src/a.test.ts',
    'test/d.js',
    'dist/e.js',
    'src/f.d.ts',
    'g.css',
  ];
  const repo = await aRepository(Object.fromEntries(names.map((name) => [name, one])));
  const pages = async (rest: object) =>
    (await write({ repo, head: 'main', ...rest })).files.slice(1).map((file) => file.name);
  expect(await pages({})).toEqual(['api/lib/c.cjs.md', 'api/src/a.ts.md', 'api/src/deep/b.mjs.md']);
  expect(await pages({ folders: ['src/deep/', './lib'] })).toEqual(['api/lib/c.cjs.md', 'api/src/deep/b.mjs.md']);
  expect((await write({ repo, head: 'main', maxFiles: 1 })).counts).toMatchObject({ sources: 1, skipped: 2 });
});

it('reads nothing outside the commit, whatever links and file names it contains', async () => {
  const hostile = 'src/[x](http:evil)\n# `big`.js';
  const repo = await aRepository({ [hostile]: 'exports.a = 1;\n' });
  await symlink('/etc/passwd', join(repo, 'passwd.js'));
  await aCommit(repo, {});
  const output = await write({ repo, head: 'main' });
  expect(output.counts.sources).toBe(1);
  const index = await readFile(output.files[0]!.path, 'utf8');
  expect(index).not.toMatch(/^# `big/m);
  await expect(write({ repo, head: 'main', folders: ['../..'] })).rejects.toEqual(failure('UNSAFE_PATH'));
});

it('reports that a repository has no code', async () => {
  const output = await write({ repo: await aRepository({ 'README.md': 'x\n' }), head: 'main' });
  expect(await readFile(output.files[0]!.path, 'utf8')).toContain('Nothing is exported.');
});

it('documents Python without running it', async () => {
  const source = `"""Prices."""
import sys
from typing import overload
sys.exit(3)
LIMIT: int = 5
@overload
def total(a: int) -> int: ...
@overload
def total(a: str) -> str: ...
def _hidden(): pass
class Basket(list):
    """Holds fruit."""
    async def add(self, fruit, *, grams=1):
        """Adds fruit."""
    def _sum(self): pass
`;
  const repo = await aRepository({
    'shop/prices.py': source,
    'shop/__init__.py': 'from .prices import total\n__all__ = ["total"]\ndef unlisted(): pass\n',
    'json.py': 'raise SystemExit(4)\n',
  });
  const output = await write({ repo, head: 'main' });
  expect(output.unread).toEqual([]);
  const [index, init, page] = await Promise.all(output.files.map(({ path }) => readFile(path, 'utf8')));
  expect(index).toContain('`LIMIT`, `total`, `Basket`\n');
  expect(init).toContain('from .prices import total');
  expect(init).not.toContain('unlisted');
  expect(page).toMatch(/Prices\..*def total\(a: int\) -> int\n.*def total\(a: str\) -> str\n/s);
  expect(page).toContain('### `Basket.add`\n\n```py\nasync def add(self, fruit, *, grams=1)\n```\n\nAdds fruit.');
  expect(page).not.toMatch(/_hidden|_sum/);
});

it('names the source files that it could not read, instead of claiming that they export nothing', async () => {
  const repo = await aRepository({ 'main.go': 'package main\n', 'a.ts': 'export const = 1;\n', 'b.py': 'def (\n' });
  const output = await write({ repo, head: 'main' });
  expect(output.counts).toMatchObject({ sources: 0, skipped: 3 });
  const index = await readFile(output.files[0]!.path, 'utf8');
  expect(index).toMatch(/## Not read.*main\.go: Only.*a\.ts: Unexpected token.*b\.py: /s);
  expect(index).not.toContain('Nothing is exported');
});

describe('as HTML', () => {
  it('renders the markup that the pages use', () => {
    const html = docsHtml(
      'A',
      '# `a.js`\n\nText with `code` and **bold**.\n\n- one\n- [b](api/b.js.md)\n\n```js\n<b> # x\n```\n',
      ['api/b.js.md'],
    );
    expect(html).toContain('<h1><code>a.js</code></h1>');
    expect(html).toContain('<p>Text with <code>code</code> and <strong>bold</strong>.</p>');
    expect(html).toContain('<ul><li>one</li><li><a href="api/b.js.html">b</a></li></ul>');
    expect(html).toContain('<pre><code>&#60;b&#62; # x</code></pre>');
  });

  it('lets no raw markup or external link through', () => {
    const html = docsHtml(
      '<t>',
      '<script>x</script> [a](javascript:alert(1)) [b](//evil/x.md) [c](https://evil/x.md) `<i>`\n',
      ['evil/x.md'],
    );
    expect(html).not.toMatch(/<script|<i>|<t>|href/);
  });
});
