// Checks and rehearsals of tool loops.
import { generateText, stepCountIs, streamText, tool } from 'ai';
import { capability, type Flow, workflow } from 'muster';
import { durable } from 'muster/ai';
import { rehearseWorkflows, type ScriptedReply, type ScriptedRequest, scriptedModel } from 'muster/testing';
import { z } from 'zod';
import type { Score } from '../../../src/integrations/changes/contract.js';
import { judgeRehearsal, type Thresholds } from '../../../src/integrations/changes/thresholds.js';
import { final, offer, result, start, stopAgents, useManualWorld, world } from '../../core/worker/manual-workflows.js';

useManualWorld();

let ran: string[];
beforeEach(() => {
  ran = [];
});

const call = (name: string, input: object): ScriptedReply => ({ toolCalls: [{ name, input }] });
const orderIn = ({ text }: ScriptedRequest): number => Number(/\d+/.exec(text)![0]);
/** Looks the order up, and refunds it if `refunds` says so. */
const policy =
  (refunds: (order: number) => object | false) =>
  (request: ScriptedRequest): ScriptedReply => {
    const order = orderIn(request);
    const refund = refunds(order);
    if (request.toolResults.length === 0) return call('lookUp', { order });
    return request.toolResults.length === 1 && refund ? call('refund', refund) : `Order ${order} is done`;
  };
const usual = policy((order) => order > 1 && { order, reason: 'broken' });
const LONG = `Be careful. ${'Read the order first. '.repeat(40)}`;

function support(
  script = usual,
  { system = LONG, approve = ['refund'], isStreamed = false, prefix = '', strict = true, fields = {} } = {},
) {
  const model = scriptedModel(script);
  const tools = {
    lookUp: tool({
      inputSchema: z.object({ order: z.number() }),
      execute: ({ order }) => ran.push('lookUp') && { order, at: new Date(0) },
    }),
    refund: tool({
      inputSchema: z.object({ order: z.number(), reason: z.string(), ...fields }),
      execute: () => ran.push('refund') && 'refunded',
    }),
  };
  const code = async ({ order }: { order: number }, flow: Flow) => {
    const ai = durable(flow);
    const settings = {
      model: ai.model(model),
      tools: ai.tools(tools, { approve }),
      stopWhen: stepCountIs(9),
      system,
      prompt: `${prefix}Order ${order}`,
    };
    const text = isStreamed ? await ai.stream(() => streamText(settings)) : (await generateText(settings)).text;
    await flow.step('mail', () => ran.push('mail'));
    return text;
  };
  return Object.assign(workflow('support', code as never, { strict }), { model });
}

/** Order 1 needs no refund. A person approves the refund of order 2, and refuses that of order 3. */
async function record(code = support()): Promise<void> {
  await offer(code);
  for (const order of [1, 2, 3]) {
    const id = await start('support', { order });
    if (order === 2) await world.until(world.client.approve(id, { by: 'ann' }));
    if (order === 3) await world.until(world.client.refuse(id, { by: 'ann', reason: 'Already refunded' }));
    await result(id);
  }
  await stopAgents();
}

async function rehearse(code: Parameters<typeof rehearseWorkflows>[0], options = {}) {
  const before = [...ran];
  const report = await rehearseWorkflows(code, { from: world.client, budget: { usd: 1 }, ...options });
  expect(ran).toEqual(before);
  const takes = report.cases.map(({ rehearsed }) => rehearsed).reverse();
  return { ...report, takes, inOrder: takes.map(({ group }) => group) };
}

describe.each([false, true])('a rehearsal (streamed: %s)', (isStreamed) => {
  it('makes no model call for unchanged code', async () => {
    await record(support(usual, { isStreamed }));
    const code = support(usual, { isStreamed });
    const { inOrder, spent, cost, takes } = await rehearse(code);
    expect(inOrder).toEqual(['same', 'same', 'same']);
    expect(code.model.requests).toEqual([]);
    expect(spent).toEqual({});
    expect(cost.rehearsed).toEqual(cost.recorded);
    expect(takes[1]!.output).toBe('Order 2 is done');
  });

  it('finds that a cheaper prompt proposes the refund that was refused', async () => {
    await record(support(usual, { isStreamed }));
    const code = support(usual, { system: 'Be brief.', isStreamed });
    const { inOrder, spent, cost, takes, refusals } = await rehearse(code);
    expect(inOrder).toEqual(['same', 'same', 'refused']);
    expect(takes[2]!.reason).toBe(
      'Proposes refund({"order":3,"reason":"broken"}), which ann refused: "Already refunded"',
    );
    expect(refusals).toBe(1);
    expect(code.model.requests).toHaveLength(8);
    expect(cost.rehearsed.usd).toBeLessThan(cost.recorded.usd! / 2);
    expect(spent.usd).toBeCloseTo(cost.rehearsed.usd!, 9);
    expect(spent.tokens).toBe(cost.rehearsed.tokens);
  });
});

