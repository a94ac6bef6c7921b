// Every relative link, image and anchor of generated documentation resolves, or is plain text.
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import * as fc from 'fast-check';
import { docsHtml, htmlName } from '../../../samples/src/docs-html.js';
import { writeDocs, writeDocsInput } from '../../../samples/src/documentation.js';
import { writeDeploymentGuide, writeUserGuide } from '../../../samples/src/guides.js';
import { mergeDocs } from '../../../samples/src/merge-docs.js';
import { git } from '../../../src/integrations/repositories/repository.js';
import { caseCount } from '../../support/seeds.js';
import { aCommit, aContext, aDirectory, aRepository, type Files, never } from './support.js';

const FILES = { 'docs/a b.md': 'A', 'img/logo.png': 'PNG', 'examples/buy.js': 'buy();' };
/** Each looks like links and headings, and must stay unchanged. */
const CODE = [
  '```md\n## Usage\n[x](gone.md)\n```',
  '~~~\n```\n![x](gone.png)\n~~~',
  'Indented:\n\n    [x](gone.md)\n    ## Usage',
  '- Item\n\n  ```\n  [x]: gone.md\n  ```',
  '> ```\n> <a href="gone.md">x</a>\n> ```',
  'A span `[x](gone.md)` and \\[x](gone.md).',
  '<!--\n## Usage\n[x](gone.md)\n-->',
  '<pre>\n\n[x](gone.md)\n</pre>',
];

/** The anchors of headings that are plain words. */
function anchorsOf(titles: readonly string[]): string[] {
  const slugs = titles.map((title) =>
    title
      .toLowerCase()
      .replace(/[^\w -]/g, '')
      .replaceAll(' ', '-'),
  );
  return slugs.map((slug, i) =>
    `${slug}-${slugs.slice(0, i).filter((each) => each === slug).length}`.replace(/-0$/, ''),
  );
}
const withoutCode = (page: string): string => CODE.reduce((rest, code) => rest.replaceAll(code, ''), page);
/** By anchor: the text from that heading to the next. */
function sectionsOf(page: string): Map<string, string> {
  const parts = withoutCode(page).split(/^#+ /m).slice(1);
  return new Map(anchorsOf(parts.map((part) => part.split('\n')[0]!)).map((anchor, i) => [anchor, parts[i]!]));
}

function brokenLinks(directory: string): string[] {
  const pages = (readdirSync(directory, { recursive: true }) as string[]).filter((name) => /\.(md|html)$/.test(name));
  return pages.flatMap((name) => {
    const page = withoutCode(readFileSync(join(directory, name), 'utf8'));
    const pattern = name.endsWith('.md')
      ? /\]\(<?([^)>"']*)|(?:href|src|srcset)=["']?([^"'>]*)|^\[.*\]: (.*)/gm
      : /href="(.*?)"/g;
    const targets = [...page.matchAll(pattern)].map(([, ...groups]) => groups.join('').trim());
    const isBroken = (target: string): boolean => {
      const [file, anchor] = target.split('#').map(decodeURIComponent);
      const path = file === '' ? join(directory, name) : join(directory, dirname(name), file!);
      return !existsSync(path) || (anchor !== undefined && !sectionsOf(readFileSync(path, 'utf8')).has(anchor));
    };
    return targets.filter((target) => !target.startsWith('https://') && isBroken(target)).map((to) => `${name}: ${to}`);
  });
}

async function publish(repo: string, url = 'https://ann:secret@github.com/shop/orchard.git'): Promise<void> {
  await git(repo, ['config', 'remote.origin.url', url], never);
  await git(repo, ['update-ref', 'refs/remotes/origin/main', 'main'], never);
}
const userGuide = async (repo: string): Promise<string> =>
  readFileSync((await writeUserGuide({ repo, head: 'main' }, await aContext())).path, 'utf8');

/** Writes every kind of output into one directory. */
async function document(repo: string) {
  const outputDirectory = await aDirectory();
  const input = { repo, head: 'main', outputDirectory };
  const guides = [await writeUserGuide(input, await aContext()), await writeDeploymentGuide(input, await aContext())];
  const api = await writeDocs(writeDocsInput.parse(input), await aContext());
  await mergeDocs('orchard', api, guides, join(outputDirectory, 'all'));
  const pages = api.files.map(({ name }) => name);
  for (const { name, path } of api.files) {
    const target = join(outputDirectory, 'html', htmlName(name));
    mkdirSync(dirname(target), { recursive: true });
    writeFileSync(target, docsHtml(name, readFileSync(path, 'utf8'), pages));
  }
  return { outputDirectory, guide: readFileSync(guides[0]!.path, 'utf8'), api };
}

