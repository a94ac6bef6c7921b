// The identity of conversations in retries and chats, the remedy for a held task, and what checks and rehearsals claim.
import { generateText, stepCountIs, streamText } from 'ai';
import fc from 'fast-check';
import { agent, type Context, capability, type Offer, workflow } from 'muster';
import { durable, type ModelOptions } from 'muster/ai';
import { chat, chatHandler } from 'muster/chat';
import { checkWorkflows, rehearseWorkflows } from 'muster/testing';
import { offerAt, outcome, result, start, stopAgents, useManualWorld, world } from '../agent/manual-workflows.js';
import { caseCount } from '../support/seeds.js';
import { interrupt, scripted, toolOf } from './scripted.js';

useManualWorld();

/** For whom the tool ran, and for whom the model asked. */
let paid: string[];
beforeEach(() => {
  paid = [];
});

let ticks = 0;
const now = (): string => new Date(Date.now() + ++ticks).toISOString();

interface Loop extends ModelOptions {
  readonly note?: string;
  readonly asks?: boolean;
  readonly modelId?: string;
}

function loop(context: Context, customer: string, { note = '', asks, modelId = 'gpt-4o', ...options }: Loop = {}) {
  const ai = durable(context);
  const model = scripted(({ results }) => (results.length === 0 ? [['pay', { customer }]] : customer));
  const pay = toolOf((input) => paid.push(`${customer}/${input.customer}`));
  return {
    model: ai.model({ ...model, modelId }, options),
    tools: ai.tools({ pay }, { approve: asks ? ['pay'] : [] }),
    system: `Serve ${customer}. ${note}`,
    prompt: 'Refund.',
    stopWhen: stepCountIs(3),
  };
}
const serve = async (...given: Parameters<typeof loop>) => (await generateText(loop(...given))).text;
const desk = (options: () => Loop) => workflow('desk', (_, flow) => serve(flow.context, 'ann', options()));

async function settled(id: string) {
  await world.advance(60_000);
  return (await world.until(world.client.task(id)))!;
}
async function deploy(code: Offer): Promise<void> {
  await stopAgents();
  await offerAt('0.3', code);
}

type Code = (context: Context) => Promise<null>;
const retry = { base_ms: 1 };
describe.each([
  ['a handler', (code: Code) => capability('desk', { retry }).handle((_, context) => code(context))],
  ['a step', (code: Code) => workflow('desk', (_, flow) => flow.step('all', () => code(flow.context), { retry }))],
])('the retry of %s', (host, offerOf) => {
  const cases = (['0.2', '0.3'] as const).flatMap((defaults) =>
    [false, true].flatMap((hasKeys) =>
      (['repeats', 'skips', 'states the time'] as const).map((how) => ({ defaults, hasKeys, how })),
    ),
  );
  it.each(cases)('pays each customer once, or stops: %j', async ({ defaults, hasKeys, how }) => {
    const answers: Record<string, string> = {};
    let tries = 0;
    await offerAt(
      defaults,
      offerOf(async (context) => {
        for (const customer of ['ann', 'bob']) {
          if (how === 'skips' && customer in answers) continue;
          answers[customer] = await serve(context, customer, {
            key: hasKeys ? customer : undefined,
            note: how === 'states the time' ? now() : '',
          });
          if (++tries === 1) throw new Error('The CRM is down');
        }
        return null;
      }),
    );
    const { id, status, error } = await settled(await start('desk'));
    const isGuessed =
      !hasKeys && defaults === '0.2' && (how === 'states the time' || (how === 'skips' && host === 'a step'));
    if (hasKeys || how === 'repeats' || isGuessed)
      expect([status, answers, paid]).toEqual(['completed', { ann: 'ann', bob: 'bob' }, ['ann/ann', 'bob/bob']]);
    else expect([error?.code, answers, paid]).toEqual(['PROMPT_CHANGED', { ann: 'ann' }, ['ann/ann']]);
    const lines: string[] = [];
    for await (const { message } of world.client.logs(id)) lines.push(message);
    expect(lines.some((line) => line.includes('has guessed'))).toBe(isGuessed);
  });
});

