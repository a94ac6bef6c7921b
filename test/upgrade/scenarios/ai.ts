// Loops of `muster/ai`. Each request to a model and each execution of a tool is an effect.
import { generateText, stepCountIs, streamText, tool } from 'ai';
// The recordings were made with version 6. Without tools, version 7 sends another request, which no stored answer matches.
import { generateText as generateText6, Output } from 'ai-6';
import { type Context, capability, type Flow } from 'muster';
import { durable, type ModelOptions } from 'muster/ai';
import { z } from 'zod';
import type { AfterUpgrade } from './after-upgrade.js';
import type { Scenario, Script } from './scenario.js';
import { prices, scripted } from './scripted-model.js';

interface LoopOptions {
  /** Begins the prompt and the names of the effects. */
  readonly prefix?: string;
  readonly model?: ModelOptions;
  /** Replaces the second tool, which then needs no approval. */
  readonly refund?: (idempotencyKey: string) => Promise<string>;
}

/** A model that calls `lookUp`, then `refund`, and then quotes both results. */
export function loop(target: Flow | Context, { effect }: Script, { prefix = '', model, refund }: LoopOptions = {}) {
  const ai = durable(target);
  const clerk = scripted('clerk', (results) => {
    effect(`${prefix}round ${results.length + 1}`);
    const next = ['lookUp', 'refund'][results.length];
    return next === undefined ? results.join(', ') : [next, { order: 7 }];
  });
  const inputSchema = z.object({ order: z.number() });
  const tools = {
    lookUp: tool({ inputSchema, execute: () => effect(`${prefix}lookUp`) }),
    refund: tool({
      inputSchema,
      execute: async (_, options) => refund?.(Reflect.get(options, 'idempotencyKey')) ?? effect(`${prefix}refund`),
    }),
  };
  return {
    model: ai.model(clerk, { prices, ...model }),
    tools: ai.tools(tools, { approve: refund === undefined ? ['refund'] : [] }),
    stopWhen: stepCountIs(5),
    maxOutputTokens: 100,
    system: 'You handle complaints.',
    prompt: `${prefix}Order 7 arrived broken.`,
  };
}

const runLoop = async (...args: Parameters<typeof loop>): Promise<string> => (await generateText(loop(...args))).text;

const ANSWER = 'lookUp done, refund done';

const untilAsking =
  (name: string): Scenario['arrange'] =>
  async (s) => {
    await s.startUntilSuspended(name, { budget: { usd: 1 } });
    await s.untilAsking();
  };

const untilKilledIn =
  (...effects: string[]): Scenario['arrange'] =>
  async (s) => {
    await s.start('flow');
    for (const effect of effects) await s.untilEffect(effect);
  };

async function approves(s: AfterUpgrade): Promise<void> {
  await s.isAsking('refund');
  expect(await s.client.approve(s.id)).toBe(true);
  await s.completes(ANSWER, ['refund', 'round 3']);
  const cost = { tokens: 300, usd: 0.03 };
  expect((await s.client.costs({ by: 'model', root: s.id })).items).toMatchObject([{ key: 'clerk', cost }]);
  expect(await s.client.budgets.get(s.id)).toMatchObject({ spent: { usd: 0.03 } });
}

