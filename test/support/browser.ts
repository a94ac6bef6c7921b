// Debian's Chromium, for browser tests of the dashboard. They need dist/interfaces/dashboard: `npm run build`.
import { existsSync, readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, type BrowserContext, type BrowserContextOptions, chromium, type Page } from 'playwright-core';
import { describeUnless, missingProgram } from './skip.js';

// The first is Chromium without the windows and menus of a browser, which take a third of its CPU time even if they are
// not shown.
const NAMES = ['chromium-headless-shell', 'chromium', 'google-chrome'];
const folders = (process.env.PATH ?? '').split(delimiter);
const found = NAMES.flatMap((name) => folders.map((folder) => join(folder, name))).find((file) => existsSync(file));

export const hasBrowser = found !== undefined;

/** Like describe(), but skips the tests where no Chromium is installed. */
export const describeInBrowser = describeUnless(missingProgram('Chromium', hasBrowser));

const ARGUMENTS = [
  '--no-sandbox',
  '--disable-gpu',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
];

/** The timeout for each wait. A busy machine may be slow to start the browser and render a page. */
const PATIENCE_MS = 90_000;
jest.setTimeout(PATIENCE_MS * 3);

export const openBrowser = (): Promise<Browser> =>
  chromium.launch({ executablePath: found!, args: ARGUMENTS, timeout: PATIENCE_MS });

// An open page keeps polling its API, and uses CPU time until the browser exits.
const tabs: BrowserContext[] = [];
afterEach(() => Promise.all(tabs.splice(0).map((tab) => tab.close())));

export interface Visit {
  readonly page: Page;
  /** Errors in the console, among them violations of the security policy, and requests to other hosts. */
  readonly faults: readonly string[];
}

/** Opens a new tab at this address, such as `${api.url}/ui`. */
export async function visit(browser: Browser, url: string, options: BrowserContextOptions = {}): Promise<Visit> {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, ...options });
  tabs.push(context);
  context.setDefaultTimeout(PATIENCE_MS);
  const page = await context.newPage();
  const faults: string[] = [];
  page.on('console', (message) => message.type() === 'error' && faults.push(message.text()));
  page.on('pageerror', (error) => faults.push(String(error)));
  page.on('request', (request) => {
    const { origin, protocol } = new URL(request.url());
    if (protocol !== 'data:' && origin !== new URL(url).origin) faults.push(`a request to ${request.url()}`);
  });
  await page.goto(url);
  return { page, faults };
}

const axe = readFileSync(require.resolve('axe-core/axe.min.js'), 'utf8');

/** Accessibility violations according to WCAG 2.2 AA, and whether the page scrolls horizontally. */
export async function inaccessible(page: Page): Promise<readonly string[]> {
  if (!(await page.evaluate(() => 'axe' in globalThis))) await page.evaluate(axe);
  return page.evaluate(async () => {
    // biome-ignore lint/suspicious/noExplicitAny: runs in the browser, where axe is a global.
    const { axe, document } = globalThis as any;
    const { violations } = await axe.run({
      runOnly: ['wcag2a', 'wcag2aa', 'wcag21a', 'wcag21aa', 'wcag22aa'],
      // Skips collecting details for the checks that pass.
      resultTypes: ['violations'],
    });
    const found = violations.flatMap(({ id, nodes }: { id: string; nodes: { html: string }[] }) =>
      nodes.map(({ html }) => `${id}: ${html.slice(0, 200)}`),
    );
    const { scrollWidth, clientWidth } = document.documentElement;
    return scrollWidth > clientWidth ? [...found, `scrolls sideways: ${scrollWidth} of ${clientWidth} px`] : found;
  });
}
