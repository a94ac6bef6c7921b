// The HTML page of a rehearsal, opened from a file in Chromium.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser, BrowserContextOptions } from 'playwright-core';
import { GROUPS, type RehearsalReport } from '../../../src/integrations/changes/contract.js';
import { rehearsalPage } from '../../../src/integrations/changes/rehearsal-page.js';
import { judgeRehearsal } from '../../../src/integrations/changes/thresholds.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { aCase, aCaseWith, aReport, casesOf, withBaseline } from './reports.js';

it('redacts secrets before it shortens text', () => {
  const one = aCase('a', 'same');
  const input = { password: 'hunter2', note: `${'x '.repeat(1985)}postgres://app:hunter2hunter2hunter2@db` };
  const page = rehearsalPage(aReport([{ ...one, input }]));
  expect(page).toContain('password: &quot;[redacted]');
  expect(page).not.toContain('hunt');
});

describeInBrowser('in a browser', () => {
  const folder = mkdtempSync(join(tmpdir(), 'muster-rehearsal-'));
  let browser: Browser;
  beforeAll(async () => {
    browser = await openBrowser();
  });
  afterAll(async () => {
    await browser.close();
    rmSync(folder, { recursive: true });
  });

  function open(report: RehearsalReport, options?: BrowserContextOptions) {
    const file = join(folder, 'rehearsal.html');
    writeFileSync(file, rehearsalPage(report, judgeRehearsal(report, { maxRefused: 0 })));
    return visit(browser, pathToFileURL(file).href, options);
  }
  const mixed = aReport(casesOf({ same: 2, different: 1, refused: 1, failed: 1, skipped: 1 }).map(withBaseline));

  it('lists refused cases first, and shows the takes side by side without a script', async () => {
    const { page, faults } = await open(mixed, { javaScriptEnabled: false });
    expect(await page.locator('h2').allInnerTexts()).toEqual([
      'Refused, or lacks its approval 1',
      'Different actions 1',
      'Failed 1',
      'Same actions 2',
      'Skipped for the budget 1',
    ]);
    expect(await page.locator('#refused summary').innerText()).toContain('maria refused: "The item was used."');
    const actions = page.locator('#different h3:text("Actions") + div > div');
    const boxes = await Promise.all((await actions.all()).map((side) => side.boundingBox()));
    expect(boxes.map((box) => box!.y)).toEqual(Array(3).fill(boxes[0]!.y));
    expect(await actions.locator('mark').allInnerTexts()).toEqual(['amount: 90', 'amount: 120']);
    expect(await page.locator('#different h3:text("Instructions") + div mark').allInnerTexts()).toEqual([
      'Check the policy before each refund.',
      'Be brief.',
    ]);
    expect(faults).toEqual([]);
  });

  it.each([
    ['light', 1280],
    ['dark', 360],
  ] as const)('is accessible in %s colors at %d pixels', async (colorScheme, width) => {
    const cases = [...mixed.cases, withBaseline(aCaseWith('long'.repeat(100), 'refused'))];
    const { page } = await open(aReport(cases), { colorScheme, viewport: { width, height: 800 } });
    for (const closed of await page.locator('details:not([open]) > summary').elementHandles()) await closed.click();
    expect(await inaccessible(page)).toEqual([]);
  });

  it('shows markup in any field as text', async () => {
    const hostile = '"></title></pre></summary><script>alert(1)</script><img src=x onerror=alert(1)><!-- &lt;';
    const cases = GROUPS.map((group) => withBaseline(aCaseWith(hostile, group)));
    const { page, faults } = await open(aReport(cases, { types: [hostile] }));
    expect(await page.locator('script, img').count()).toBe(0);
    expect(await page.locator('summary code').allTextContents()).toEqual(GROUPS.map(() => hostile));
    expect(await page.title()).toContain(hostile);
    expect(faults).toEqual([]);
  });

  it('keeps 1,000 cases on a few screens, and each within reach', async () => {
    const { page } = await open(aReport(casesOf({ same: 900, different: 70, refused: 30 }).map(withBaseline)));
    expect((await page.locator('main').boundingBox())!.height).toBeLessThan(8000);
    await page.getByText('880 more cases').click();
    await page.locator('#same .case > summary').last().click();
    expect(await page.locator('#same .case[open]').innerText()).toMatch(/same-900.*It arrives on Monday/s);
  });
});