it('shows a held task the difference, and a remedy that continues it', async () => {
  await deploy(desk(() => ({ asks: true, note: `Try ${++ticks}` })));
  const id = await start('desk');
  await world.until(world.client.approve(id));
  expect((await settled(id)).error?.message).toMatch(
    /instructions were "Serve ann. Try \d+" and are now ".*changedPrompt: 'reuse'/,
  );
  expect(paid).toEqual([]);
  await deploy(desk(() => ({ asks: true, note: `Try ${++ticks}`, key: '#/ü '.repeat(99), changedPrompt: 'reuse' })));
  expect([await result(id), paid]).toEqual(['ann', ['ann/ann']]);
});

it('holds an interrupted call after a rollback, if other code has taken its place meanwhile', async () => {
  const code = capability('desk').handle(async (_, context) => {
    const settings = loop(context, 'ann', { note: context.attempt === 2 ? 'New.' : 'Old.' });
    const lost = scripted(() => interrupt(context) ?? Promise.reject(context.signal.reason));
    await generateText(context.attempt === 1 ? { ...settings, model: durable(context).model(lost) } : settings);
    await context.sleep('later', 20_000);
  });
  await deploy(code);
  expect([(await settled(await start('desk'))).error?.code, paid]).toEqual(['PROMPT_CHANGED', ['ann/ann']]);
});

it("gives no customer the record of another under 'reuse', and continues if their order is the same", async () => {
  const order = fc.shuffledSubarray(['ann', 'bob', 'cy'], { minLength: 2 });
  const keys = fc.constantFrom('names', 'other', 'none');
  const property = fc.asyncProperty(order, fc.option(order, { freq: 3 }), keys, async (before, changed, keys) => {
    const after = changed ?? before;
    const mails: string[] = [];
    paid = [];
    const release = (customers: string[], options: (customer: string) => Loop) =>
      workflow('desk', async (_, flow) => {
        for (const [i, customer] of customers.entries()) {
          const answer = await serve(flow.context, customer, { asks: i === 1, ...options(customer) });
          await flow.step(`mail ${i}`, () => mails.push(`${customer}/${answer}`));
          if (answer !== customer) mails.push(`${customer}/${answer}`);
        }
      });
    await deploy(release(before, () => ({ note: now() })));
    const id = await start('desk');
    const keyOf = (customer: string) =>
      ({ names: `refund ${customer}`, other: `#${customer.charCodeAt(0)}`, none: undefined })[keys];
    await deploy(
      release(after, (customer) => ({ note: `Be kind. ${now()}`, key: keyOf(customer), changedPrompt: 'reuse' })),
    );
    await world.until(world.client.approve(id));
    const { error } = await settled(id);
    await world.until(world.client.cancel(id));
    expect([...paid, ...mails].filter((each) => !/^(\w+)\/\1$/.test(each))).toEqual([]);
    expect(paid).toEqual([...new Set(paid)]);
    expect(error?.code).toBe(after[0] === before[0] && after[1] === before[1] ? undefined : 'PROMPT_CHANGED');
  });
  await fc.assert(property, { numRuns: caseCount(20) });
});

it('refuses a second conversation with tools that nothing tells from the first', async () => {
  await deploy(workflow('desk', (_, { context }) => serve(context, 'ann').then(() => serve(context, 'ann'))));
  expect((await outcome(await start('desk'))).error?.message).toContain('began with the same request');
  expect(paid).toEqual(['ann/ann']);
});

it.each([true, false])('holds a reworded question only if the code has acted on its decision: %s', async (acts) => {
  const release = (question: string) =>
    workflow('desk', async (_, flow) => {
      const what = (await flow.approval('ship', { question })) ? 'ship' : 'refund';
      if (!acts) await flow.sleep('first', 3_600_000);
      await flow.step(`do ${what}`, () => paid.push(what));
      await flow.sleep('close', 3_600_000);
    });
  await deploy(release('Ship?'));
  const id = await start('desk');
  await world.until(world.client.refuse(id, { reason: 'Broken' }));
  await settled(id);
  expect((await checkWorkflows(release('Ship it?'), { from: world.client })).findings).toMatchObject([
    { kind: 'approval' },
  ]);
  await deploy(release('Ship it?'));
  await world.advance(3_600_000);
  expect((await settled(id)).error?.message).toEqual(
    acts ? expect.stringContaining('asks another question') : undefined,
  );
  expect(await world.until(world.client.approve(id))).toBe(!acts);
  if (acts) await deploy(release('Ship?'));
  await result(id);
  expect(paid).toEqual([acts ? 'refund' : 'ship']);
});

