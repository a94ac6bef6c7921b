// The pages and sections that errors, alerts, comments and templates name exist. The lint checks links between pages.
import { resolve } from 'node:path';

interface Tree {
  exists(path: string): boolean;
  read(path: string): string;
  files(folder: string): string[];
}
const tree: Tree = require('../../scripts/lint/tree.cjs').openTree(resolve(__dirname, '../..'));
const { resolves } = require('../../scripts/lint/manual.cjs') as {
  resolves(tree: Tree, target: string, anchor?: string): boolean;
};

const PAGE =
  /\b(?:(?:start|guides|integrations|operations|reference|samples|internals(?:\/adr)?)\/[a-z\d-]+|(?<=docs\/)(?:errors|runbooks))\.md(?:#[\w-]+)?/g;
/** Installed files, recordings of earlier versions, and the list below. */
const IGNORED = /node_modules|__pycache__|\/\.\w+\/|fixtures\/[0-9a-f]{8}\/|doc-links\.test/;

/** What the messages and project templates of versions up to 0.4.0 name. Those cannot be corrected. */
const RELEASED = [
  'errors.md',
  'guides/autonomy.md',
  'guides/changes.md',
  'guides/chat.md',
  'guides/coding-agents.md',
  'guides/database.md',
  'guides/project-commands.md',
  'guides/untrusted.md',
  'guides/workflows.md',
  'guides/workspace.md',
  'integrations/http.md',
  'integrations/live-events.md',
  'integrations/python-langgraph.md',
  'integrations/python-workflows.md',
  'operations/blob-store.md',
  'operations/deployment.md',
  'operations/security.md',
  'operations/storage.md#the-installations-database',
  'reference/aliases.md',
  'reference/defaults.md',
  'reference/project-commands.md',
  'reference/workflows.md#limits',
  'runbooks.md',
  'start/production.md',
];

function isBroken(link: string): boolean {
  const [page, anchor] = link.split('#');
  return !resolves(tree, `docs/${page}`, anchor);
}

it.each(['src', 'clients/python/src', 'deploy', 'templates', 'examples', 'schemas', 'scripts', 'test', 'docs'])(
  'the pages and sections that %s names exist',
  (folder) => {
    const links = tree
      .files(folder)
      .filter((file) => !IGNORED.test(file) && file !== 'docs/operations/upgrading.md')
      .flatMap((file) => [...tree.read(file).matchAll(PAGE)].map(([link]) => ({ file, link })));
    expect(links).not.toEqual([]);
    expect(links.filter(({ link }) => isBroken(link))).toEqual([]);
  },
);

it('a page that a released version names exists, or the upgrade guide says where it has moved', () => {
  const moved = tree.read('docs/operations/upgrading.md').match(/(?<=^\| `docs\/)\S+(?=` \| \[)/gm);
  expect(RELEASED.filter(isBroken)).toEqual(moved);
});