export const ai: Scenario[] = [
  {
    name: 'an AI loop in a workflow that waits for approval',
    workflow: runLoop,
    arrange: untilAsking('flow'),
    check: approves,
  },
  {
    name: 'an AI loop in a handler that waits for approval',
    handler: runLoop,
    arrange: untilAsking('handler'),
    check: approves,
  },
  {
    name: 'an AI loop with an approval that no agent has seen',
    workflow: runLoop,
    arrange: untilAsking('flow'),
    whileDown: (s) => s.client.approve(s.id),
    check: (s) => s.completes(ANSWER, ['refund', 'round 3']),
  },
  {
    name: 'an AI loop whose tool is refused after the upgrade',
    workflow: runLoop,
    arrange: untilAsking('flow'),
    async check(s) {
      await s.client.refuse(s.id, { reason: 'too late' });
      await s.completes(expect.stringMatching(/^lookUp done, .*too late/), ['round 3']);
    },
  },
  {
    name: 'a streamed AI loop with a named model that waits for approval',
    workflow: async (flow, script) => streamText(loop(flow, script, { model: { name: 'support', emit: true } })).text,
    arrange: untilAsking('flow'),
    async check(s) {
      await approves(s);
      const chunks = (await s.chunks()) as Record<string, string>[];
      const values = (type: string, field: string) =>
        chunks.filter((chunk) => chunk.type === type).map((chunk) => chunk[field]);
      expect(values('tool-output-available', 'output')).toEqual(['lookUp done', 'refund done']);
      // A reader matches the new result to the call that the release emitted.
      expect(values('tool-output-available', 'toolCallId')).toEqual(values('tool-input-available', 'toolCallId'));
      expect(values('text-delta', 'delta').join('')).toBe(ANSWER);
    },
  },
  {
    name: 'an AI loop inside a step, killed in a tool',
    workflow(flow, script) {
      const refund = (key: string) => {
        script.effect(`key ${key}`);
        return script.hangs('refund');
      };
      return flow.step('support', () => runLoop(flow, script, { refund }));
    },
    arrange: untilKilledIn('refund'),
    check: (s) =>
      s.completes(ANSWER, [s.recorded.effects.find((name) => name.startsWith('key '))!, 'refund', 'round 3']),
  },
  {
    name: 'an AI loop inside the tool of another loop',
    workflow(flow, script) {
      const inner = { prefix: 'inner ', refund: () => script.hangs('refund') };
      return runLoop(flow, script, { refund: () => runLoop(flow, script, inner) });
    },
    arrange: untilKilledIn('refund'),
    check: (s) => s.completes(`lookUp done, inner ${ANSWER}`, ['refund', 'inner round 3', 'round 3']),
  },
  {
    name: 'two concurrent AI loops',
    workflow: (flow, script) =>
      Promise.all(
        ['a ', 'b '].map((prefix) => runLoop(flow, script, { prefix, refund: () => script.hangs(`${prefix}refund`) })),
      ),
    arrange: untilKilledIn('a refund', 'b refund'),
    async check(s) {
      expect(await s.result()).toEqual(['a lookUp done, a refund done', 'b lookUp done, b refund done']);
      expect(s.effects.toSorted()).toEqual(['a refund', 'a round 3', 'b refund', 'b round 3']);
    },
  },
  {
    name: 'an AI loop that waits for a capability',
    async workflow(flow, { effect, job }) {
      const { model, tools } = durable(flow);
      const lead = scripted('lead', (results) => {
        effect(`round ${results.length + 1}`);
        return results.length === 0 ? ['queued', job('child')] : results.join();
      });
      const queued = capability('queued', { input: z.object({ scenario: z.string(), name: z.string() }) });
      const { text } = await generateText({
        model: model(lead, { prices }),
        tools: tools({}, { capabilities: [queued] }),
        stopWhen: stepCountIs(5),
        prompt: 'Delegate it.',
      });
      return text;
    },
    arrange: (s) => s.startUntilSuspended('flow'),
    check: (s) => s.completes('child done', ['child', 'round 2']),
  },
  {
    name: 'an AI call that was killed while it escalated from a paid answer',
    async workflow(flow, { effect, hangs }) {
      const small = scripted('small', () => effect('small'));
      const large = scripted('large', () => hangs('large').then(() => '{"stars":4}'));
      const model = durable(flow).model([small, { model: large, complexity: 'high' }], { prices });
      const output = Output.object({ schema: z.object({ stars: z.number() }) });
      return (await generateText6({ model: model as never, output, prompt: 'Rate it.' })).output;
    },
    arrange: untilKilledIn('large'),
    async check(s) {
      await s.completes({ stars: 4 }, ['large']);
      // Later releases store an estimate, which is charged for the killed call.
      const estimated = ['566a41e1', '86961799'].includes(s.release) ? 0 : 72;
      expect(await s.client.task(s.id)).toMatchObject({ cost: { tokens: 200 + estimated } });
    },
  },
  {
    name: 'an AI answer in the cache',
    async workflow(flow, { effect }) {
      const oracle = scripted('oracle', () => effect('answer'));
      return (
        await generateText6({ model: durable(flow).model(oracle, { cache: true, prices }) as never, prompt: 'Why?' })
      ).text;
    },
    async arrange(s) {
      await s.start('flow');
      await s.untilStatus('completed');
    },
    async check(s) {
      const { id } = await s.client.submit('flow', { scenario: s.scenario });
      // The model has no URL, so the stored answer may be that of another server.
      expect([await s.result(id), s.effects]).toEqual(['answer done', ['answer']]);
    },
  },
];