it('lets the code try a key again after an error, with another prompt', async () => {
  const failing = scripted(() =>
    Promise.reject(Object.assign(new Error('No'), { statusCode: 400, isRetryable: false })),
  );
  const code = workflow('desk', (_, { context }) =>
    generateText({ model: durable(context).model(failing, { key: 'k' }), prompt: now() }).then(String, () =>
      serve(context, 'ann', { key: 'k', asks: true }),
    ),
  );
  await deploy(code);
  const id = await start('desk');
  await world.until(world.client.approve(id));
  expect([await result(id), paid]).toEqual(['ann', ['ann/ann']]);
});

it('refuses a key that two conversations share', async () => {
  await deploy(
    workflow('desk', async (_, { context }) => [
      await serve(context, 'ann', { key: 'k' }),
      await serve(context, 'bob', { key: 'k' }),
    ]),
  );
  expect([await outcome(await start('desk')), paid]).toMatchObject([{ error: { code: 'INVALID_INPUT' } }, ['ann/ann']]);
});

it("gives a chat's key to its answer, and not to a call that is added before it", async () => {
  const release = (hasGuard: boolean) =>
    chat('desk', async ({ flow: { context } }) => {
      if (hasGuard) await streamText(loop(context, 'guard')).text;
      return streamText(loop(context, 'ann', { asks: true, note: `Try ${++ticks}` }));
    });
  await deploy(release(false));
  const route = chatHandler('desk', { client: world.client, authorize: () => ({ user: 'ann' }) });
  const message = { id: 'm', role: 'user', parts: [{ type: 'text', text: 'Hello' }] };
  const body = JSON.stringify({ id: 'c', action: 'send', kind: 'new', request: 'm', message });
  const request = new Request('http://desk.test/', {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body,
  });
  await (await world.until(route(request))).body?.cancel();
  await world.advance(10_000);
  const { task } = (await world.until(world.client.approvals()))[0]!;
  await deploy(release(true));
  await world.until(world.client.approve(task));
  expect([(await settled(task)).error?.code, paid]).toEqual(['PROMPT_CHANGED', []]);
  await deploy(release(false));
  expect([await result(task), paid]).toEqual(['ann', ['ann/ann']]);
});

it('checks kept answers, and the prices of models under a budget', async () => {
  const release = (changes: Loop) => desk(() => ({ key: 'k', asks: true, note: 'Promise 400.', ...changes }));
  await deploy(release({}));
  const [budgeted] = [await start('desk', {}, { budget: { usd: 1 } }), await start('desk')];
  const check = (changes: Loop) => checkWorkflows(agent('next', release(changes)), { from: world.client });
  expect(await check({})).toMatchObject({ complete: true, fits: 2 });
  expect(await check({ note: 'Promise 200.' })).toMatchObject({
    complete: false,
    unchecked: 2,
    gaps: [{ kind: 'reused', message: expect.stringMatching(/instructions were .*400.* now .*200/) }],
  });
  expect(await check({ modelId: 'house' })).toMatchObject({
    unchecked: 1,
    findings: [{ kind: 'price', examples: [budgeted] }],
  });
});

it('rehearses unchanged code that states the time without a call', async () => {
  const release = (rule: string) => desk(() => ({ key: 'k', asks: true, note: `It is ${now()}. ${rule}` }));
  await deploy(release('Be kind.'));
  const id = await start('desk');
  await world.until(world.client.refuse(id, { reason: 'no' }));
  await result(id);
  const rehearse = (rule: string) => rehearseWorkflows(release(rule), { from: world.client, budget: { usd: 1 } });
  const { groups, spent } = await rehearse('Be kind.');
  expect([groups.same, spent]).toEqual([1, {}]);
  expect((await rehearse('Be brief.')).groups.refused).toBe(1);
});
