// The dependency graph and the exported file in a real browser, and the size of the dashboard.
import { mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { agent, type Client, capability, connect, type RunningAgent, workflow } from 'muster';
import type { Browser } from 'playwright-core';
import { storeReader } from '../../../src/app/stores.js';
import { dashboardFiles } from '../../../src/interfaces/api/dashboard-files.js';
import { runFile } from '../../../src/interfaces/api/run-file.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';

const MARKUP = '</script><img src=x onerror=alert(1)>';
const ONCE = { retry: { max_attempts: 1 }, breaker: false } as const;

const resize = capability('resize', ONCE).handle((input, { log }) => {
  if (input !== 7) return 'small';
  log.info(`opening ${MARKUP}`);
  throw new Error('the disk is full');
});
const publish = workflow('publish', async (_, flow) => {
  await flow.step(MARKUP, async () => {
    await flow.context.emit('a streamed draft');
    await flow.context.spend({ tokens: 1234 });
    return { title: 'a stored draft', password: 'hunter2' };
  });
  await flow.step('send', () => null);
});
const PAGES = Array.from({ length: 30 }, (_, i) => `page-${i}`);

describeInBrowser('the graph and the exported file', () => {
  let client: Client;
  let worker: RunningAgent;
  let http: Caller;
  let browser: Browser;
  beforeAll(async () => {
    client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
    worker = await agent('worker', [resize, publish], { concurrency: 8 }).start(client);
    http = await serving(client);
    browser = await openBrowser();
    await client.run({
      id: 'album',
      tasks: [
        { key: 'cover', capability: 'publish' },
        ...PAGES.map((key, i) => ({ key, capability: 'resize', parameters: i, after: ['cover'] })),
      ],
    });
    await eventually(
      () => http.ask('GET /api/v1/tasks/album/execution'),
      ({ body }) => !body.live,
    );
  });
  afterAll(async () => {
    await browser?.close();
    await http.stop();
    await worker.stop();
    await client.close();
  });

  const openFile = (html: string) => {
    const file = join(mkdtempSync(join(tmpdir(), 'muster-run-')), 'run.html');
    writeFileSync(file, html);
    return visit(browser, pathToFileURL(file).href);
  };

  it('loads the layout library on demand', () => {
    const files = [...dashboardFiles()];
    const [name] = files.find(([, { plain }]) => plain.includes('network-simplex'))!;
    expect(String(dashboardFiles().get('index.html')!.plain)).not.toContain(name);
  });

  it('folds a fan-out, and is used with the keyboard', async () => {
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/album`);
    await page.getByRole('button', { name: 'Graph', exact: true }).click();
    const graph = page.getByRole('list', { name: 'Dependency graph' });
    const failed = graph.getByRole('button', { name: /page-7 failed: the disk is full/ });
    await failed.waitFor();
    expect(await failed.getAttribute('aria-description')).toBe('After cover');
    expect(await inaccessible(page)).toEqual([]);

    await graph.getByRole('button', { name: /× 29/ }).press('Enter');
    await graph.getByRole('button', { name: /× 21/ }).waitFor();
    await failed.press('ArrowLeft');
    await page.keyboard.press('Enter');
    await page.waitForURL(/album\.cover\?view=graph/);
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await graph.getByText(MARKUP).waitFor();
    expect(await graph.locator(':focus').textContent()).toContain(MARKUP);
    await page.setViewportSize({ width: 400, height: 800 });
    await page.emulateMedia({ colorScheme: 'dark' });
    expect(await inaccessible(page)).toEqual([]);
    await page.getByRole('list', { name: 'Levels' }).getByRole('link').click();
    await failed.waitFor();
    expect(faults).toEqual([]);
  });

  it('exports the timeline, the graph, steps, logs and output, without secrets', async () => {
    const { text } = await http.ask('GET /api/v1/runs/album/export');
    expect(text).not.toContain('hunter2');
    const { page, faults } = await openFile(text);
    const panel = page.getByRole('complementary');
    await panel.getByText(`opening ${MARKUP}`).first().waitFor();
    await page.getByText('1,234 tokens').first().waitFor();
    await page.getByRole('button', { name: 'Graph', exact: true }).click();
    await page.getByRole('button', { name: 'Show 2 steps of cover' }).click();
    await panel.getByText('a stored draft').first().waitFor();
    await panel.getByText('a streamed draft').waitFor();
    expect(faults).toEqual([]);
  });

  it('exports failures first, within its limits', async () => {
    const exported = (nodes: number, bytes: number) => runFile(storeReader(client.instance), 'album', { nodes, bytes });
    const detailed = (html: string) => [...html.matchAll(/tasks\/album\.([\w-]+)\/details"/g)].map(([, key]) => key);
    expect(detailed(await exported(2, 1e6))).toEqual(['page-7', 'cover']);
    const [bare, small] = [await exported(0, 0), await exported(100, 20_000)];
    expect(detailed(small)[0]).toBe('page-7');
    expect(small.length - bare.length).toBeLessThan(23_000);
  });
});
