// The capabilities write-user-guide and write-deployment-guide, and the merged documentation.
import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { writeDocs, writeDocsInput } from '../../../samples/src/documentation.js';
import { writeDeploymentGuide, writeGuideInput, writeUserGuide } from '../../../samples/src/guides.js';
import { mergeDocs } from '../../../samples/src/merge-docs.js';
import { aContext, aDirectory, aRepository } from './support.js';

const manifest = {
  name: '@shop/orchard',
  description: 'Sells fruit.',
  bin: { orchard: 'bin.js', broken: 'broken.js' },
  scripts: { start: 'node server.js' },
  engines: { node: '>=20' },
};
const readme = `# Orchard

Sells fruit, see [the docs](docs/a.md) and [the web](https://example.com).

## Use it

\`\`\`sh
## no heading
\`\`\`

## License

MIT
`;
const deployment = {
  apiVersion: 'apps/v1',
  kind: 'Deployment',
  metadata: { name: 'orchard' },
  spec: { template: { spec: { containers: [{ image: 'orchard:1.2' }] } } },
};
const files = {
  'package.json': JSON.stringify(manifest),
  'README.md': readme,
  'bin.js': "console.log('orchard <fruit>', process.argv[2]);",
  'broken.js': "throw new Error('no fruit');",
  'examples/buy.mjs': '// Buys apples.\nbuy();\n',
  'server.js':
    "/** The port. */\nexports.port = process.env.PORT ?? '8080';\nlogin(process.env.DB_PASSWORD || 'hunter2');\n",
  Dockerfile: 'FROM node:22 AS build\nFROM node:22-slim\nEXPOSE 8080\nCMD ["node", \\\n  "server.js"]\n',
  'compose.yaml':
    'services:\n  shop: { build: ., ports: ["8080:8080"], depends_on: [redis] }\n  redis: { image: "redis:7" }\n',
  'k8s/all.yaml': `kind: Service\napiVersion: v1\nmetadata: { name: web }\n---\n${JSON.stringify(deployment)}\n`,
  'k8s/template.yaml': '{{ if .Values.on }}\nkind: x\n',
};

it('omits a README section only if its whole title marks it as not for users', async () => {
  const kept = ['Authorization', 'Get the latest prices', 'Attributes', 'Test your webhook'];
  const titles = [...kept, 'Authors', '📄 License', 'Running the tests', 'Contributing'];
  const repo = await aRepository({ 'README.md': titles.map((title) => `## ${title}\n\nText.\n`).join('\n') });
  const guide = await writeUserGuide(writeGuideInput.parse({ repo, head: 'main' }), await aContext());
  expect(guide.sections).toEqual(kept);
});

it("writes guides from the repository's contents, and merges them with the API reference", async () => {
  const repo = await aRepository(files);
  const outputDirectory = await aDirectory();
  const input = { repo, head: 'main', outputDirectory };
  const guide = writeGuideInput.parse(input);
  const user = await writeUserGuide(guide, await aContext());
  expect(user.sections).toEqual(['Overview', 'Use it', 'Command line', 'Examples']);
  const userText = await readFile(user.path, 'utf8');
  expect(userText).toContain('see the docs (`docs/a.md`) and [the web](https://example.com).');
  expect(userText).toContain('### `orchard`\n\n```\norchard <fruit> --help\n```');
  expect(userText).toMatch(/### `broken`\n\nThe help output could not be read: `.*no fruit.*`\./);
  expect(userText).toContain('### `examples/buy.mjs`\n\n```mjs\n// Buys apples.');

  const deploy = await writeDeploymentGuide(guide, await aContext());
  const text = await readFile(deploy.path, 'utf8');
  expect(text).toContain('| `npm run start` | `node server.js` |');
  expect(text).toMatch(/\| Dockerfile \| node:22 AS build, node:22-slim \| 8080 \| .*"server\.js".* \|/);
  expect(text).toContain('| shop | . | 8080:8080 | redis |');
  expect(text).toContain('| Deployment | orchard | orchard:1.2 | k8s/all.yaml |');
  expect(text).toContain('| PORT | 8080 | server.js |');
  expect(text).not.toContain('hunter2');

  const api = await writeDocs(writeDocsInput.parse(input), await aContext());
  const merged = await mergeDocs('orchard', api, [user, deploy], join(outputDirectory, 'all'));
  const index = await readFile(merged.index, 'utf8');
  const links = [...index.matchAll(/\]\(([^)#]+)/g)].map(([, to]) => to!);
  expect(links).toEqual(expect.arrayContaining(['user-guide.md', 'deployment-guide.md', 'reference/api/server.js.md']));
  for (const link of links) await stat(join(dirname(merged.index), link));
});

it('reports when a repository has no material for a guide', async () => {
  const repo = await aRepository({ 'a.txt': '' });
  const { path, sections } = await writeUserGuide({ repo, head: 'main' }, await aContext());
  expect(sections).toEqual([]);
  expect(await readFile(path, 'utf8')).toContain('has no content for this guide');
});
