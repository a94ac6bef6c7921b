// The other dashboard screens in a real browser, as an operator, a developer and a viewer use them.
import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Browser } from 'playwright-core';
import { keysFor } from '../../../src/app/catalog.js';
import { exchangeName } from '../../../src/base/bus/names.js';
import { ApiKeys } from '../../../src/core/access/api-keys.js';
import { openAccess } from '../../../src/core/access/open.js';
import { RedisKeyStore } from '../../../src/core/access/redis-store.js';
import { capability } from '../../../src/core/worker/capability.js';
import { workflow } from '../../../src/core/workflows/flow/workflow.js';
import { describeInBrowser, inaccessible, openBrowser, visit } from '../../support/browser.js';
import { eventually } from '../../support/eventually.js';
import { type Caller, serving } from '../../support/http.js';
import { type World, world } from '../../support/world.js';

const MARKUP = '<img src=x onerror=alert(1)>&amp;"\'';

let fleet: World;
let http: Caller;
let browser: Browser;
let isRepaired = false;

describeInBrowser('the dashboard screens', () => {
  beforeAll(async () => {
    fleet = await world();
    await fleet.manager();
    http = await serving(fleet.client);
    browser = await openBrowser();
    await fleet.join('ann', [
      capability('greet').handle(() => MARKUP),
      capability('burn').handle(() => {
        if (isRepaired) return 'repaired';
        throw Object.assign(new Error(MARKUP), { code: 'BURNED', retryable: false });
      }),
    ]);
  });
  afterAll(async () => {
    await browser?.close();
    await http.stop();
    await fleet.close();
  });

  /** A run that waits for approval in its middle. */
  const aRun = () =>
    fleet.client.run({
      labels: { topic: MARKUP },
      tasks: [
        { key: 'first', capability: 'greet', parameters: { text: MARKUP } },
        { key: 'gate', capability: 'greet', after: ['first'], constraints: { requires_approval: true } },
        { key: 'last', capability: 'greet', after: ['gate'] },
      ],
    });

  it('shows why a run waits, and resumes it after an approval', async () => {
    const { id } = await aRun();
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
    const panel = page.getByRole('complementary');
    await panel.getByRole('heading', { name: 'gate awaiting approval' }).waitFor();
    await page.getByText('after gate').waitFor();
    await panel.getByRole('button', { name: 'Approve' }).click();
    await page.getByText('3 completed').waitFor();
    await page.getByRole('treeitem', { name: /^first/ }).click();
    await panel.getByText(JSON.stringify(MARKUP)).first().waitFor();
    expect(new URL(page.url()).pathname).toBe(`/ui/runs/${id}.first`);
    expect(faults).toEqual([]);
  });

  it('replays one failure first, and the others once it has completed', async () => {
    const tasks = await Promise.all([1, 2, 3].map((order) => fleet.client.submit('burn', { order })));
    for (const task of tasks) await fleet.until('letter.kept', { letter: `${task}:1` });
    const { page, faults } = await visit(browser, `${http.api.url}/ui/failures`);
    await page.getByRole('heading', { name: '3 tasks failed, from 1 cause.' }).waitFor();
    await page.getByRole('button', { name: 'Replay 3 tasks' }).click();
    await page.getByText('Stopped after 1: 1 task failed again. 2 left unchanged.').waitFor();
    // The button replays the dead letters that the dashboard has loaded, which may not include the new one yet.
    await fleet.until('letter.kept', ({ letter }) => letter.endsWith(':2'));
    await page.reload();
    isRepaired = true;
    await page.getByRole('button', { name: 'Replay 3 tasks' }).click();
    await page.getByText('No tasks have failed permanently.').waitFor();
    for (const task of tasks) expect(await fleet.client.result(task)).toBe('repaired');
    // The dashboard may request a dead letter just as it is replayed.
    expect(faults.filter((fault) => !fault.includes('404'))).toEqual([]);
  });

  it('edits the input of a failed task, shows what a replay would do, and discards', async () => {
    isRepaired = false;
    const task = await fleet.client.submit('burn', { order: 1 });
    await fleet.until('letter.kept', { letter: `${task}:1` });
    const { page } = await visit(browser, `${http.api.url}/ui/failures?letter=${task}`);
    await page.getByRole('button', { name: 'Edit the input' }).click();
    const input = page.getByLabel('Input for the next replay');
    await input.fill('{"order": ');
    await page.getByRole('button', { name: 'Save', exact: true }).click();
    await page.getByText('This is not valid JSON').waitFor();
    await input.fill('{"order": 2}');
    await page.getByRole('button', { name: 'Save', exact: true }).click();
    await page.getByText('Input, as edited').first().waitFor();
    await page.getByRole('button', { name: 'Dry run' }).click();
    await page.getByText('with the edited payload').waitFor();
    await page.getByRole('button', { name: 'Discard…' }).click();
    await page.getByLabel('Reason for permanently discarding 1 task').fill('a test');
    await page.keyboard.press('Enter');
    await page.getByText('No tasks have failed permanently.').waitFor();
  });

  it('finds a refused message by its id, and saves its correction whole', async () => {
    const text = '{"id":"invoice-77","capability":"greet","priorty":"P1","parameters":{"id":1234567890123456789}}';
    const channel = await (await fleet.amqp()).createConfirmChannel();
    channel.publish(exchangeName(fleet.prefix, 'task'), 'task.greet.p2', Buffer.from(text), {
      messageId: 'invoice-77',
    });
    const { page } = await visit(browser, `${http.api.url}/ui/work`);
    await fleet.until('letter.kept', ({ letter }) => !letter.includes(':'));
    await page.getByLabel('Search').fill('invoice-77');
    await page.keyboard.press('Enter');
    await page.getByRole('link', { name: /^Dead letter/ }).click();
    await page.getByRole('button', { name: 'Edit the message' }).click();
    const editor = page.getByLabel('Message for the next replay');
    expect(await editor.inputValue()).toBe(text);
    await editor.fill(text.replace('priorty', 'priority').replace(/\d{19}/, '"$&"'));
    await page.getByRole('button', { name: 'Save', exact: true }).click();
    await page.getByText('Message, as edited').first().waitFor();
    await page.getByRole('button', { name: 'Replay only this one' }).click();
    await eventually(
      () => fleet.client.tasks({ capability: 'greet' }),
      (tasks) =>
        tasks.some(({ parameters, priority }) => Object(parameters).id === '1234567890123456789' && priority === 'P1'),
    );
  });

  it('marks a superseded task, and replays it only with a reason', async () => {
    isRepaired = false;
    const pay = workflow('pay', (_, flow) =>
      flow.task('card', 'burn', {}).catch(() => flow.task('debit', 'greet', {})),
    );
    await fleet.join('shop', pay);
    await fleet.client.result(await fleet.client.submit('pay', {}));
    const { page } = await visit(browser, `${http.api.url}/ui/failures`);
    await page.getByText('Nothing to replay: this task is superseded.').waitFor();
    await page.getByRole('link', { name: 'has continued without it' }).waitFor();
    isRepaired = true;
    await page.getByRole('button', { name: 'Replay anyway…' }).click();
    await page.getByLabel('Reason for replaying a superseded task').fill('the debit bounced');
    await page.keyboard.press('Enter');
    await page.getByText('No tasks have failed permanently.').waitFor();
  });

  it('keeps typed input while other tasks die', async () => {
    await fleet.join('bob', [
      capability('tear').handle((input) => {
        throw Object.assign(new Error('torn'), { code: (input as { code: string }).code, retryable: false });
      }),
    ]);
    await fleet.client.submit('tear', { code: 'FIRST' });
    const { page } = await visit(browser, `${http.api.url}/ui/failures`);
    const target = page.getByLabel('Replay as another capability');
    await target.fill('mend');
    await page.getByRole('button', { name: 'Edit the input' }).click();
    const input = page.getByLabel('Input for the next replay');
    await input.fill('{"half": ');
    for (const code of ['FIRST', 'SECOND', 'SECOND', 'SECOND']) await fleet.client.submit('tear', { code });
    await page.getByRole('heading', { name: '5 tasks failed, from 2 causes.' }).waitFor();
    await page.getByRole('list', { name: 'Dead letters' }).getByRole('listitem').nth(1).waitFor();
    expect([await target.inputValue(), await input.inputValue()]).toEqual(['mend', '{"half": ']);
    await page.getByRole('button', { name: 'Replay only this one' }).click();
    await page.getByRole('button', { name: 'Use this name' }).click();
    await page.getByText('1 correction is not saved').waitFor();
  });

  it('navigates back through list filters, and with Esc from a run to the filtered list', async () => {
    const { id } = await fleet.client.submit('greet', {});
    const { page } = await visit(browser, `${http.api.url}/ui/work`);
    await page.getByLabel('Capability').fill('greet');
    await page.keyboard.press('Enter');
    await page.getByRole('button', { name: 'capability: greet' }).waitFor();
    await page.getByRole('link', { name: id }).click();
    await page.getByRole('complementary').waitFor();
    await page.keyboard.press('Escape');
    await page.waitForURL('**/ui/work?list=executions&capability=greet');
    for (const address of [`runs/${id}`, 'work?list=executions&capability=greet', 'work']) {
      await page.goBack();
      await page.waitForURL(`**/ui/${address}`);
    }
    expect(await page.getByLabel('Capability').inputValue()).toBe('');
  });

  it('folds a large run by capability, and cancels it', async () => {
    const tasks = Array.from({ length: 1000 }, (_, i) => ({
      key: `t${i}`,
      capability: i % 100 === 0 ? 'seldom' : 'often',
    }));
    const { id } = await fleet.client.run({ tasks });
    const { page, faults } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
    await page.getByText('1,000 queued').waitFor();
    await page.getByRole('treeitem', { name: /^seldom × 10/ }).click();
    await page.getByRole('treeitem', { name: /^t900\b/ }).click();
    await page.getByRole('complementary').getByRole('heading', { name: 't900 queued' }).waitFor();
    await page.getByRole('button', { name: 'Cancel the run…' }).click();
    await page.getByRole('button', { name: 'Cancel the run', exact: true }).click();
    await page.getByText('1,000 cancelled').waitFor();
    expect(faults).toEqual([]);
  });

  it('saves a run as a file that opens without a server', async () => {
    const { id } = await aRun();
    const { page } = await visit(browser, `${http.api.url}/ui/runs/${id}`);
    const download = page.waitForEvent('download');
    await page.getByRole('button', { name: 'Save as a file' }).click();
    const file = join(mkdtempSync(join(tmpdir(), 'muster-run-')), 'run.html');
    await (await download).saveAs(file);
    expect(readFileSync(file, 'utf8')).not.toContain(MARKUP);
    const saved = await visit(browser, pathToFileURL(file).href);
    await saved.page.getByText(id, { exact: true }).waitFor();
    await saved.page.getByRole('treeitem', { name: /^first/ }).click();
    await saved.page.getByRole('complementary').getByText(JSON.stringify(MARKUP)).first().waitFor();
    expect(saved.faults).toEqual([]);
  });

  it('reports that the API is down, and catches up when it returns', async () => {
    const own = await serving(fleet.client);
    const { page } = await visit(browser, `${own.api.url}/ui/work`);
    await page.getByText('live', { exact: true }).waitFor();
    await own.stop();
    await page.getByText('Not up to date since').waitFor();
    const task = await fleet.client.submit('greet', {});
    const again = await serving(fleet.client, { port: Number(new URL(own.api.url).port) });
    await page.getByRole('link', { name: task.id }).waitFor();
    await page.getByText('live', { exact: true }).waitFor();
    await again.stop();
  });

  it('requires sign-in, and gives a viewer read-only access', async () => {
    const store = new RedisKeyStore(fleet.redis, keysFor(fleet.prefix));
    const { clock, names, journal } = fleet.client.instance.ports;
    const keys = new ApiKeys({ store, journal, clock, names, actor: 'tester' });
    const { key, record } = await keys.create({ role: 'viewer', label: 'vic' });
    const authenticator = openAccess(fleet.client.instance.config, store, clock, false);
    const guarded = await serving(fleet.client, { authenticator });
    const { id } = await aRun();
    const { page } = await visit(browser, `${guarded.api.url}/ui/runs/${id}`);
    await page.getByLabel('API key or token').fill('secret…');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByText('This is not a key or token').waitFor();
    await page.getByLabel('API key or token').fill('wrong');
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByLabel('API key or token').fill(key);
    await page.getByRole('button', { name: 'Sign in' }).click();
    await page.getByRole('heading', { name: 'gate awaiting approval' }).waitFor();
    await page.getByText(/^vic, viewer/).waitFor();
    expect(
      await page
        .getByRole('complementary')
        .getByRole('button', { name: /Approve|Cancel/ })
        .count(),
    ).toBe(0);
    await keys.revoke(record.id, 'vic left');
    await page.getByText('the API key is revoked').waitFor();
    await guarded.stop();
  });

  it('are accessible in light and dark mode, on wide and narrow screens', async () => {
    const { id } = await aRun();
    await fleet.until('task.completed', { task: `${id}.first` });
    const { page, faults } = await visit(browser, `${http.api.url}/ui`);
    for (const place of [
      `runs/${id}`,
      'work',
      'work?list=executions',
      'failures',
      'fleet',
      'sessions',
      'submit?capability=greet',
    ]) {
      await page.goto(`${http.api.url}/ui/${place}`);
      await page.getByRole('heading', { level: 1 }).waitFor();
      for (const [colorScheme, width] of [
        ['light', 1280],
        ['dark', 400],
      ] as const) {
        await page.emulateMedia({ colorScheme });
        await page.setViewportSize({ width, height: 800 });
        expect([place, width, await inaccessible(page)]).toEqual([place, width, []]);
      }
    }
    expect(faults).toEqual([]);
  });
});
