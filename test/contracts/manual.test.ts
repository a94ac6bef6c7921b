// The introductory pages of the manual match the source.
import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { TASK_STATES } from '../../src/core/tasks/contract.js';
import { FIRST_STATES, TRANSITIONS } from '../support/task-states.js';

const docs = resolve(__dirname, '../../docs');
const read = (page: string): string => readFileSync(join(docs, page), 'utf8');
const captures = (text: string, pattern: RegExp): string[] => [...text.matchAll(pattern)].map(([, found]) => found!);
const wordsOf = (pages: string[]): number => pages.flatMap((page) => captures(read(page), /(\S+)/g)).length;

describe('docs/start/concepts.md', () => {
  const page = read('start/concepts.md');

  it('draws exactly the allowed transitions of a task', () => {
    const [diagram] = captures(page, /```mermaid\nstateDiagram-v2\n([^`]*)```/g);
    const [, group, body] = /state (\w+) \{([^}]*)\}/.exec(diagram!)!;
    const members = [...new Set(captures(body!, /--> (\w+)/g))];
    // An arrow from the composite state stands for an arrow from each of its members.
    const drawn = [...diagram!.matchAll(/(\S+) --> (\w+)/g)].flatMap(([, from, to]) =>
      (from === group ? members : [from]).map((state) => `${state} -> ${to}`),
    );
    const allowed = Object.entries({ '[*]': FIRST_STATES, ...TRANSITIONS }).flatMap(([from, targets]) =>
      targets.map((to) => `${from} -> ${to}`),
    );
    expect(drawn.sort()).toEqual(allowed.sort());
  });

  it('defines every task state', () => {
    expect(captures(page, /^\| `(\w+)` \|/gm).sort()).toEqual([...TASK_STATES].sort());
  });
});

it('every page quotes its programs verbatim', () => {
  const pages = readdirSync(docs, { recursive: true, encoding: 'utf8' }).filter((page) => page.endsWith('.md'));
  const quotes = pages.flatMap((page) => [...read(page).matchAll(/<!-- file: (\S+) -->\n```\w+\n([\s\S]*?)^```$/gm)]);
  expect(quotes).not.toEqual([]);
  expect(quotes.filter(([, file, code]) => code !== read(`../${file}`)).map(([, file]) => file)).toEqual([]);
});

const { version: zod } = require('zod/package.json');

// A project that links a checkout has two copies of zod, and the types of two minor versions are incompatible.
it.each(['worker', 'chat', 'fleet'])("the template %s has Muster's version of zod", (name) => {
  expect(require(`../../templates/${name}/package.json`).dependencies.zod).toBe(zod);
});

describe('the reading path', () => {
  const path = captures(read('README.md'), /^- \[\d+\. [^\]]+\]\(([^)]+)\)/gm);

  it('links every page to the next one', () => {
    const next = path.slice(0, -1).map((page) => {
      const [link = ''] = captures(read(page), /^Next: \[[^\]]+\]\(([^)]+)\)/gm);
      return posix.join(posix.dirname(page), link);
    });
    expect(path).toHaveLength(13);
    expect(next).toEqual(path.slice(1));
  });

  it('has at most 15,000 words', () => {
    expect(wordsOf(path)).toBeLessThanOrEqual(15_000);
  });
});

it('the core pages have under 35,000 words', () => {
  const sections = captures(read('README.md'), /^## Core\b(.*?)(?=^## )/gms);
  const pages = sections.flatMap((section) => captures(section, /^- \[[^\]]+\]\(([^)]+)\)/gm));
  expect(pages).toContain('guides/runs.md');
  expect(wordsOf(pages)).toBeLessThan(35_000);
});

it('every guide opens with an example of at most 15 lines', () => {
  const opensWell = (page: string): boolean => {
    const [first] = captures(read(`guides/${page}`), /^```\w+\n(.*?)\n```$/gms);
    return first !== undefined && first.split('\n').length <= 15;
  };
  expect(readdirSync(join(docs, 'guides')).filter((page) => !opensWell(page))).toEqual([]);
});

it('the pages, the Python package and the images name the version of package.json', () => {
  const { version } = JSON.parse(read('../package.json')) as { version: string };
  expect(read('start/install.md')).toContain(`npm install ../muster/muster-${version}.tgz\n`);
  expect(read('../README.md')).toContain(`version ${version}.`);
  expect(captures(read('../CHANGELOG.md'), /^## (\S+)/gm)[0]).toBe(version);
  expect(read('../clients/python/pyproject.toml')).toContain(`version = "${version.replace('-dev', '.dev0')}"`);
  const manifests = readdirSync(join(docs, '../deploy/k8s'), { recursive: true, encoding: 'utf8' });
  const tags = manifests
    .filter((file) => file.endsWith('.yaml'))
    .flatMap((file) => captures(read(`../deploy/k8s/${file}`), /(?:image: muster[\w-]*:|newTag: )([\w.-]+)/g));
  expect([...new Set(tags)]).toEqual([version]);
});
