// The short examples of the guides do what the text around them says, in memory and on a manual clock.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { agent, capability, NonRetryableError, RetryAfterError, workflow } from 'muster';
import { scriptedModel } from 'muster/testing';
import {
  delay,
  final,
  offer,
  outcome,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from '../core/worker/manual-workflows.js';
import { example, read } from './blocks.js';
import { aConsole, evaluate, type Untyped } from './evaluate.js';

useManualWorld();

/** Runs examples with the names that every guide assumes, and returns the variables in `names`. */
function follow(code: string, names = '', given: object = {}): Promise<Untyped> {
  const usual = { agent, capability, client: world.client, NonRetryableError, RetryAfterError, workflow };
  return world.until(evaluate(code, { given: { ...usual, ...given }, returns: `{ ${names} }` }));
}

/** `agent()` for an example that starts its agent without a client, which would connect to the reader's servers. */
const agentOfWorld = (...definition: Parameters<typeof agent>) => ({
  start: () => agent(...definition).start(world.client),
});

const echo = (name: string) => capability(name).handle((input) => input);
const taskOf = async (task: string | { id: string }) =>
  (await world.client.task(typeof task === 'string' ? task : task.id))!;
const run = async (name: string, input?: unknown) => result(await start(name, input));

it('the common jobs of workflows', async () => {
  let checks = 0;
  const { order, cartId, ...workflows } = await follow(
    example(
      'guides/workflows',
      "workflow('album'",
      "workflow('checkout'",
      "workflow('cart'",
      "workflow('gift'",
      "workflow('await-export'",
    ),
    'order, cartId, album, checkout, cart, gift, awaitExport',
    { isReady: () => ++checks === 3 },
  );
  const resize = capability('resize').handle((input) => `small ${(input as { image: string }).image}`);
  await offer(resize, ...Object.values<Untyped>(workflows));

  expect(await run('album', { images: ['a', 'b'] })).toEqual(['small a', 'small b']);
  expect(await result(order)).toBe('paid 500');
  expect(await run('checkout')).toBe('expired');
  expect(await world.client.workflows.getState(cartId)).toMatchObject({ state: { items: ['lamp'] } });
  expect(await run('gift')).toBe('paid 0');
  await run('await-export');
  expect(checks).toBe(3);
});

it("a workflow's fallback", async () => {
  const { pay } = await follow(example('guides/workflows', "workflow('pay'"), 'pay');
  const card = capability('charge-card').handle(() => {
    throw Object.assign(final('declined'), { code: 'CARD_DECLINED' });
  });
  const debit = capability('charge-debit').handle(() => 'debited');
  await offer(pay, card, debit);
  expect(await run('pay')).toBe('debited');
});

it('a trip without a flight cancels its hotel', async () => {
  const cancelHotel = jest.fn();
  const given = { bookHotel: () => 'room 7', bookFlight: () => Promise.reject(final('sold out')), cancelHotel };
  await offer((await follow(example('guides/workflows', "workflow('trip'"), 'trip', given)).trip);
  await outcome(await start('trip'));
  await world.advance(5000);
  expect(cancelHotel.mock.calls).toEqual([['room 7']]);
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
  const { sync } = await follow(example('guides/retries', "capability('sync')"), 'sync', given);
  const { newsletter } = await follow(example('guides/handlers', "capability('newsletter')"), 'newsletter', given);
  await offer(newsletter, sync);

  expect(await outcome(await start('sync'))).toMatchObject({ status: 'dead', attempt: 1 });
  expect(await outcome(await start('sync', { account: 7 }))).toMatchObject({ output: 'copied', attempt: 2 });
  await run('newsletter', { readers: ['ann', 'bob'] });
  expect(mails).toEqual(['ann', 'bob']);
});

it('the results of dependencies, in a published DAG and in the test of one handler', async () => {
  const { scan, upgrade } = await follow(example('guides/runs', "context.dependency('scan'"), 'scan, upgrade');
  const tried = example('guides/testing', 'world.try(upgrade');
  expect(await evaluate(tried, { given: { world, upgrade }, returns: 'result' })).toBe('upgraded zod');

  await offer(
    scan.handle(() => ({ outdated: ['pino'] })),
    upgrade,
  );
  const { console, lines } = aConsole();
  await follow(example('guides/runs', 'waitForConfirms'), '', { channel: world.channel(), console, user: 'nightly' });
  await world.advance(60_000);
  expect(await result('mon-shop.upgrade')).toBe('upgraded pino');
  expect(lines).toEqual([['completed']]);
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
  expect(await follow(example('guides/dead-letters', 'client.deadLetters.replay'), 'items')).toMatchObject({
    items: [{ task: id }],
  });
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
  const { preview } = await follow(example('guides/handlers', "capability('preview')"), 'preview', {
    capability: failingOnce,
  });
  await offer(preview);
  await run('preview', { ref: 'main' });
  expect(attempts).toBe(2);
  expect(await world.client.tasks({ capability: 'clean-up' })).toHaveLength(1);
});

it('a refund is paid only after its approval', async () => {
  const paid: number[] = [];
  const { refund } = await follow(example('guides/approvals', "workflow('refund'"), 'refund', {
    pay: (usd: number) => paid.push(usd),
  });
  await offer(refund);
  const id = await start('refund', { usd: 25 });
  await (await world.approval(id)).approve();
  expect(await result(id)).toBe('refunded');
  expect(await run('refund', { usd: 70 })).toBe('kept');
  expect(paid).toEqual([25]);
});

it('a handler upgrades only after its approval', async () => {
  await offer((await follow(example('guides/approvals', "capability('upgrade')"), 'upgrade')).upgrade);
  const [approved, refused] = [await start('upgrade', { repo: 'shop' }), await start('upgrade', { repo: 'blog' })];
  await (await world.approval(approved)).approve();
  await (await world.approval(refused)).refuse();
  expect(await result(approved)).toBe('upgraded');
  expect(await outcome(refused)).toMatchObject({ reason: 'skipped' });
});

it('a trigger starts a task for the events that match', async () => {
  await follow(example('guides/webhooks', 'build.finished'));
  await world.advance(5000);
  for (const ok of [false, true]) await world.client.publish('build.finished', { id: 12, ok });
  await world.advance(5000);
  expect(await world.client.tasks({ capability: 'announce' })).toMatchObject([
    { parameters: { text: 'build 12 passed' } },
  ]);
});

it("a large model replaces a small one's invalid answer", async () => {
  const { generateText, Output } = require('ai');
  const small = scriptedModel(['Quite good.'], { modelId: 'small' });
  const large = scriptedModel(['{"stars":4}'], { modelId: 'large' });
  const given = { generateText, Output, durable: require('muster/ai').durable, z: require('zod').z, small, large };
  await offer((await follow(example('guides/models', "workflow('rate'"), 'rate', given)).rate);
  expect(await run('rate', { review: 'Bright.' })).toEqual({ stars: 4 });
  expect(small.requests).toHaveLength(1);
});

it('a handler learns that its attempt is the last', async () => {
  const answers: boolean[] = [];
  const code = example('guides/retries', 'const isLast');
  const isLast = (context: object) => evaluate(code, { given: { context }, returns: 'isLast' });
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
  const { task } = await follow(example('guides/priority', "priority: 'P1'", 'client.setPriority'), 'task');
  expect(await taskOf(task)).toMatchObject({ priority: 'P0' });
});

it('a scan that finds nothing ends its branch', async () => {
  const { scan } = await follow(example('guides/runs', 'context.skip'), 'scan');
  await offer(scan);
  expect(await outcome(await start('scan', { outdated: [] }))).toMatchObject({ reason: 'skipped' });
});

it("a workflow's files outlast its wait", async () => {
  const published: string[] = [];
  const { report } = await follow(example('guides/large-values', 'flow.context.workspace'), 'report', {
    join,
    readFile: readFileSync,
    writeFile: writeFileSync,
    render: () => 'text',
    publish: (file: Buffer) => published.push(`${file}`),
  });
  await offer(report);
  const id = await start('report');
  const approval = await world.approval(id);
  await world.advance(60_000);
  await approval.approve();
  await result(id);
  expect(published).toEqual(['text']);
});

it('an agent keeps slots free for P0', async () => {
  const deploy = capability('deploy').handle(() => delay(60_000));
  await follow(example('guides/priority', 'reserveP0'), '', { deploy });
  for (let n = 0; n < 8; n++) await start('deploy');
  expect(await world.client.tasks({ states: ['running'] })).toHaveLength(6);
  expect(await taskOf(await start('deploy', {}, { priority: 'P0' }))).toMatchObject({ status: 'running' });
  await world.advance(120_000);
});

it('an agent has the concurrency and the tags that it is given', async () => {
  const given = { agent: agentOfWorld, review: echo('review'), summarise: echo('summarise') };
  const { running } = await follow(example('guides/agents', "agent('reviewer'"), 'running', given);
  expect(await world.client.agents()).toMatchObject([{ agent: { agent_id: 'reviewer', capacity: 8, tags: ['code'] } }]);
  expect(await run('summarise', 'text')).toBe('text');
  await world.until(running.stop());
});

describe('the guide to tasks', () => {
  beforeEach(() => offer(echo('build'), echo('deploy')));

  it('holds a deployment for its build and an approval, and cancels it', async () => {
    const { build, deploy } = await follow(example('guides/tasks', 'requiresApproval'), 'build, deploy');
    expect(await result(build.id)).toEqual({ ref: 'main' });
    expect(await taskOf(build)).toMatchObject({ priority: 'P1' });
    expect(await taskOf(deploy)).toMatchObject({ status: 'blocked' });
    expect(
      await follow(example('guides/cancellation', 'client.cancel(deploy)'), 'cancelled, state', { deploy }),
    ).toEqual({
      cancelled: true,
      state: 'cancelled',
    });
  });

  it('reads the error of a dead task', async () => {
    await offer(capability('charge').handle(() => Promise.reject(final('declined'))));
    const { console, lines } = aConsole();
    const task = await world.client.submit('charge');
    const code = example('guides/tasks', 'TASK_DEAD', 'const { status, result, error }');
    const error = expect.objectContaining({ message: 'declined' });
    expect(await follow(code, 'status, result, error', { console, task })).toEqual({ status: 'dead', error });
    expect(lines).toEqual([[expect.stringContaining('declined'), error]]);
  });

  it('submits a batch', async () => {
    const { results } = await follow(example('guides/tasks', 'client.runOutcome'), 'results');
    expect(results).toEqual([{ ref: 'v1' }, { ref: 'v2' }]);
  });

  it('follows the progress of one task', async () => {
    await offer(capability('index').handle((_, context) => context.progress(0.4, 'indexing')));
    const task = await world.client.submit('index', {}, { delayMs: 5000 });
    const { console, lines } = aConsole();
    // The reader's program does other work before the last line.
    const code = example('guides/tasks', 'task.progressed').replace('await reports', 'await work();\nawait reports');
    const work = async () => {
      await world.client.submit('index');
      await delay(10_000);
    };
    await follow(code, '', { console, task, work });
    expect(lines).toEqual([[0.4, 'indexing']]);
  });

  it('submits once under a key', async () => {
    const { first, retried } = await follow(example('guides/tasks', "'build-v42'"), 'first, retried');
    expect(retried.id).toBe(first.id);
  });
});

it('the timeout of result() ends only the wait, and the deadline ends the task', async () => {
  await expect(follow(example('guides/cancellation', 'const timed'))).rejects.toMatchObject({ code: 'WAIT_TIMEOUT' });
  const [task] = await world.client.tasks();
  expect(await outcome(task!.id)).toMatchObject({ status: 'dead', reason: 'deadline' });
});

it('a safe handler downloads with its signal, reports progress and sends its mail', async () => {
  const fetch = jest.fn(async () => 'figures');
  const sendMail = jest.fn(() => 'sent');
  const { report } = await follow(example('guides/handlers', "capability('report'"), 'report', { fetch, sendMail });
  await offer(report);
  const id = await start('report', { month: 'may' });
  expect(await taskOf(id)).toMatchObject({ result: 'sent', progress: { fraction: 0.5 } });
  expect(fetch.mock.calls).toEqual([['https://example.com/may', { signal: expect.any(AbortSignal) }]]);
  expect(sendMail.mock.calls).toEqual([['figures', expect.stringContaining(id)]]);
});

it('a budget stops its task', async () => {
  const answerTicket = capability('answer-ticket').handle((_, context) => context.reserve({ usd: 0.6 }));
  await offer(answerTicket);
  await follow(example('guides/budgets', 'client.submit(answerTicket'), '', { answerTicket, ticket: {} });
  const [task] = await world.client.tasks();
  expect(await outcome(task!.id)).toMatchObject({ status: 'dead', error: { code: 'BUDGET_SPENT' } });
});

it('a task is routed by load, with the label of its kind', async () => {
  const { review } = await follow(example('guides/autonomy', 'routeBy'), 'review');
  await offer(review.handle((_: unknown, { labels }: Untyped) => labels.language));
  const [task] = await world.client.tasks();
  expect(await result(task!.id)).toBe('go');
});

it('a task gets labels from its input and its handler', async () => {
  const { upgrade } = await follow(example('guides/task-trees', 'labelFields'), 'upgrade', { ownerOf: () => 'core' });
  await offer(upgrade);
  const { id } = await world.client.submit('upgrade', { repo: 'ledger' });
  await result(id);
  expect(await world.client.tasks({ labels: { repo: 'ledger', owner: 'core' } })).toMatchObject([{ id }]);
});

it("a listener's client submits for the tenant of the event", async () => {
  await follow(example('guides/tenants', 'order.paid'), '');
  await world.client.publish('order.paid', {}, { tenant: 'acme' });
  await world.advance(1000);
  expect(await world.client.tasks({ capability: 'invoice' })).toMatchObject([{ tenant: 'acme' }]);
});

it("a capability's breaker is tuned or disabled", async () => {
  const declared: Untyped[] = [];
  const declare = (...definition: Parameters<typeof capability>) => declared.push(capability(...definition));
  await follow(example('guides/breakers', "capability('lottery'"), '', { capability: declare });
  await offer(...declared.map((each) => each.handle(() => Promise.reject(new Error('down')))));
  const fail = (name: string) => world.client.submit(name, {}, { retry: { max_attempts: 1 } });
  /** Whether one more task runs immediately after `failures` have failed. */
  async function runsAfter(failures: number, name: string): Promise<boolean> {
    for (let n = 0; n < failures; n++) await outcome((await fail(name)).id);
    await world.advance(1500);
    const task = await fail(name);
    await world.advance(500);
    return (await taskOf(task)).status === 'dead';
  }
  // By default, a breaker opens after 20 failures.
  expect([await runsAfter(5, 'deploy'), await runsAfter(20, 'lottery')]).toEqual([false, true]);
});

it('every task of a capability counts toward its limit', async () => {
  const { ask } = await follow(example('guides/limits', "capability('ask'"), 'ask');
  await offer(ask.handle(() => 'answer'));
  await world.client.limits.set('openai', { concurrency: 0 });
  expect(await taskOf(await start('ask'))).toMatchObject({ status: 'limited' });
});

it('a subtask stays replayable if its error is the cause', async () => {
  const code = example('guides/dead-letters', 'The order is not paid');
  let isDown = true;
  await offer(
    workflow('order', (order, flow) => evaluate(code, { given: { flow, order } })),
    capability('card').handle(() => (isDown ? Promise.reject(final('down')) : 'paid')),
  );
  expect(await outcome(await start('order'))).toMatchObject({
    error: { message: expect.stringMatching(/^The order is not paid/) },
  });
  await world.advance(5000);
  isDown = false;
  await world.until(world.client.deadLetters.replay({ capability: 'card' }));
  const [card] = await world.client.tasks({ capability: 'card' });
  expect(await result(card!.id)).toBe('paid');
});

it('a workflow finishes on the version that started it', async () => {
  const code = (answer: string) => async (_: unknown, flow: Untyped) => {
    await flow.approval(answer);
    return answer;
  };
  const given = { shipV1: capability('ship'), shipV2: capability('ship'), oldCode: code('old'), newCode: code('new') };
  await offer(workflow(given.shipV1, given.oldCode));
  const earlier = await start('ship');
  await stopAgents();
  await offer((await follow(example('guides/changes', 'previous:'), 'ship', given)).ship);
  const later = await start('ship');
  for (const id of [earlier, later]) await (await world.approval(id)).approve();
  expect([await result(earlier), await result(later)]).toEqual(['old', 'new']);
});

it('the test of the guide to testing passes on the workflow of the template', async () => {
  const tickets = await evaluate(read('templates/worker/src/tickets.ts'), {
    returns: '{ answerTicket, ticketWorkflow }',
  });
  const tests: (() => Promise<void>)[] = [];
  const modules: Record<string, unknown> = {
    '../src/tickets.ts': tickets,
    'node:test': { test: (_: string, run: (typeof tests)[number]) => tests.push(run) },
  };
  await evaluate(example('guides/testing', 'node:test'), { load: (name) => modules[name] ?? require(name) });
  expect(tests).toHaveLength(1);
  await tests[0]!();
});

it("an adapter's test replays its workflow", async () => {
  const program = read('examples/adapter.mjs');
  const { support } = await evaluate(program.slice(0, program.indexOf('const client = ')), { returns: '{ support }' });
  const { console, lines } = aConsole();
  await evaluate(example('integrations/writing-an-adapter', 'ManualWorld.open'), {
    given: { agent, console, support },
  });
  expect(lines).toEqual([[expect.stringMatching(/refund/i)]]);
});

describe('the page on the AI SDK', () => {
  const { generateText, streamText } = require('ai');
  const { durable } = require('muster/ai');

  it('streams the transformed answer to a reader', async () => {
    const maskCardNumbers = () =>
      new TransformStream({
        transform: (part, out) => out.enqueue(part.text ? { ...part, text: part.text.replace(/\d/g, '*') } : part),
      });
    const given = { streamText, maskCardNumbers, model: scriptedModel(['Card 4000']), prompt: 'Which card?' };
    const code = example('integrations/ai-sdk', 'maskCardNumbers');
    await offer(workflow('answer', (_, flow) => evaluate(code, { given: { ...given, ai: durable(flow) } })));
    const task = await start('answer');
    expect(await result(task)).toBe('Card ****');
    let shown = '';
    const process = { stdout: { write: (text: string) => (shown += text) } };
    await follow(example('integrations/ai-sdk', 'process.stdout.write'), '', { process, task });
    expect(shown).toBe('Card ****');
  });

  it('keeps the answers of conversations with keys, although their prompts vary', async () => {
    const model = scriptedModel(['For Ann', 'For Bob']);
    const customers = ['ann', 'bob'].map((id) => ({ id, name: `${id} in run` }));
    const code = example('integrations/ai-sdk', 'of customers');
    let runs = 0;
    await offer(
      workflow('refunds', async (_, flow) => {
        const given = { generateText, model, customers, prompt: `Run ${++runs}`, tools: {}, ai: durable(flow) };
        await evaluate(code, { given });
        await flow.approval('done');
      }),
    );
    const task = await start('refunds');
    await (await world.approval(task)).approve();
    await result(task);
    expect([runs, model.requests.length]).toEqual([2, 2]);
  });
});

describe('the page on LangGraph.js', () => {
  const { END, InMemoryStore, MessagesAnnotation, START, StateGraph } = require('@langchain/langgraph');
  const { graphCapability, TenantCache, TenantStore } = require('muster/langgraph');

  it('continues a conversation', async () => {
    const { createAgent, FakeToolCallingModel } = require('langchain');
    const { z } = require('zod');
    const input = z.object({ user: z.string(), messages: z.array(z.any()) });
    const given = { graphCapability, createAgent, input, model: new FakeToolCallingModel(), tools: [] };
    await offer((await follow(example('integrations/langgraph', 'thread:'), 'chat', given)).chat);
    const again = { user: 'ann', messages: [{ role: 'user', content: 'Again' }] };
    const { messages } = (await result(await start('chat', again, { orderKey: 'ann' }))) as Untyped;
    expect(messages.map(({ kwargs }: Untyped) => kwargs.content)).toEqual(expect.arrayContaining(['Hello', 'Again']));
  });

  it("keeps a tenant's memory apart in a graph that a handler invokes", async () => {
    const { InMemoryCache } = require('@langchain/langgraph-checkpoint');
    const store = new InMemoryStore();
    const builder = new StateGraph(MessagesAnnotation)
      .addNode(
        'note',
        async (_: unknown, config: Untyped) => void (await config.store.put(['notes'], 'first', { n: 1 })),
      )
      .addEdge(START, 'note')
      .addEdge('note', END);
    const given = { builder, store, cache: new InMemoryCache(), TenantStore, TenantCache };
    const { graph } = await follow(example('integrations/langgraph', 'new TenantCache'), 'graph', given);
    await offer(capability('remember').handle(() => graph.invoke({ messages: [] })));
    await result(await start('remember', {}, { tenant: 'acme' }));
    const notes = (tenant: string) => new TenantStore(store, { tenant }).search(['notes']);
    expect([await notes('acme'), await notes('globex')]).toMatchObject([[{ key: 'first' }], []]);
  });
});

it('a handler passes its trace to a service', async () => {
  const fetch = jest.fn();
  await offer((await follow(example('operations/tracing', 'traceHeaders'), 'charge', { fetch })).charge);
  await run('charge');
  const headers = { traceparent: expect.stringMatching(/^00-[\da-f]{32}-/) };
  expect(fetch.mock.calls).toMatchObject([['http://payments/charge', { headers }]]);
});
