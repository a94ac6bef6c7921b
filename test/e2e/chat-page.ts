/** The page of the chat template in a browser. */
import type { Page } from 'playwright-core';
import { eventually } from '../support/eventually.js';

export const button = (page: Page, name: string) => page.getByRole('button', { name, exact: true });
export const messagesOn = async (page: Page) =>
  (await page.getByRole('article').allInnerTexts()).map((text) => text.trim());

export async function say(page: Page, text: string): Promise<void> {
  // Text that is typed before React has hydrated the page is lost.
  await eventually(async () => {
    await page.getByLabel('Message').clear();
    await page.getByLabel('Message').fill(text);
    return button(page, 'Send').isEnabled();
  }, Boolean);
  await button(page, 'Send').click();
}

/** Waits until the page shows exactly these messages. */
export async function shows(page: Page, ...expected: (string | RegExp)[]): Promise<string[]> {
  const fits = (text: string, i: number) => text === expected[i] || (expected[i] as RegExp).test?.(text);
  const isShown = (shown: string[]) => shown.length === expected.length && shown.every(fits);
  return eventually(() => messagesOn(page), isShown, { withinMs: 90_000 });
}

/** The same once the last answer has ended, and again after a reload. */
export async function endsWith(page: Page, ...expected: (string | RegExp)[]): Promise<void> {
  await shows(page, ...expected);
  await button(page, 'Regenerate').waitFor();
  const shown = await shows(page, ...expected);
  expect(await page.getByRole('main').getByRole('alert').allInnerTexts()).toEqual([]);
  await page.reload();
  await shows(page, ...shown);
}
