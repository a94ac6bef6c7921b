// The chat template in production, with Chromium, PostgreSQL and a real model (`npm run test:model`). Screenshots are
// written to .muster/screenshots.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import { button, endsWith, messagesOn, say, shows } from '../../e2e/chat-page.js';
import { INSTALL, killAll, run, start, type Terminal } from '../../e2e/terminals.js';
import { openBrowser, visit } from '../../support/browser.js';
import { aFolder, root } from '../../support/muster-program.js';
import { postgresUrl } from '../../support/postgres.js';
import { type World, world } from '../../support/world.js';
import { describeWithModel, LONG_ANSWER, SERVER } from './real-model.js';

jest.setTimeout(600_000);

const LOGIN = `
export const authorize = () => ({ user: 'ann' });
export const LOGIN_NOTICE = 'Signed in as Ann';`;

/** A very small model chooses neither tools nor orders well, so each request offers it at most one of each. */
const AGENT = `
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import { wrapLanguageModel } from 'ai';
import { createHelpdesk } from './support.ts';
const { baseURL, name } = ${JSON.stringify(SERVER)};
const inputs = { refund: { order: '1002', usd: 85 }, shipping: { parcel: 'PX-77' }, track: { parcel: 'PX-77' } };
function transformParams({ params }) {
  const { role, content: [{ text }] } = params.prompt.at(-1);
  const wanted = /Refund/.test(text) ? ['refund'] : /PX-77/.test(text) ? ['shipping', 'track'] : [];
  const tool = role === 'user' && params.tools.find((each) => wanted.includes(each.name));
  const settings = { ...params, temperature: 0, maxOutputTokens: /story/.test(text) ? 2000 : 60 };
  if (!tool) return { ...settings, tools: undefined, toolChoice: undefined };
  const input = inputs[tool.name];
  const properties = Object.fromEntries(Object.entries(input).map(([field, value]) => [field, { const: value }]));
  const example = [
    params.prompt.at(-1),
    { role: 'assistant', content: [{ type: 'tool-call', toolCallId: 'example', toolName: tool.name, input }] },
  ];
  return {
    ...settings,
    prompt: [...example, ...example, ...params.prompt.slice(-1)],
    tools: [{ ...tool, inputSchema: { ...tool.inputSchema, properties } }],
    toolChoice: { type: 'required' },
    providerOptions: { local: { parallel_tool_calls: false } },
  };
}
const model = createOpenAICompatible({ name: 'local', baseURL, includeUsage: true }).chatModel(name);
export default createHelpdesk(wrapLanguageModel({ model, middleware: { transformParams } }));`;

describeWithModel('the chat template with a real model', () => {
  let w: World;
  let project: string;
  let browser: Browser;
  let agent: Terminal;
  let url: string;

  async function startAgent(): Promise<void> {
    agent = start(project, 'npm run start:agent', w.settings);
    await agent.printed(/helpdesk-\S+(?= offers)/);
  }

  const photograph = (page: Page, name: string) =>
    page.screenshot({ path: join(root, `.muster/screenshots/chat-${name}.png`) });

  beforeAll(async () => {
    w = await world({ settings: { MUSTER_POSTGRES_URL: await postgresUrl(), MUSTER_LEASE_MS: 5000 } });
    await w.manager();
    project = join(aFolder(), 'chat');
    await run(root, `node bin/muster.cjs init chat '${project}'`);
    writeFileSync(join(project, 'lib/login.ts'), LOGIN);
    await run(project, `${INSTALL} @ai-sdk/openai-compatible@3.0.112 && npm run build`);
    writeFileSync(join(project, 'agent/index.ts'), AGENT);
    const web = start(project, 'npm start', w.settings);
    await Promise.all([startAgent(), web.printed(/Ready/)]);
    url = await web.printed(/http:\/\/127\.0\.0\.1:\d+/);
    browser = await openBrowser();
  });
  afterAll(async () => {
    await Promise.all([killAll(), browser?.close()]);
    await w.close();
  });

  it('pays an approved refund once, through a kill, a reload and Regenerate', async () => {
    const { page, faults } = await visit(browser, url);
    await say(page, 'Refund 1002');
    await shows(page, 'Refund 1002', /Refund needs approval.*order: 1002 · usd: 85/s);
    await photograph(page, 'approval');
    await agent.kill();
    expect(agent.output()).not.toContain('Refunded');
    await Promise.all([startAgent(), page.reload()]);
    await button(page, 'Approve').click();
    const paid = /Refund done.*Approved\s+\S/s;
    await endsWith(page, 'Refund 1002', paid);
    await Promise.all([
      page.waitForResponse((sent) => sent.request().method() === 'POST'),
      button(page, 'Regenerate').click(),
    ]);
    await endsWith(page, 'Refund 1002', paid);
    await photograph(page, 'refund');
    expect([agent.output().match(/Refunded \$\d+/g), faults]).toEqual([['Refunded $85'], []]);
  });

  it('stops an answer, and then shows a sub-agent in two tabs', async () => {
    const { page, faults } = await visit(browser, url);
    const { page: other } = await visit(browser, page.url());
    await say(page, LONG_ANSWER);
    await shows(page, LONG_ANSWER, /\w+ \w+/);
    await button(page, 'Stop').click();
    await endsWith(page, LONG_ANSWER, /\w.*Stopped$/s);
    const stopped = await messagesOn(page);
    await say(page, 'Where is PX-77?');
    await endsWith(page, ...stopped, 'Where is PX-77?', /Shipping specialist done.*Parcel tracking done\s+\S/s);
    await shows(other, ...(await messagesOn(page)));
    await photograph(other, 'sub-agent');
    expect(faults).toEqual([]);
  });
});
