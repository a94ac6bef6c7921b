// A new user's first hour: installs Muster from a tarball, creates each project with `muster init`, and runs it. The
// chat is built for production, and used in Chromium with real servers.

import { once } from 'node:events';
import { readdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import type { Browser, Page } from 'playwright-core';
import type { Task } from '../../src/core/tasks/contract.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../support/browser.js';
import { eventually } from '../support/eventually.js';
import { aFolder, root } from '../support/muster-program.js';
import { tarEntries } from '../support/tar-entries.js';
import { type World, world } from '../support/world.js';
import { button, endsWith, messagesOn, say, shows } from './chat-page.js';
import { INSTALL, killAll, run, start, type Terminal } from './terminals.js';

jest.setTimeout(600_000);

const folder = aFolder();
const create = (template: string): Promise<void> =>
  run(folder, `node_modules/.bin/muster init ${template} 'My ${template}' && cd 'My ${template}' && ${INSTALL}`);

let w: World;
let tarball: string;
beforeAll(async () => {
  w = await world({ settings: { MUSTER_LEASE_MS: 5000 } });
  await w.manager();
  await run(root, `npm pack --silent --pack-destination '${folder}'`);
  tarball = readdirSync(folder)[0]!;
  await run(folder, `echo {} > package.json && ${INSTALL} --omit=optional ./${tarball}`);
});
afterAll(() => killAll().then(() => w.close()));

describe.each(['worker', 'python'])('the %s project', (template) => {
  const project = join(folder, `My ${template}`);
  beforeAll(() => create(template));
  afterEach(killAll);

  it('depends on the package that created it', () => {
    expect(tarEntries(join(project, 'vendor/muster.tgz'))).toEqual(tarEntries(join(folder, tarball)));
  });

  it('passes its type check and its tests', () => run(project, 'npm run typecheck && npm test'));

  // A TypeScript workflow waits for a step that its code has not awaited.
  const methods = template === 'python' ? ['approv', 'step'] : ['approv'];
  it.each(methods)('fails its tests if the await before flow.%s is missing', async (method) => {
    const file = join(project, template === 'python' ? 'app/tickets.py' : 'src/tickets.ts');
    const code = readFileSync(file, 'utf8');
    writeFileSync(file, code.replace(`await flow.${method}`, `flow.${method}`));
    try {
      await run(project, "! npm test > ../test.log 2>&1 && grep -q 'was never awaited' ../test.log");
    } finally {
      writeFileSync(file, code);
    }
  });

  it('runs in memory, and says so', async () => {
    await start(project, 'npm run dev').printed(/in memory.*Mail to ann.*Result/is);
  });

  it('uses servers that are configured', async () => {
    const settings = template === 'python' ? { MUSTER_API_URL: (await w.spawnApi()).url } : w.settings;
    const dev = start(project, 'npm run dev', settings);
    await dev.printed(/Result/);
    expect(dev.output()).not.toMatch(/in memory/i);
  });

  it('finds a renamed approval before a deployment, and holds the workflow after it', async () => {
    const isPython = template === 'python';
    const settings = isPython ? { MUSTER_API_URL: (await w.spawnApi()).url } : w.settings;
    const ticket = { customer: 'bob', message: 'Wrong size.', [isPython ? 'refund_usd' : 'refundUsd']: 200 };
    const old = start(project, 'npm start', settings);
    const { id } = await w.client.submit(isPython ? 'answer_ticket' : 'answer-ticket', ticket);
    const until = (fits: (task: Task | undefined) => boolean) =>
      eventually(() => w.client.task(id), fits, { withinMs: 120_000 });
    await until((task) => task?.status === 'suspended');
    await old.kill();
    const check = () => start(project, 'npm run check:workflows', settings);
    expect(await check().exited).toBe(0);

    const file = join(project, isPython ? 'app/tickets.py' : 'src/tickets.ts');
    const code = readFileSync(file, 'utf8');
    writeFileSync(file, code.replace(/(['"])review\1/, '$1second look$1'));
    const { exited, output } = check();
    expect([await exited, output()]).toEqual([1, expect.stringContaining('second look')]);
    start(project, 'npm start', settings);
    await w.client.approve(id);
    await until((task) => task?.error?.code === 'WORKFLOW_HELD');
    await w.client.cancel(id);
    writeFileSync(file, code);
  });

  it('refuses to start in production without servers', async () => {
    await expect(run(project, 'npm start')).rejects.toThrow(/forbids running in memory|MUSTER_API_URL/);
  });
});

describe('the fleet project', () => {
  const project = join(folder, 'My fleet');
  beforeAll(() => create('fleet'));
  afterEach(killAll);

  it('passes its type check and its tests', () => run(project, 'npm run typecheck && npm test'));

  it('runs in memory', async () => {
    await start(project, 'npm run dev').printed(/in memory.*monday-mobile: replaced by tuesday-mobile.*Next:/s);
  });

  it('publishes to RabbitMQ, and is repaired with the commands of its README', async () => {
    await start(project, 'npm run agents', w.settings).printed(/tester-small/);
    const publisher = start(project, 'npm run night -- mon payments', w.settings);
    for (const line of [/mon-payments: completed/, /mon-ledger: failed/, /mon-search: failed/])
      await publisher.printed(line);
    const commands = readFileSync(join(project, 'README.md'), 'utf8').match(
      /^npx muster (task|dlq|approvals)[^#\n]*/gm,
    )!;
    for (const command of commands) {
      const { exited, output } = start(project, command, w.settings);
      expect([command, await exited, output()]).toEqual([
        command,
        command.includes(' try ') ? 1 : 0,
        expect.any(String),
      ]);
    }
    for (const line of [/mon-ledger: completed/, /mon-search: completed/]) await publisher.printed(line);
  });
});

/** A login by cookie. A request without one reaches the template's placeholder. */
const LOGIN = `
import { authorize as placeholder } from './placeholder.ts';
export { LOGIN_NOTICE } from './placeholder.ts';
export function authorize(request: Request) {
  const user = request.headers.get('cookie')?.match(/user=(\\w+)/)?.[1];
  return user ? { user, mayDecide: () => !request.headers.get('cookie')?.includes('customer') } : placeholder(request);
}`;

/** The template's script, whose long answer pauses until the test responds to a request. */
const HELD_AGENT = `
import { scriptedModel } from 'muster/testing';
import { script } from './script.ts';
import { createHelpdesk } from './support.ts';
const model = scriptedModel((request) => {
  const reply = script(request);
  return typeof reply === 'string' && /returns/.test(request.text) ? { text: reply, hold: 12 } : reply;
}, { delayMs: 5 });
void (async () => {
  for (;;) {
    const release = await model.held();
    void fetch(String(process.env.GATE_URL)).then(release);
  }
})();
export default createHelpdesk(model);`;

const RETURNS = 'How do returns work?';
const BEGINNING = 'You can return any item within 30 days of its delivery, and';
const WHOLE = /^You can return (?!.*You can return).* just ask me for a refund\.$/s;
const HELP = /^I am a script.* about returns\.$/;

async function checkLayout(page: Page): Promise<void> {
  for (const width of [360, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    expect(await inaccessible(page)).toEqual([]);
  }
}

describeInBrowser('the chat project', () => {
  const project = join(folder, 'My chat');
  const ADDRESS = /http:\/\/127\.0\.0\.1:\d+/;
  let browser: Browser;
  beforeAll(async () => {
    await create('chat');
    browser = await openBrowser();
  });
  afterAll(() => browser.close());

  it('passes its type check and its tests', () => run(project, 'npm run typecheck && npm test'));

  it('checks its workflows', async () => {
    expect(await start(project, 'npm run check:workflows', w.settings).exited).toBe(0);
  });

  it('answers in memory, and with the new code after an edit', async () => {
    const dev = start(project, 'npm run dev');
    const { page, faults } = await visit(browser, await dev.printed(ADDRESS));
    await page.getByText('Placeholder login').waitFor();
    await checkLayout(page);
    await say(page, 'Hello');
    await endsWith(page, 'Hello', HELP);
    await dev.printed(/in memory/);

    const script = join(project, 'agent/script.ts');
    writeFileSync(script, readFileSync(script, 'utf8').replace('not a real model', 'recently edited'));
    await eventually(async () => {
      await button(page, 'Regenerate').click();
      await button(page, 'Regenerate').waitFor();
      return (await shows(page, 'Hello', HELP))[1]!.includes('recently edited');
    }, Boolean);
    expect(faults).toEqual([]);
    await dev.kill();
  });

  describe('in production', () => {
    const held: ServerResponse[] = [];
    const gate = createServer((_request, response) => held.push(response));
    let agent: Terminal;
    let web: Terminal;
    let url: string;
    let page: Page;
    let earlierRefunds: number;

    const allRefunds = () => agent.output().match(/Refunded/g)?.length ?? 0;
    const refunds = () => allRefunds() - earlierRefunds;
    const untilHeld = () => eventually(() => held.length, Boolean, { withinMs: 90_000 });
    const release = () => untilHeld().then(() => held.shift()!.end());

    async function startAgent(): Promise<void> {
      const GATE_URL = `http://127.0.0.1:${(gate.address() as AddressInfo).port}`;
      agent = start(project, 'npm run start:agent', { ...w.settings, GATE_URL });
      await agent.printed(/helpdesk-\S+(?= offers)/);
    }

    async function startWeb(PORT = '0'): Promise<void> {
      web = start(project, 'npm start', { ...w.settings, PORT });
      url = await web.printed(ADDRESS);
      await web.printed(/Ready/);
    }

    async function open(address: string, user = 'ann'): Promise<Page> {
      return (await visit(browser, address, { extraHTTPHeaders: { cookie: `user=${user}` } })).page;
    }

    async function beginLongAnswer(): Promise<void> {
      await say(page, RETURNS);
      await shows(page, RETURNS, BEGINNING);
      await untilHeld();
    }

    async function askForRefund(): Promise<void> {
      await say(page, 'Refund 1002');
      await button(page, 'Approve').waitFor();
    }

    beforeAll(async () => {
      await killAll();
      renameSync(join(project, 'lib/login.ts'), join(project, 'lib/placeholder.ts'));
      writeFileSync(join(project, 'lib/login.ts'), LOGIN);
      writeFileSync(join(project, 'agent/index.ts'), HELD_AGENT);
      await run(project, 'npm run build');
      await once(gate.listen(0, '127.0.0.1'), 'listening');
      await Promise.all([startAgent(), startWeb()]);
    });
    beforeEach(async () => {
      for (const response of held.splice(0)) response.end();
      earlierRefunds = allRefunds();
      page = await open(url);
    });
    afterAll(async () => {
      await killAll();
      gate.closeAllConnections();
      gate.close();
    });

    it('serves nobody with the placeholder login', async () => {
      const { page } = await visit(browser, url);
      await page.getByRole('alert').getByText('This chat has no login yet').waitFor();
    });

    it('shows a sub-agent under its tool call, and the conversation only to its user', async () => {
      await say(page, 'Where is order 1001?');
      await endsWith(page, 'Where is order 1001?', /Order lookup done.*Good news.*arrives tomorrow\.$/s);
      expect(await page.locator('.tool .agent').innerText()).toMatch(/^Parcel tracking done\s+Parcel PX-77 is at/);
      await checkLayout(page);
      const other = await open(page.url(), 'bob');
      await say(other, 'Hello');
      await endsWith(other, 'Hello', HELP);
    });

    it('continues an answer after a reload, and in a second tab', async () => {
      const tab = await open(page.url());
      await beginLongAnswer();
      await shows(tab, RETURNS, BEGINNING);
      await page.reload();
      await shows(page, RETURNS, BEGINNING);
      await release();
      for (const each of [page, tab]) await endsWith(each, RETURNS, WHOLE);
    });

    it('stops an answer, and answers the next message', async () => {
      await beginLongAnswer();
      await button(page, 'Stop').click();
      const stopped = /^You can return.* and\s+Stopped$/s;
      await endsWith(page, RETURNS, stopped);
      await say(page, 'Hello');
      await endsWith(page, RETURNS, stopped, 'Hello', HELP);
    });

    it('pays an approved refund once, even if its answer is regenerated', async () => {
      await askForRefund();
      await shows(page, 'Refund 1002', /Refund needs approval.*order: 1002 · usd: 85/s);
      await checkLayout(page);
      await page.reload();
      expect(refunds()).toBe(0);
      await button(page, 'Approve').click();
      const paid = /Refund done.*Approved.*within three days\.$/s;
      await endsWith(page, 'Refund 1002', paid);
      await Promise.all([
        page.waitForResponse((sent) => sent.request().method() === 'POST'),
        button(page, 'Regenerate').click(),
      ]);
      await endsWith(page, 'Refund 1002', paid);
      expect(refunds()).toBe(1);
    });

    it.each([
      ['Decline', /Refund declined.*Declined.*I have not refunded anything\.$/s],
      ['Stop', /No longer needed\s+Stopped$/],
      ['a new message', /Declined/],
    ])('pays nothing after %s during an approval, and continues', async (action, answer) => {
      await askForRefund();
      if (action !== 'a new message') {
        await button(page, action).click();
        await endsWith(page, 'Refund 1002', answer);
      }
      await say(page, 'Hello');
      await endsWith(page, 'Refund 1002', answer, 'Hello', HELP);
      expect(refunds()).toBe(0);
    });

    it('shows a customer no buttons while staff decide', async () => {
      const customer = await open(url, 'ann; customer=1');
      await say(customer, 'Refund 1001');
      await shows(customer, 'Refund 1001', /Waiting for our staff$/);
      expect(await button(customer, 'Approve').count()).toBe(0);
      await say(customer, 'Hello');
      await customer.getByText('once our staff have decided').waitFor();
      await button(customer, 'Withdraw request').click();
      await customer.getByText('No longer needed').waitFor();
    });

    it('answers a message that is sent during an answer afterwards', async () => {
      await beginLongAnswer();
      await say(page, 'Hello');
      await shows(page, RETURNS, BEGINNING, 'Hello');
      await release();
      await endsWith(page, RETURNS, WHOLE, 'Hello', HELP);
    });

    it('replaces an answer that is regenerated', async () => {
      await beginLongAnswer();
      await release();
      await button(page, 'Regenerate').click();
      await shows(page, RETURNS, BEGINNING);
      await release();
      await endsWith(page, RETURNS, WHOLE);
    });

    it('shows an error, and continues', async () => {
      await say(page, 'Please fail');
      await page.locator('article .error').waitFor();
      await checkLayout(page);
      const failed = await messagesOn(page);
      await endsWith(page, ...failed);
      await say(page, 'Hello');
      await endsWith(page, ...failed, 'Hello', HELP);
    });

    it('finishes an answer whose agent is killed', async () => {
      await beginLongAnswer();
      await agent.kill();
      held.length = 0;
      await startAgent();
      await release();
      await endsWith(page, RETURNS, WHOLE);
    });

    it('finishes an answer during which the web server restarts', async () => {
      await beginLongAnswer();
      await web.kill();
      await startWeb(new URL(url).port);
      await release();
      await endsWith(page, RETURNS, WHOLE);
    });
  });
});