describe('a rehearsal', () => {
  const changed = (refunds: Parameters<typeof policy>[0], options = {}) =>
    support(policy(refunds), { system: 'New', ...options });

  it('ends at an action that the record lacks, and names one that is omitted', async () => {
    await record();
    const { takes, compared } = await rehearse(changed((order) => order === 1 && { order, reason: 'broken' }));
    expect(takes).toMatchObject([
      { group: 'different', diverged: true, reason: expect.stringContaining('Diverges at refund({"order":1') },
      { group: 'different', diverged: false, reason: expect.stringContaining('Omits refund({"order":2') },
      { group: 'different', diverged: false },
    ]);
    expect(compared).toBe(2);
  });

  it('does not answer a second refund with the result of the first', async () => {
    await record();
    const twice = (request: ScriptedRequest) =>
      request.toolResults.length === 2 && orderIn(request) === 2
        ? call('refund', { order: 2, reason: 'broken' })
        : usual(request);
    expect((await rehearse(support(twice, { system: 'New' }))).takes[1]).toMatchObject({
      group: 'different',
      diverged: true,
    });
  });

  it('recognizes a refused call in other words, and can ignore a field', async () => {
    await record();
    const code = changed((order) => order > 1 && { order, reason: 'damaged' });
    expect((await rehearse(code)).takes).toMatchObject([
      { group: 'same' },
      { group: 'different' },
      { group: 'refused', diverged: true },
    ]);
    expect((await rehearse(code, { ignore: ['refund.reason'] })).takes).toMatchObject([
      { group: 'same' },
      { group: 'same' },
      { group: 'refused', diverged: false },
    ]);
  });

  it('reports an approval that was removed', async () => {
    await record();
    const [, approved, refused] = (await rehearse(support(usual, { approve: [] }))).takes;
    expect(approved).toMatchObject({ group: 'refused', reason: expect.stringContaining('without asking') });
    expect(refused).toMatchObject({ group: 'refused', diverged: true });
  });

  it.each([1, 300, 700, 1500, 3000])(
    'stays within a budget of %i tokens, together with its baseline',
    async (tokens) => {
      await record();
      const code = support(usual, { system: `${LONG}!` });
      const { spent, groups } = await rehearse(code, { budget: { tokens }, baseline: support() });
      expect(spent.tokens ?? 0).toBeLessThanOrEqual(tokens);
      expect(groups).toMatchObject({ failed: 0, different: 0 });
      expect(groups.skipped).toBeGreaterThan(0);
    },
  );

  it('charges the model of a score to the budget', async () => {
    await record();
    const judge = scriptedModel(() => 'good');
    const score: Score = async (_, context) =>
      (await generateText({ model: durable(context).model(judge), prompt: 'Rate it' })).text === 'good';
    const paid = await rehearse(support(), { score });
    expect([paid.score, judge.requests.length]).toEqual([{ recorded: 1, rehearsed: 1 }, 6]);
    expect(paid.spent.tokens).toBeGreaterThan(0);
    const refused = await rehearse(support(), { score, budget: { tokens: 1 } });
    expect([refused.score, judge.requests.length]).toEqual([undefined, 6]);
    expect(refused.cases[0]!.rehearsed.reason).toContain('budget');
  });

  it("shows the model's own variation with a baseline, and scores both sides", async () => {
    await record();
    const baseline = support(policy(() => false));
    const score = ({ actions }: { actions: readonly { name: string; difference?: string }[] }) =>
      actions.some(({ name, difference }) => name === 'refund' && !difference);
    const report = await rehearse(support(usual, { system: 'New' }), { baseline, score });
    expect(report.baseline).toMatchObject({
      groups: { same: 1, different: 2 },
      score: { recorded: 2 / 3, rehearsed: 0 },
    });
    expect(report.score).toEqual({ recorded: 2 / 3, rehearsed: 2 / 3 });
    const diverging = await rehearse(
      changed((order) => ({ order, reason: 'late' })),
      { baseline, score },
    );
    expect([diverging.score, diverging.baseline!.score]).toEqual([undefined, report.baseline!.score]);
  });

  it('includes a workflow that a refusal made fail, and no other failure', async () => {
    const code = workflow('pay', async (input, flow) => {
      await flow.step('reserve', () => ran.push('reserve'), { undo: () => ran.push('undo') });
      if (input !== 'ask' || !(await flow.approval('pay', { question: 'Pay $5?' }))) throw final('Not paid');
      return null;
    });
    await offer(code);
    await world.until(world.client.refuse(await start('pay', 'ask'), { by: 'ann', reason: 'No' }));
    await start('pay', 'fail');
    await world.advance(10_000);
    expect(ran.filter((each) => each === 'undo')).toHaveLength(2);
    const { takes } = await rehearse(code, { last: 1 });
    expect(takes).toMatchObject([{ group: 'same', error: 'Not paid' }]);
  });

  it('lets the losers of a race stay unfinished, as in the record', async () => {
    const model = scriptedModel([call('refund', {})]);
    const refund = tool({ inputSchema: z.object({}), execute: () => ran.push('refund') });
    const code = workflow('race', (_, flow) => {
      const ai = durable(flow);
      const loop = generateText({
        model: ai.model(model),
        tools: ai.tools({ refund }, { approve: ['refund'] }),
        prompt: 'Go',
      });
      const slow = flow.step('slow', () => new Promise<string>(() => undefined));
      return Promise.race([loop.then(() => 'answered'), slow, flow.sleep('deadline', 2000).then(() => 'late')]);
    });
    await offer(code);
    await result(await start('race'));
    expect((await rehearse(code)).takes).toMatchObject([{ group: 'same', output: 'late' }]);
  });

  it('diverges at a task that the code submits outside a step', async () => {
    const code = workflow('pay', (_, flow) => flow.context.client.submit('transfer', { usd: 1 }).then(() => null));
    await offer(code);
    await result(await start('pay'));
    expect((await rehearse(code)).takes).toMatchObject([
      { group: 'different', reason: expect.stringContaining('transfer') },
    ]);
  });

  it('notices a step that no longer waits for its approval, and leaves out forks', async () => {
    const code = (waits: boolean) =>
      workflow('pay', async (_, flow) => {
        const approved = flow.approval('pay');
        if (waits) await approved;
        return [await flow.step('transfer', () => ran.push('transfer')), await approved];
      });
    await offer(code(true));
    const id = await start('pay');
    await world.until(world.client.approve(id));
    await result(id);
    await result((await world.until(world.client.workflows.fork(id, 'pay'))).id);
    expect((await rehearse(code(true))).inOrder).toEqual(['same']);
    expect((await rehearse(code(false))).takes).toMatchObject([
      { group: 'refused', reason: "Begins step 'transfer' before the approval 'pay'." },
    ]);
  });

  it('counts a payment without its former approval as worse, and says what it did not compare', async () => {
    const code = (asks: boolean) =>
      workflow('pay', async (_, flow) => (!asks || (await flow.approval('review'))) && flow.step('transfer', () => 1));
    await offer(code(true));
    const [approved, refused] = [await start('pay'), await start('pay')];
    await world.until(world.client.approve(approved));
    await world.until(world.client.refuse(refused, { reason: 'no' }));
    await world.advance(5000);
    expect(await rehearse(code(true))).toMatchObject({
      inOrder: ['same', 'same'],
      text: expect.stringContaining("Not compared: the code of step 'transfer'"),
    });
    const report = await rehearse(code(false));
    expect([report.inOrder, judgeRehearsal(report, { maxDifferent: 1 }).passed]).toEqual([
      ['refused', 'refused'],
      false,
    ]);
  });

  it('reports a model that fails', async () => {
    await record();
    const error = Object.assign(new Error('Invalid API key'), { statusCode: 401, isRetryable: false });
    const { takes } = await rehearse(support(() => ({ error }), { system: 'New' }));
    expect(takes[0]).toMatchObject({ group: 'failed', reason: expect.stringContaining('Invalid API key') });
  });

  it('answers a subtask only for its recorded input, and keeps the winner of a race', async () => {
    const code = (usd: number) =>
      workflow('pay', async (_, flow) => {
        const first = await Promise.race([
          flow.sleep('deadline', 60_000),
          flow.event('cancel'),
          flow.task('quote', 'quote', { usd }),
        ]);
        await flow.sleep('cool down', 86_400_000);
        return first as never;
      });
    await offer(
      code(5),
      capability('quote').handle(() => ran.push('quote') && 'cheap'),
    );
    await result(await start('pay'));
    expect((await rehearse(code(5))).takes).toMatchObject([{ group: 'same', output: 'cheap' }]);
    expect((await rehearse(code(500))).takes).toMatchObject([{ group: 'different', diverged: true }]);
  });
});

