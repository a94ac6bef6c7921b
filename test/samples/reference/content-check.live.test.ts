/** Invariant: broken or risky code inside a page or a configuration file is a finding or a gap. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { contentCheck } from '../../../samples/src/content-check.js';
import { aDirectory } from './support.js';

let directory: string;
beforeAll(async () => {
  directory = await aDirectory();
});

async function check(file: string, text: string, isAdded = true) {
  await writeFile(join(directory, file), text);
  const added = text.split('\n').map((text, at) => ({ line: at + 1, text }));
  const { findings, unchecked } = await contentCheck(directory, [file], new Map([[file, isAdded ? added : []]]));
  return [...findings.map(({ rule, line }) => `${rule} ${line}`), ...unchecked];
}

const harmless = fc
  .array(
    fc.constantFrom(
      '\n',
      '<!-->',
      "<!-- it's <b> -->",
      '<p title="a > b" class=\'<!--\'>1 < 2</p>',
      '<title><!--</title>',
      '<script src="a.js"></script>',
      '<script>let a = "<!--";</script>',
      '<script type="application/ld+json">{"a":1}</script>',
      '<a href="?a=1&amp;b=2" onclick="return false">x</a>',
    ),
  )
  .map((parts) => parts.join(''));

it('approves harmless markup, and no page with bad code anywhere in it', async () => {
  const places = [
    '<script>CODE</script>',
    '<SCRIPT type=module >CODE</SCRIPT\n>',
    '<script type="text/babel">CODE</script>',
    '<button\nonClick = "CODE">',
    '<img/onerror=\'CODE\' alt=">">',
    '<a href=" JavaScript:CODE">',
    '<a href="&#106;avascript:CODE">',
    '<iframe srcdoc="<script>CODE</script>"></iframe>',
    '<svg><title><script>CODE</script></title></svg>',
    '<b @click="CODE">',
  ];
  const bad = fc.constantFrom('function f( {', 'eval(a)', 'let a = <b/>');
  const holds = fc.property(harmless, fc.constantFrom(...places), bad, harmless, async (before, place, code, after) => {
    expect(await check('a.html', before + after)).toEqual([]);
    expect(await check('a.html', before + place.replace('CODE', code) + after)).not.toEqual([]);
  });
  await fc.assert(holds, { numRuns: 200, seed: 76 });
});

it('reports an error at its line, unless it may be old or part of a template', async () => {
  const page = (code: string) => `<h1>Game</h1>\n<script>\nlet a;\n${code}\n</script>\n`;
  expect(await check('a.html', page('let b = ;'))).toEqual(['syntax 4']);
  expect(await check('a.svg', page('eval(a);'))).toEqual(['no-eval 4']);
  const gap = [expect.stringContaining('could not be parsed at line 2 in a.html')];
  expect(await check('a.html', page('let b = ;'), false)).toEqual(gap);
  expect(await check('a.html', page('let b = {{ b }};'))).toEqual(gap);
});

it.each([
  ['a.json', '{"a":1}', '{"a":'],
  ['tsconfig.json', '{"a":"//", /* b */ }', '{"a"}'],
  ['a.yml', 'a: 1\n---\nb: 2\n', 'steps:\n  - run: make\n'],
  ['a.yaml', '', 'a: [\n'],
  ['a.toml', 'name = "a"', 'command = "make"'],
  ['a.css', 'a { content: "}" } /* { */', 'a { color: red'],
  ['a.md', 'Use `<script>`.\n```\n<script>\n```', '<script>a()</script>'],
])('lists what it did not read in %s', async (file, read, unread) => {
  expect(await check(file, read)).toEqual([]);
  expect(await check(file, unread)).toEqual([expect.stringMatching(/^No checker reads /)]);
});
