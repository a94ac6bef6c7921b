// `npm run docs` in a fresh clone that has a small manual. The first run installs the site's packages from the registry.
import { cpSync, existsSync, mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { describeInBrowser, openBrowser } from '../support/browser.js';
import { aFolder, printed, root, run } from '../support/muster-program.js';

const GUIDE = `# Guide

Run muster show <id> with {{ name }} or \`{{ code }}\` and a :key: {name}

<!-- a comment -->
| Links |
|---|
| [Schemas](../../schemas)<br>[Script](../../bin/start.sh)<br>[Security](../../SECURITY.md#reports) |

## 2. What \`client.run()\` can't do

Zeppelins are unsupported.

\`\`\`mermaid
flowchart LR
  publisher --> agent
\`\`\`
`;

const FILES = {
  'docs/README.md':
    '# Manual\n\n## Start here\n\n- [First guide](sample/guide.md): about [it](sample/guide.md#guide)\n',
  'docs/sample/guide.md': GUIDE,
  'SECURITY.md': '# Security\n\n## Reports\n',
  'bin/start.sh': 'echo started\n',
  'schemas/task.json': '{}',
  'schemas/users.env': 'PASSWORD=secret',
};

const clone = aFolder();

function write(files: Record<string, string>): void {
  for (const [file, text] of Object.entries(files)) {
    mkdirSync(dirname(join(clone, file)), { recursive: true });
    writeFileSync(join(clone, file), text);
  }
}

const docs = (...args: string[]) => run(clone, ['scripts/docs.cjs', ...args]);

beforeAll(async () => {
  const isGenerated = (path: string) => ['site/node_modules', 'site/build'].some((each) => path === join(root, each));
  for (const folder of ['scripts', 'site'])
    cpSync(join(root, folder), join(clone, folder), { recursive: true, filter: (path) => !isGenerated(path) });
  write(FILES);
  const first = docs('--build');
  expect({ code: await first.ended, err: first.err() }).toMatchObject({ code: 0 });
}, 600_000);

it('builds without the packages of the checkout', () => {
  expect(existsSync(join(clone, 'site/build/html/index.html'))).toBe(true);
  expect(existsSync(join(clone, 'node_modules'))).toBe(false);
});

it.each([
  ['a missing page', '[a](gone.md)', 'docs/sample/guide.md: gone.md'],
  ['a missing heading', '[a](../README.md#gone)', 'docs/sample/guide.md: ../README.md#gone'],
  ['a missing source file', '[a](../../src/gone.ts)', 'docs/sample/guide.md: ../../src/gone.ts'],
  ['an invalid diagram', '```mermaid\nflowchart LR\n  a -> [\n```', 'docs/sample/guide.md has an invalid diagram'],
])('fails on %s', async (_, text, message) => {
  write({ 'docs/sample/guide.md': `${GUIDE}\n${text}\n` });
  const program = docs('--build');
  const code = await program.ended;
  write(FILES);
  expect({ code, err: program.err() }).toEqual({ code: 1, err: expect.stringContaining(message) });
});

describeInBrowser('the site', () => {
  let browser: Browser;
  let page: Page;
  let url: string;
  const outside: string[] = [];

  beforeAll(async () => {
    const server = docs('--port', '0');
    browser = await openBrowser();
    await printed(server, 'until Ctrl-C');
    url = /http:\/\/127\.0\.0\.1:\d+\//.exec(server.err())![0];
    page = await browser.newPage();
    await page.route(
      ({ href }) => !href.startsWith(url),
      (route) => {
        outside.push(route.request().url());
        return route.abort();
      },
    );
  });
  beforeEach(() => page.goto(`${url}sample/guide.html`, { waitUntil: 'networkidle' }));
  afterEach(() => expect(outside).toEqual([]));
  afterAll(() => browser.close());

  it('takes its sidebar from the index', async () => {
    expect(await page.locator('.VPSidebar .text').allInnerTexts()).toEqual(['Start here', 'First guide']);
  });

  it('shows angle brackets and braces as text, and hides comments', async () => {
    const text = await page.getByRole('main').innerText();
    expect(text).toContain('Run muster show <id> with {{ name }} or {{ code }} and a :key: {name}');
    expect(text).not.toMatch(/a comment|<br>/);
  });

  it("finds a section, at GitHub's anchor", async () => {
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill('what is a zeppelin');
    const link = page.locator('.results').getByRole('link').first();
    expect(await link.getAttribute('href')).toBe('/sample/guide.html#2-what-clientrun-cant-do');
  });

  it('finds a section that lacks the verb of the query', async () => {
    await page.getByRole('button', { name: 'Search' }).click();
    await page.getByRole('searchbox').fill('create a zeppelin');
    await page.locator('.results a[href*="guide.html#2"]').waitFor();
  });

  it.each(['gone.html', 'sample/gone'])('says that %s is missing', async (path) => {
    expect((await page.goto(url + path))?.status()).toBe(404);
    await page.getByRole('heading', { name: 'Page not found' }).waitFor();
  });

  it('draws a diagram', async () => {
    const image = page.getByRole('img', { name: 'Diagram' });
    const response = await fetch(new URL((await image.getAttribute('src'))!, url));
    expect(await response.text()).toMatch(/^<svg.*publisher/s);
    expect((await image.boundingBox())!.width).toBeGreaterThan(100);
  });

  it.each([
    ['Security', 'Reports'],
    ['Script', 'echo started'],
    ['Schemas', 'task.json'],
  ])('follows the link %s out of docs/', async (name, text) => {
    await page.getByRole('link', { name }).click();
    await page.getByText(text).first().waitFor({ state: 'attached' });
  });

  it('omits the secrets in a linked folder', async () => {
    expect((await fetch(`${url}files/schemas/task.json`)).status).toBe(200);
    expect((await fetch(`${url}files/schemas/users.env.txt`)).status).toBe(404);
  });
});
