// Generated tool loops with failures, approvals, budget questions, handoffs and lost attempts.
//
// Invariant: the task ends with the result of an undisturbed loop, and no answer is bought or tool finished twice.
import { START, StateGraph } from '@langchain/langgraph';
import { generateText, stepCountIs, streamText } from 'ai';
import * as fc from 'fast-check';
import { agent, type Context, capability, RateLimitedError, workflow } from 'muster';
import { durable } from 'muster/ai';
import { contextOf, graphCapability } from 'muster/langgraph';
import { ManualWorld } from 'muster/testing';
import { z } from 'zod';
import { Handoffs } from '../../../src/modules/collaboration/handoffs/client.js';
import { caseCount } from '../../support/seeds.js';
import { interrupt, scripted, toolOf } from './scripted.js';

const KINDS = ['plain', 'broken', 'limited', 'guarded', 'subtask', 'declined', 'delegate'] as const;
type Kind = (typeof KINDS)[number] | 'accepted' | 'given';

const round = fc.array(fc.constantFrom<Kind>(...KINDS), { minLength: 1, maxLength: 3 });
const plans = fc.record({
  host: fc.constantFrom('handler', 'workflow', 'step', 'graph'),
  streams: fc.boolean(),
  rounds: fc.array(round, { minLength: 1, maxLength: 2 }),
  /** The calls of the loop inside 'delegate'. */
  inner: round.map((kinds) => kinds.filter((kind) => kind !== 'delegate')),
  /** Joins the last round. */
  handoff: fc.constantFrom<Kind | undefined>(undefined, undefined, 'accepted', 'given'),
  /** The budget in tokens, which asks for more. */
  allowance: fc.constantFrom(undefined, 20, 45),
  /** The requests that the provider rejects. */
  outages: fc.uniqueArray(fc.integer({ min: 1, max: 8 }), { maxLength: 2 }),
  /** The model calls and tool calls during which the attempt is lost. */
  kills: fc.uniqueArray(fc.integer({ min: 1, max: 10 }), { maxLength: 2 }),
  delays: fc.array(fc.constantFrom(1, 40, 1500), { minLength: 1, maxLength: 5 }),
});
type Plan = typeof plans extends fc.Arbitrary<infer T> ? T : never;

function roundsOf({ rounds, inner, handoff }: Plan, question: string): Kind[][] {
  if (question === 'expert') return [['plain']];
  if (question !== 'main') return inner.length > 0 ? [inner] : [];
  return handoff === undefined ? rounds : [...rounds.slice(0, -1), [...rounds.at(-1)!, handoff]];
}

function expected(plan: Plan, question: string): string {
  const results = roundsOf(plan, question)
    .flat()
    .map((kind, i) => (kind === 'delegate' ? expected(plan, `${question}.${i}`) : `${kind} ${question}.${i}`));
  return `(${results.join()})`;
}