it('keeps the links of generated READMEs working', async () => {
  /** By target: its path on the web host. */
  const targets: Readonly<Record<string, string | undefined>> = {
    'docs/a%20b.md#top': 'blob/COMMIT/docs/a%20b.md#top',
    './img/logo.png': 'blob/COMMIT/img/logo.png',
    '/img/logo.png': 'blob/COMMIT/img/logo.png',
    'docs/': 'tree/COMMIT/docs',
    'missing.md': undefined,
    '../../issues': undefined,
    '#nowhere': undefined,
  };
  const forms: readonly ((label: string, to: string) => readonly [use: string, definition?: string])[] = [
    (label, to) => [`[${label}](${to})`],
    (label, to) => [`- See\n  - [${label}](<${to}> "A title")`],
    (label, to) => [`[${label}][ref ${label}]`, `[REF ${label}]: ${to}`],
    (label, to) => [`| [${label}][] |`, `[${label}]: <${to}> 'A title'`],
    (label, to) => [`> [${label}]`, `[${label}]:\n  ${to}`],
    (label, to) => [`<p align="center">\n    <a\n    href='${to}'>${label}</a>\n</p>`],
    (label, to) => [`[![alt](${to})${label}](${to})`],
    (label, to) => [`<a href=${to}><img src="${to}" srcset="${to} 2x">${label}</a>`],
  ];
  const link = fc.record({
    form: fc.constantFrom(...forms),
    to: fc.oneof(fc.constantFrom(...Object.keys(targets)), fc.nat()),
  });
  const section = fc.record({
    title: fc.constantFrom('Usage', 'Usage', 'Overview', 'Examples', 'User guide', 'License', 'The `run` API'),
    style: fc.constantFrom('# T', '## T', '## T ##', '### T', 'T\n===', 'T\n---'),
    links: fc.array(link, { maxLength: 4 }),
    code: fc.constantFrom(...CODE),
  });
  const repo = await aRepository({ ...FILES, 'package.json': '{"description": "See [this](missing.md)."}' });
  const property = fc.property(fc.array(section, { minLength: 1 }), fc.boolean(), async (sections, isHosted) => {
    const anchors = anchorsOf(['Orchard', ...sections.map(({ title }) => title)]).slice(1);
    const definitions: string[] = [];
    const parts = sections.map(({ title, style, links, code }, i) => {
      const uses = links.map(({ form, to }, j) => {
        const own = (to: number) => `${to % 2 ? 'README.md' : ''}#${anchors[to % anchors.length]}`;
        const [use, definition = ''] = form(`L${i}x${j}L`, typeof to === 'number' ? own(to) : to);
        definitions.push(definition);
        return use;
      });
      return [style.replace('T', title), `S${i}S`, code, 'Links:', ...uses].join('\n\n');
    });
    const readme = ['# Orchard', ...parts, '## License', ...definitions].join('\n\n');
    const commit = await aCommit(repo, { 'README.md': readme });
    if (isHosted) await publish(repo);
    const { outputDirectory, guide } = await document(repo);
    expect(brokenLinks(outputDirectory)).toEqual([]);
    expect(guide).not.toContain('secret');
    const shown = sectionsOf(guide);
    for (const [i, { links, code }] of sections.entries()) {
      if (!guide.includes(`S${i}S`)) continue;
      expect(guide).toContain(`S${i}S\n\n${code}\n\n`);
      for (const [j, { to }] of links.entries()) {
        const label = `L${i}x${j}L`;
        expect(guide).toContain(label);
        const pattern = `${label}\\]\\(([^ )]*)|href=["']?([^"'>]*)["']?>(?:<img[^>]*>)?${label}`;
        const target = new RegExp(pattern).exec(guide)?.slice(1).join('');
        const marker = typeof to === 'number' && `S${to % sections.length}S`;
        const path = isHosted && targets[to]?.replace('COMMIT', commit);
        if (marker && guide.includes(marker)) expect(shown.get(target!.slice(1))).toContain(marker);
        else expect(target).toBe(path ? `https://github.com/shop/orchard/${path}` : undefined);
      }
    }
  });
  await fc.assert(property, { numRuns: caseCount(12) });
});

it('resolves the links of doc comments from their source file', async () => {
  const comment = `/** See [a](../../docs/a%20b.md), [gone](gone.md) and [two](#two).\n *\n * ${CODE[1]!.replaceAll('\n', '\n * ')}\n * ${CODE[5]}\n */`;
  const files: Files = { ...FILES, 'src/(shop/a.js': `${comment}\nexport const one = 1;\nexport const two = 2;\n` };
  const repo = await aRepository(files);
  await publish(repo, 'git@gitlab.com:shop/fruit/orchard.git');
  const { outputDirectory, api } = await document(repo);
  expect(brokenLinks(outputDirectory)).toEqual([]);
  expect(readFileSync(api.files[1]!.path, 'utf8')).toContain(
    `See [a](https://gitlab.com/shop/fruit/orchard/-/blob/${api.commit}/docs/a%20b.md), gone (\`gone.md\`) and [two](#two).`,
  );
  expect(readFileSync(join(outputDirectory, 'html/index.html'), 'utf8')).toContain('href="api/src/%28shop/a.js.html"');
});

it('shows images from the web host, unless the commit has not been pushed', async () => {
  const repo = await aRepository({ ...FILES, 'README.md': '![Logo](img/logo.png) ![CI](https://example.com/ci.svg)' });
  await publish(repo);
  const mirror = await aDirectory();
  await git(mirror, ['clone', '--quiet', '--bare', repo, '.'], never);
  await git(mirror, ['config', 'remote.origin.url', 'https://github.com/shop/orchard'], never);
  for (const each of [repo, mirror])
    expect(await userGuide(each)).toMatch(
      /!\[Logo\]\(https:\/\/github.com\/shop\/orchard\/raw\/\w{40}\/img\/logo.png\)/,
    );
  await aCommit(repo, {});
  expect(await userGuide(repo)).toContain('\nLogo ![CI](https://example.com/ci.svg)\n');
});

it('writes a guide from a README of unbalanced markup', async () => {
  const readme = ['[', '[a](', '<a ', '`a`` ', '[a](b "', '> ', '<h1>', ' ']
    .map((text) => text.repeat(12_000))
    .join('x\n\n');
  expect(await userGuide(await aRepository({ 'README.md': readme }))).toContain('## Overview');
});
