// The short examples of the guides do what the text around them says. Whole programs run in test/e2e/guide-examples.test.ts.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { agent, capability, NonRetryableError, RetryAfterError, workflow } from 'muster';
import { final, offer, outcome, result, start, useManualWorld, world } from '../core/worker/manual-workflows.js';
import { examplesOf } from '../support/examples.js';

useManualWorld();

/** Runs the examples under some headings as one program, and returns the variables in `names`. */
function evaluate(page: string, headings: readonly string[], names: string, given: object = {}) {
  const examples = examplesOf(`guides/${page}.md`).filter(({ under }) => headings.includes(under));
  const scope = { agent, capability, client: world.client, NonRetryableError, RetryAfterError, workflow, ...given };
  const body = `return (async () => {\n${examples.map(({ code }) => code).join('\n')}\nreturn { ${names} };\n})()`;
  return world.until<Record<string, never>>(new Function(...Object.keys(scope), body)(...Object.values(scope)));
}

const run = async (name: string, input?: unknown) => result(await start(name, input));

it('the common jobs of workflows', async () => {
  let checks = 0;
  const { order, cartId, ...workflows } = await evaluate(
    'workflows',
    ['Common jobs'],
    'order, cartId, album, checkout, cart, gift, awaitExport',
    { isReady: () => ++checks === 3 },
  );
  const resize = capability('resize').handle((input) => `small ${(input as { image: string }).image}`);
  await offer(resize, ...Object.values(workflows));

  expect(await run('album', { images: ['a', 'b'] })).toEqual(['small a', 'small b']);
  expect(await result(order!)).toBe('paid 500');
  expect(await run('checkout')).toBe('expired');
  expect(await world.client.workflows.getState(cartId!)).toMatchObject({ state: { items: ['lamp'] } });
  expect(await run('gift')).toBe('paid 0');
  await run('await-export');
  expect(checks).toBe(3);
});

it("a workflow's fallback", async () => {
  const { pay } = await evaluate('workflows', ['Handling failures'], 'pay');
  const card = capability('charge-card').handle(() => {
    throw Object.assign(final('declined'), { code: 'CARD_DECLINED' });
  });
  const debit = capability('charge-debit').handle(() => 'debited');
  await offer(pay!, card, debit);
  expect(await run('pay')).toBe('debited');
});

it('the handlers of the guides to retries and handlers', async () => {
  const mails: string[] = [];
  let [isLocked, isDown] = [true, true];
  const given = {
    isLocked() {
      const wasLocked = isLocked;
      isLocked = false;
      return wasLocked;
    },
    copy: () => 'copied',
    sendMail(reader: string) {
      if (reader === 'bob' && isDown) {
        isDown = false;
        throw new Error('down');
      }
      mails.push(reader);
    },
  };
  const headings = ['Non-retryable errors and custom backoff', 'Postponing a task without failing it'];
  const handlers = await evaluate('retries', headings, 'sync, remind', given);
  const { newsletter } = await evaluate('handlers', ['Run each effect once'], 'newsletter', given);
  await offer(newsletter!, ...Object.values(handlers));

  expect(await outcome(await start('sync'))).toMatchObject({ status: 'dead', attempt: 1 });
  expect(await outcome(await start('sync', { account: 7 }))).toMatchObject({ output: 'copied', attempt: 2 });
  await run('newsletter', { readers: ['ann', 'bob'] });
  await run('remind', { reader: 'cy' });
  expect(mails).toEqual(['ann', 'bob', 'cy']);
});

it('the replay of dead letters', async () => {
  let isDown = true;
  await offer(
    capability('charge').handle(() => {
      if (isDown) throw final('down');
      return 'charged';
    }),
  );
  const id = await start('charge');
  await outcome(id);
  await world.advance(5000);
  isDown = false;
  expect(await evaluate('dead-letters', ['Replaying'], 'items')).toMatchObject({ items: [{ task: id }] });
  expect(await result(id)).toBe('charged');
});

it('a retried handler submits its follow-up task once', async () => {
  let attempts = 0;
  // The example's handler, which fails after its first submission.
  const failingOnce = (name: string) => ({
    handle: (handler: (input: unknown, context: unknown) => Promise<void>) =>
      capability(name).handle(async (input, context) => {
        await handler(input, context);
        if (++attempts === 1) throw new Error('down');
      }),
  });
  const { preview } = await evaluate('handlers', ['Submit tasks from a handler'], 'preview', {
    capability: failingOnce,
  });
  await offer(preview!);
  await run('preview', { ref: 'main' });
  expect(attempts).toBe(2);
  expect(await world.client.tasks({ capability: 'clean-up' })).toHaveLength(1);
});

it('a refund is paid only after its approval', async () => {
  const paid: number[] = [];
  const { refund } = await evaluate('approvals', ['Approvals'], 'refund', { pay: (usd: number) => paid.push(usd) });
  await offer(refund!);
  const id = await start('refund', { usd: 25 });
  await (await world.approval(id)).approve();
  expect(await result(id)).toBe('refunded');
  expect(await run('refund', { usd: 70 })).toBe('kept');
  expect(paid).toEqual([25]);
});

it('a handler learns that its attempt is the last', async () => {
  const answers: boolean[] = [];
  const [example] = examplesOf('guides/retries.md').filter(({ under }) => under === 'Counting attempts');
  const isLast = new Function('context', `return (async () => {\n${example!.code}\nreturn isLast;\n})()`);
  await offer(
    capability('flaky').handle(async (_, context) => {
      answers.push(await isLast(context));
      throw new Error('down');
    }),
  );
  await outcome(await start('flaky'));
  expect(answers).toEqual([false, false, true]);
});

it('a changed priority applies to a waiting task', async () => {
  const { task } = await evaluate('priority', ['Priority', 'Change a priority'], 'task');
  expect(await world.client.task((task! as { id: string }).id)).toMatchObject({ priority: 'P0' });
});

it("a workflow's files outlast its wait", async () => {
  const published: string[] = [];
  const { report } = await evaluate('large-values', ['The workspace'], 'report', {
    join,
    readFile: readFileSync,
    writeFile: writeFileSync,
    render: () => 'text',
    publish: (file: Buffer) => published.push(`${file}`),
  });
  await offer(report!);
  const id = await start('report');
  const approval = await world.approval(id);
  await world.advance(60_000);
  await approval.approve();
  await result(id);
  expect(published).toEqual(['text']);
});
