// The references of the manual lead somewhere. Tests in test/contracts/ compare its tables with the code.
const { posix } = require('node:path');
const { captures, differences } = require('./tree.cjs');

const TOP_PAGES = ['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md'];
const NAMED_FILE = /`((?:src|samples|test|scripts|deploy|bench|examples)\/[^`\s]*)`/g;
/** A test file and a title, at the end of a list item or table cell. */
const CITED_TEST = /`(test\/[^`\s]+)` "(.+?)"(?=<br>| \||$)/gm;

/** The anchor that GitHub gives a heading. */
const slug = (heading) =>
  heading
    .toLowerCase()
    .replace(/[^\p{L}\p{N} _-]/gu, '')
    .replaceAll(' ', '-');

const anchors = (text) => captures(text.replace(/```[\s\S]*?```/g, ''), /^#+ (.*)$/gm).map(slug);

const resolves = (tree, target, anchor) =>
  tree.exists(target) && (!anchor || anchors(tree.read(target)).includes(anchor));

function localLinks(tree, page) {
  return captures(tree.read(page).replace(/```[\s\S]*?```/g, ''), /\]\((?!https?:)([^)\s]+)\)/g).map((link) => {
    const [file, anchor] = link.split('#');
    return { link, anchor, target: file === '' ? page : posix.join(posix.dirname(page), file) };
  });
}

function unreachable(tree, pages) {
  const reached = new Set(['README.md']);
  for (const page of reached)
    for (const { target } of localLinks(tree, page)) if (pages.includes(target)) reached.add(target);
  return pages.filter((page) => !reached.has(page));
}

module.exports = function lintManual(tree) {
  const docs = tree.files('docs', /\.md$/);
  const pages = [...TOP_PAGES, ...docs];
  const inPages = (find) => pages.flatMap((page) => find(page).map((problem) => `${page}: ${problem}`));
  const folders = new Set(tree.files('src').map((file) => /^src\/(base\/|[^/]+\/?([^/]+\/)?)/.exec(file)[0]));

  return {
    'Links must resolve': inPages((page) =>
      localLinks(tree, page)
        .filter(({ target, anchor }) => !resolves(tree, target, anchor))
        .map(({ link }) => link),
    ),
    'Files that a page names must exist': inPages((page) =>
      captures(tree.read(page), NAMED_FILE).filter((file) => !tree.exists(file)),
    ),
    'Tests that a page cites must exist': inPages((page) =>
      [...tree.read(page).matchAll(CITED_TEST)]
        .filter(([, file, title]) => tree.exists(file) && !tree.read(file).replaceAll('\\', '').includes(title))
        .map(([citation]) => citation),
    ),
    'Every page must be reachable from the README': unreachable(tree, pages),
    'docs/README.md must list every page, except for the decision records': differences(
      captures(tree.read('docs/README.md'), /^- \[[^\]]+\]\((\w[^)]*)\)/gm).map((page) => `docs/${page}`),
      docs.filter((page) => page !== 'docs/README.md' && !page.startsWith('docs/internals/adr/')),
    ),
    'docs/internals/architecture.md must name every folder of src/': [...folders].filter(
      (folder) => !tree.read('docs/internals/architecture.md').includes(`\`${folder}\``),
    ),
  };
};

module.exports.resolves = resolves;
module.exports.slug = slug;
