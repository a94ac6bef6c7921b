// Pasted YAML: no-break spaces are reported, and errors point to the right line.
import { lineAndColumn } from '../../src/base/json/parse.js';
import { findPath, readYaml } from '../../src/base/json/yaml.js';

it.each([
  ['after a colon in braces', 'input: { path: /data, dry_run:\u00a0true }', 'line 1, column 31'],
  ['as indentation', 'input:\n\u00a0\u00a0dry_run: true', 'line 2, column 1'],
  ['after a colon in a block', 'a: 1\ndry_run:\u00a0true\nb: 2', 'line 2'],
])('rejects a no-break space %s', (_, text, where) => {
  expect(readYaml(text)).toEqual({ problem: expect.stringMatching(new RegExp(`${where}.*U\\+00A0`)) });
});

it.each(['input:\n  dry_run:\u00a0true', 'dry_run: false\u00a0', 'dry_run: \u00a0false', 'hosts:\n  -\u00a0a'])(
  'warns about a no-break space in the value of %j',
  (text) => expect(readYaml(text)).toMatchObject({ notes: [expect.stringContaining('U+00A0')] }),
);

it('accepts a no-break space between words and in quotes', () => {
  expect(readYaml('size: 5\u00a0kB\n"a:\u00a0": "\u00a0"')).toEqual({
    value: { size: '5\u00a0kB', 'a:\u00a0': '\u00a0' },
    notes: [],
  });
});

it.each([
  [['description'], 'line 2, column 1'],
  [['description', 'inner'], 'line 2, column 1'],
  [['list', '0'], 'line 4, column 3'],
  [['last'], 'line 5, column 7'],
])('finds the position of %j in a file with empty values', (path, where) => {
  const text = 'name: a\ndescription:\nlist:\n  -\nlast: 1\n';
  expect(lineAndColumn(text, findPath(text, path)!)).toBe(where);
});
