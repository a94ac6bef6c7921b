// Follows docs/start/tutorial.md in the project that `muster init` creates, against `muster up`.
import { hasBrowser, openBrowser, visit } from '../support/browser.js';
import { root } from '../support/muster-program.js';
import { createProject, Reader, read } from '../support/reader.js';

const tutorial = read(root, 'docs/start/tutorial.md');
const unindented = (code: string): string => code.replace(/^ +/gm, '');

async function replayInBrowser(address: string): Promise<void> {
  const [, screen, button] = /choose \*\*(.+?)\*\*.*Click \*\*(.+?)\*\*/.exec(tutorial)!;
  const browser = await openBrowser();
  try {
    const { page } = await visit(browser, address);
    await page.getByRole('link', { name: screen!, exact: true }).click();
    await page.getByText('It came late.').first().waitFor();
    const response = page.waitForResponse('**/api/v1/dead-letters/replay');
    await page.getByRole('button', { name: button!, exact: true }).click();
    expect((await response).ok()).toBe(true);
    await page.context().close();
  } finally {
    await browser.close();
  }
}

/** Sends the request that the dashboard's button sends. */
async function replayOverHttp(address: string): Promise<void> {
  const groups = await fetch(new URL('/api/v1/dead-letters/groups', address));
  const { items } = (await groups.json()) as { items: { fingerprint: string }[] };
  const response = await fetch(new URL('/api/v1/dead-letters/replay', address), {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ select: { fingerprint: items[0]!.fingerprint }, background: true }),
  });
  expect(response.ok).toBe(true);
}

it('the tutorial works as written', async () => {
  const project = await createProject();
  const reader = new Reader(project, tutorial);

  // 1 and 2: the workflow, the servers and the agent.
  expect(unindented(read(project, 'src/tickets.ts'))).toContain(unindented(reader.next('ts')));
  await reader.expectOutput(reader.start().output);
  let agent = reader.start();
  await reader.expectOutput(agent.output);

  // 3 and 4: a ticket, and a reload.
  await reader.expectOutput(await reader.run());
  reader.edit('src/agent.ts');
  await reader.expectOutput(agent.output);

  // 5: an approval.
  await reader.run();
  await reader.poll();
  await agent.interrupt();
  expect(agent.output()).not.toContain('Mail to bob');

  // 6: a killed agent.
  agent = await reader.serve();
  await reader.run();
  const [, key, pid] = /(key .*) in process (\d+)/.exec(await reader.expectOutput(agent.output))!;
  await reader.run(reader.next().replace('PID', pid!));
  await agent.exited;
  expect(agent.output()).not.toContain('Mail to');
  agent = await reader.serve();
  expect(await reader.expectOutput(agent.output)).toContain(key);
  expect((await reader.poll()).match(/model call/g)).toHaveLength(1);

  // 7: a dead letter and its replay.
  await agent.interrupt();
  agent = await reader.serve();
  await reader.run();
  await reader.poll();
  await agent.interrupt();
  expect(agent.output().match(/^Sending/gm)).toHaveLength(3);
  agent = await reader.serve();
  await (hasBrowser ? replayInBrowser : replayOverHttp)((await reader.run()).trim());
  await reader.expectOutput(agent.output);
  expect(reader.blocks).toEqual([]);
}, 240_000);