async function check(plan: Plan, world: ManualWorld): Promise<void> {
  const { host, streams, handoff, allowance, outages, kills, delays } = plan;
  const { client } = world;
  let [turn, requests, calls] = [0, 0, 0];
  const pause = () => new Promise<void>((resolve) => world.clock.after(delays[turn++ % delays.length]!, resolve));
  /** A call that is in progress when its attempt ends has no effect. */
  async function work(context: Context): Promise<void> {
    const isKilled = kills.includes(++calls);
    await pause();
    if (isKilled) {
      // Later than the calls that end in the same moment.
      await new Promise<void>((resolve) => world.clock.after(7, resolve));
      interrupt(context);
    }
    context.signal.throwIfAborted();
  }
  const [bought, finished, failed] = [[] as string[], [] as string[], new Set<string>()];
  const isFirst = (what: string): boolean => !failed.has(what) && failed.add(what).has(what);
  const finish = (kind: Kind, id: unknown): string => finished[finished.push(`${kind} ${id}`) - 1]!;
  const modelIn = (context: Context) =>
    scripted(async ({ question, results }) => {
      if (outages.includes(++requests)) throw new Error('overloaded');
      await work(context);
      bought.push(`${question} ${results.length}`);
      let done = 0;
      for (const kinds of roundsOf(plan, question)) {
        if (done === results.length) return kinds.map((kind, i) => [kind, { id: `${question}.${done + i}` }] as const);
        done += kinds.length;
      }
      return `(${results.map((text) => text.replace(/^Error: /, '')).join()})`;
    });
  const subtask = capability('subtask').handle((input) => pause().then(() => finish('subtask', Object(input).id)));

  async function loop(context: Context, prompt: string): Promise<string> {
    const ai = durable(context);
    const after = (act: (id: string) => unknown) => toolOf(({ id }) => work(context).then(() => act(String(id))));
    const request = (reason: string, ask = true) => context.handOff('expert', { reason, ask });
    const own = {
      plain: after((id) => finish('plain', id)),
      guarded: after((id) => finish('guarded', id)),
      // A failed tool may run again until the model has been told.
      broken: after((id) => Promise.reject(new Error(`broken ${id}`))),
      limited: after((id) => (isFirst(id) ? Promise.reject(new RateLimitedError('busy')) : finish('limited', id))),
      declined: after(async (id) => finish('declined', (await request(id)).reason)),
      accepted: after(() => request('accept')),
      given: after(() => request('accept', false)),
      delegate: after((id) => loop(context, id)),
    };
    const settings = {
      model: ai.model(modelIn(context), { key: prompt, retry: { max_attempts: 5 }, breaker: false }),
      tools: ai.tools(own, { approve: ['guarded'], capabilities: [subtask] }),
      stopWhen: stepCountIs(10),
      maxOutputTokens: 5,
      prompt,
    };
    return streams ? streamText({ ...settings, onError: () => undefined }).text : (await generateText(settings)).text;
  }

  function offerOf(name: string) {
    if (host === 'handler') return capability(name).handle((_, context) => loop(context, name));
    if (host === 'graph') {
      const graph = new StateGraph(z.object({ text: z.string().optional() }))
        .addNode('loop', async (_, runtime) => ({ text: await loop(contextOf(runtime)!, name) }))
        .addEdge(START, 'loop');
      return graphCapability(name, graph.compile());
    }
    return workflow(name, (_, flow) => {
      if (host === 'workflow') return loop(flow.context, name);
      const save = (text: string) => (isFirst(name) ? Promise.reject(new Error('busy')) : text);
      return flow.step(name, () => loop(flow.context, name).then(save), { retry: { max_attempts: 3 } });
    });
  }
  const running = await agent('ann', [offerOf('main'), offerOf('expert'), subtask]).start(client);
  const limits = allowance === undefined ? {} : { budget: { tokens: allowance }, onBudgetSpent: 'ask' as const };
  const { id } = await client.submit('main', {}, limits);

  const handoffs = new Handoffs(client.instance, 'ann');
  /** Answers the open questions. */
  async function respond(): Promise<void> {
    const budget = allowance === undefined ? undefined : await client.budgets.get(id);
    if (budget?.status === 'asking')
      await client.budgets.raise(id, { tokens: budget.limits.tokens! + 10 * allowance! });
    else
      for (const key of (await client.approvals()).find(({ task }) => task === id)?.approvals ?? [])
        await client.approve(id, { key });
    const open = (await handoffs.list(id)).find(({ status }) => status === 'requested');
    if (open === undefined) return;
    await (open.reason === 'accept' ? handoffs.accept(open.id) : handoffs.decline(open.id, open.reason));
  }
  const status = async () => (await world.until(client.task(id)))!.status;
  for (let i = 0; i < 60 && (await status()) !== 'completed'; i++) {
    await world.advance(4000);
    await world.until(respond());
  }
  expect(await status()).toBe('completed');
  const result = await world.until(client.result(id));
  expect(host === 'graph' ? Object(result).text : result).toBe(
    expected(plan, handoff === undefined ? 'main' : 'expert'),
  );
  expect([bought, finished]).toEqual([[...new Set(bought)], [...new Set(finished)]]);
  const { tokens } = (await world.until(client.budgets.get(id))).spent;
  // An aborted request is charged by an estimate.
  if (kills.length === 0) expect(tokens).toBe(15 * bought.length);
  await world.until(running.stop());
}

it('ends with the undisturbed result, and pays for nothing twice', async () => {
  const handsOffWhileAsking: Plan = {
    host: 'handler',
    streams: true,
    rounds: [['guarded', 'declined', 'delegate']],
    inner: ['subtask', 'broken'],
    handoff: undefined,
    allowance: 20,
    outages: [],
    kills: [],
    delays: [1500],
  };
  const handsOffToGraph: Plan = { ...handsOffWhileAsking, host: 'graph', handoff: 'accepted', kills: [3] };
  await fc.assert(
    fc.property(plans, async (plan) => {
      const world = await ManualWorld.open();
      await check(plan, world);
      await world.close();
    }),
    { numRuns: caseCount(12), examples: [[handsOffWhileAsking], [handsOffToGraph]], endOnFailure: true },
  );
});