describe('the thresholds of a rehearsal', () => {
  const passes = async (code: ReturnType<typeof support>, limits: Thresholds, options = {}) =>
    judgeRehearsal(await rehearse(code, options), limits).passed;

  it('count a refused proposal only if the change affects its case, or may hide it', async () => {
    await record();
    expect(await passes(support(), { maxRefused: 0 })).toBe(true);
    expect(await passes(support(usual, { system: 'New' }), { maxRefused: 0 })).toBe(false);
    expect(await passes(support(usual, { approve: [] }), { maxRefused: 0 })).toBe(false);
    expect(
      await passes(
        support(
          policy(() => false),
          { system: 'New' },
        ),
        { maxRefused: 0 },
      ),
    ).toBe(true);
    expect(
      await passes(
        support(() => call('lookUp', { order: 9 }), { system: 'New' }),
        { maxRefused: 0 },
      ),
    ).toBe(false);
  });

  it('do not leave out diverged cases silently', async () => {
    await record();
    const generous = support(
      policy((order) => ({ order, reason: 'broken' })),
      { system: 'New' },
    );
    const options = { score: () => 1, ignore: ['refund.resaon'] };
    expect(await passes(generous, { minScore: 1 }, options)).toBe(false);
    expect(await passes(generous, { minScore: 1, maxDifferent: 1 }, options)).toBe(true);
    expect((await rehearse(generous, options)).text).toContain("No tool or task has the ignored field 'refund.resaon'");
  });
});
