// The identity of conversations in retries and chats, the remedy for a held task, and what checks and rehearsals claim.
import { generateText, stepCountIs, streamText } from 'ai';
import * as fc from 'fast-check';
import { agent, type Context, capability, type Flow, type Offer, workflow } from 'muster';
import { durable, type ModelOptions } from 'muster/ai';
import { chat, chatHandler } from 'muster/chat';
import { checkWorkflows, rehearseWorkflows } from 'muster/testing';
import {
  offer,
  outcome,
  replay,
  result,
  start,
  stopAgents,
  useManualWorld,
  world,
} from '../../core/worker/manual-workflows.js';
import { caseCount } from '../../support/seeds.js';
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
  await offer(code);
}

type Code = (context: Context) => Promise<null>;
const retry = { base_ms: 1 };
describe.each([
  ['a handler', (code: Code) => capability('desk', { retry }).handle((_, context) => code(context))],
  ['a step', (code: Code) => workflow('desk', (_, flow) => flow.step('all', () => code(flow.context), { retry }))],
])('the retry of %s', (_, offerOf) => {
  const cases = [false, true].flatMap((hasKeys) =>
    (['repeats', 'skips', 'states the time'] as const).map((how) => ({ hasKeys, how })),
  );
  it.each(cases)('pays each customer once, or stops: %j', async ({ hasKeys, how }) => {
    const answers: Record<string, string> = {};
    let tries = 0;
    await offer(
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
    const { status, error } = await settled(await start('desk'));
    if (hasKeys)
      expect([status, answers, paid]).toEqual(['completed', { ann: 'ann', bob: 'bob' }, ['ann/ann', 'bob/bob']]);
    else expect([error?.code, answers, paid]).toEqual(['PROMPT_CHANGED', { ann: 'ann' }, ['ann/ann']]);
  });

  it('never gives one customer the conversation of another, even after the code has gained keys', async () => {
    const letters: Record<string, string> = {};
    const code = (hasKeys: boolean) =>
      offerOf(async (context) => {
        for (const customer of ['ann', 'bob'].filter((each) => !(each in letters))) {
          const call = loop(context, customer, { key: hasKeys ? customer : undefined });
          letters[customer] = (await generateText({ ...call, system: 'Serve this customer.' })).text;
          if (customer === 'ann') throw new Error('The CRM is down');
        }
        return null;
      });
    await offer(code(false));
    const id = await start('desk');
    expect((await settled(id)).error?.message).toContain('ai.model(model, { key: customer.id })');
    await deploy(code(true));
    await settled(id);
    expect(letters.bob).not.toBe('ann');
  });
});

/** The keys by which the error of a held task names its records, in their order. */
const keysIn = (message = ''): string[] => message.match(/#[\w-]{12}/g) ?? [];

it('shows a held task the difference, and a remedy', async () => {
  const release = async (key?: string) => {
    await stopAgents();
    await offer(desk(() => ({ asks: true, note: `Try ${++ticks}`, key })));
  };
  await release();
  const id = await start('desk');
  await release('#/ü '.repeat(99));
  await world.until(world.client.approve(id));
  const { error } = await settled(id);
  expect(error?.message).toMatch(/instructions were "Serve ann. Try \d+" and are now "/);
  expect(paid).toEqual([]);
  await release(keysIn(error?.message)[0]);
  expect([await result(id), paid]).toEqual(['ann', ['ann/ann']]);
});

it('holds an interrupted call after a rollback, if other code has taken its place meanwhile', async () => {
  const code = capability('desk').handle(async (_, context) => {
    const settings = loop(context, 'ann', { note: context.attempt === 2 ? 'New.' : 'Old.' });
    const lost = scripted(() => interrupt(context) ?? Promise.reject(context.signal.reason));
    await generateText(context.attempt === 1 ? { ...settings, model: durable(context).model(lost) } : settings);
    if (context.attempt === 2) interrupt(context);
  });
  await deploy(code);
  expect([(await settled(await start('desk'))).error?.code, paid]).toEqual(['PROMPT_CHANGED', ['ann/ann']]);
});

it("gives a changed request only the record that its key names, even under 'reuse'", async () => {
  const order = fc.shuffledSubarray(['ann', 'bob', 'cy'], { minLength: 1 });
  const property = fc.property(order, order, fc.boolean(), async (before, after, hasKeys) => {
    const answers: string[] = [];
    paid = [];
    const release = (customers: string[], options: (customer: string) => Loop) =>
      workflow('desk', async (_, flow) => {
        for (const customer of customers) {
          const asks = customer === customers.at(-1);
          answers.push(
            `${customer}/${await serve(flow.context, customer, { asks, note: now(), ...options(customer) })}`,
          );
        }
      });
    await deploy(release(before, () => ({})));
    const id = await start('desk');
    await deploy(release(after, (customer) => ({ key: hasKeys ? customer : undefined })));
    await world.until(world.client.approve(id));
    const { error } = await settled(id);
    expect([error?.code, paid.length]).toEqual(['PROMPT_CHANGED', before.length - 1]);
    await deploy(release(before, (customer) => ({ key: keysIn(error?.message)[before.indexOf(customer)] })));
    expect((await settled(id)).status).toBe('completed');
    expect(paid).toEqual(before.map((customer) => `${customer}/${customer}`));
    expect(answers.filter((each) => !paid.includes(each))).toEqual([]);
  });
  await fc.assert(property, { numRuns: caseCount(15), endOnFailure: true, examples: [[['ann'], ['bob'], false]] });
});

describe('conversations with one identity', () => {
  const hosts = {
    handler: (code: Code) => capability('desk').handle((_, context) => code(context)),
    step: (code: Code) => workflow('desk', (_, flow) => flow.step('all', () => code(flow.context))),
  };
  const cases = (['handler', 'step'] as const).flatMap((host) =>
    [undefined, 'shared'].flatMap((key) =>
      [false, true].flatMap((skips) => [false, true].map((gainsKeys) => ({ host, key, skips, gainsKeys }))),
    ),
  );
  it.each(cases)('are refused, and a replay confuses no customers: %j', async ({ host, key, skips, gainsKeys }) => {
    const answers: Record<string, string> = {};
    const release = (keyOf: (customer: string) => string | undefined, maySkip: boolean) =>
      hosts[host](async (context) => {
        for (const customer of ['ann', 'bob'].filter((each) => !(maySkip && each in answers))) {
          const settings = loop(context, customer, { key: keyOf(customer) });
          answers[customer] = (await generateText({ ...settings, system: 'Serve the customer.' })).text;
        }
        return null;
      });
    await deploy(release(() => key, skips));
    const id = await start('desk');
    expect((await outcome(id)).error).toMatchObject({
      code: 'INVALID_INPUT',
      message: expect.stringContaining('the same'),
    });
    await deploy(release((customer) => (gainsKeys ? customer : key), skips));
    await replay(id);
    const { error } = await settled(id);
    expect([error?.code, answers, paid]).toEqual(['PROMPT_CHANGED', { ann: 'ann' }, ['ann/ann']]);
    await deploy(release((customer) => (customer === 'ann' ? keysIn(error?.message)[0] : customer), false));
    expect((await settled(id)).status).toBe('completed');
    expect([answers, paid]).toEqual([{ ann: 'ann', bob: 'bob' }, ['ann/ann', 'bob/bob']]);
  });

  it.each([undefined, 'sample'])('are interchangeable without tools: key %s', async (key) => {
    const code = workflow('desk', async (_, flow) => {
      const model = durable(flow).model(
        scripted(() => `${++ticks}`),
        { key },
      );
      const samples = await Promise.all([1, 2].map(() => generateText({ model, prompt: 'Guess.' })));
      await flow.sleep('replay', 3_600_000);
      return samples.map(({ text }) => text).sort();
    });
    ticks = 0;
    await deploy(code);
    expect(await result(await start('desk'))).toEqual(['1', '2']);
  });
});

describe('an approval whose question changes', () => {
  it.each([0, 1, 2, 3, 9])('is answered for its own question, or fails after three: %d changes', async (changes) => {
    let usd = 0;
    const code = async (steps: Pick<Flow, 'approval'>) => {
      const amount = usd;
      return (await steps.approval('pay', { question: `Pay ${amount}?` })) && amount;
    };
    await offer(workflow('desk', (_, flow) => code(flow)));
    const id = await start('desk');
    let answers = 0;
    while ((await settled(id)).status === 'suspended') {
      usd = Math.min(++answers, changes);
      await world.until(world.client.approve(id, { key: 'pay' }));
    }
    const limit = 3;
    expect(answers).toBe(Math.min(changes + 1, limit));
    if (changes >= limit) {
      expect((await outcome(id)).error?.message).toContain('has changed after each of 3 answers');
      await replay(id);
      expect((await settled(id)).status).toBe('suspended');
      await world.until(world.client.approve(id, { key: 'pay' }));
    }
    expect(await result(id)).toBe(usd);
  });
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
  expect(await world.until(world.client.approve(id, { key: 'ship' }))).toBe(!acts);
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

it.each([
  ['a key', 'bob', 'k'],
  ['a request with tools', 'ann', undefined],
])('numbers the conversations of a workflow that share %s', async (_, second, key) => {
  await deploy(
    workflow('desk', async (_, { context }) => [
      await serve(context, 'ann', { key }),
      await serve(context, second, { key }),
    ]),
  );
  expect([await outcome(await start('desk')), paid]).toMatchObject([
    { output: ['ann', second] },
    ['ann/ann', `${second}/${second}`],
  ]);
});

it("gives a chat's key to its answer, and not to a call that is added before it", async () => {
  const release = (hasGuard: boolean) =>
    chat('desk', async ({ flow: { context } }) => {
      if (hasGuard) await streamText(loop(context, 'guard')).text;
      return streamText(loop(context, 'ann', { asks: true, note: `Try ${++ticks}` }));
    });
  await deploy(release(false));
  const route = chatHandler('desk', {
    client: world.client,
    authorize: () => ({ user: 'ann', mayDecide: () => true }),
  });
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
