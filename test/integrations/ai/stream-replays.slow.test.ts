// Generated applications under ai.stream(), with lost attempts, broken provider streams and approvals.
//
// Invariant: a reader builds the message that the SDK alone sends, never sees text from before a transform, and never
// has to discard a step that it has seen finish.
import type { LanguageModelV3 } from '@ai-sdk/provider';
import { createUIMessageStream, smoothStream, stepCountIs, streamText, type UIMessage, type UIMessageChunk } from 'ai';
import * as fc from 'fast-check';
import { agent, type Context, capability, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { ManualWorld } from 'muster/testing';
import { canonical } from '../../../src/base/json/digest.js';
import { readMessage, uiChunks } from '../../../src/integrations/ai/web/read.js';
import { caseCount } from '../../support/seeds.js';
import { interrupt, toolOf } from './scripted.js';
import { CARD, follow, masking, messageOf, type Said, streaming } from './streamed.js';
import { AI_VERSION } from './version.js';

const round = fc.record({
  reasons: fc.boolean(),
  speaks: fc.boolean(),
  calls: fc.array(fc.constantFrom('plain', 'writing', 'yielding', 'guarded', 'broken', 'unknown'), {
    minLength: 1,
    maxLength: 3,
  }),
});
const plans = fc.record({
  host: fc.constantFrom('workflow', 'workflow', 'handler'),
  source: fc.constantFrom('result', 'chunks', 'writer', 'writer'),
  smooths: fc.boolean(),
  rounds: fc.array(round, { maxLength: 3 }),
  /** When attempts are lost, in ms after they began. */
  kills: fc.array(fc.integer({ min: 0, max: 400 }), { maxLength: 4 }),
  /** By request: the part before which the provider's stream breaks off. */
  breaks: fc.array(fc.option(fc.integer({ min: 0, max: 14 }), { freq: 2 }), { maxLength: 4 }),
  delays: fc.array(fc.constantFrom(1, 30, 150), { minLength: 1, maxLength: 4 }),
});
type Plan = typeof plans extends fc.Arbitrary<infer T> ? T : never;

function scriptOf({ rounds }: Plan, index: number): Said {
  const round = rounds[index];
  if (round === undefined) return { text: `Your card ${CARD} is fine, ${CARD}` };
  return {
    ...(round.reasons && { reasoning: `Thinking about round ${index}` }),
    ...(round.speaks && { text: `Round ${index} checks ${CARD} now` }),
    calls: round.calls.map((name, i) => [name, { id: `${index}.${i}` }]),
  };
}

interface Runtime {
  readonly ai: Pick<Durable, 'model' | 'tools'>;
  readonly model: LanguageModelV3;
  pause(ms: number): Promise<void>;
  /** Differs in every replay. */
  now(): number;
}

function application(plan: Plan, { ai, model, pause, now }: Runtime) {
  const loop = (write: (chunk: UIMessageChunk) => void) => {
    const work = (id: unknown) => pause(plan.delays[Number(String(id).at(-1)) % plan.delays.length]!);
    const plain = toolOf(({ id }) => work(id).then(() => `${id} has ${CARD}`));
    const writing = toolOf(async ({ id }) => {
      write({ type: 'data-progress', data: `began ${id}` });
      await work(id);
      write({ type: 'data-progress', data: `ended ${id}` });
      return 'written';
    });
    const yielding = toolOf(async function* ({ id }) {
      yield `looking for ${CARD}`;
      await work(id);
      yield `found ${CARD}`;
    });
    const broken = toolOf(({ id }) => work(id).then(() => Promise.reject(new Error('broken'))));
    const smooth = smoothStream({ _internal: { delay: () => pause(10) } });
    return streamText({
      model: ai.model(model, { key: 'card', retry: { max_attempts: 9, base_ms: 10 }, breaker: false }),
      tools: ai.tools({ plain, writing, yielding, guarded: writing, broken }, { approve: ['guarded'] }),
      prompt: 'Check my card.',
      stopWhen: stepCountIs(9),
      experimental_transform: plan.smooths ? [masking, smooth] : masking,
      onStepFinish: ({ text }) => write({ type: 'data-step', data: { text, at: now() } }),
      onError: () => undefined,
    });
  };
  const chunks = (result: ReturnType<typeof loop>) =>
    result.toUIMessageStream({
      messageMetadata: ({ part }) => (/^(start|finish)$/.test(part.type) ? { [part.type]: { at: now() } } : undefined),
    });
  if (plan.source === 'result') return loop(() => undefined);
  if (plan.source === 'chunks') return chunks(loop(() => undefined));
  return createUIMessageStream({
    execute({ writer }) {
      writer.write({ type: 'data-progress', data: { at: now() } });
      writer.write({ type: 'text-start', id: `greeting ${now()}` });
      writer.write({ type: 'text-delta', id: `greeting ${now()}`, delta: 'Hello.' });
      writer.write({ type: 'text-end', id: `greeting ${now()}` });
      writer.merge(chunks(loop(writer.write)));
    },
  });
}

const IGNORED = /^(at|id|toolCallId)$/;

/** Without times and ids. The SDK itself orders data by timing. */
function comparable({ parts, metadata }: UIMessage) {
  const json = (value: unknown) =>
    canonical(JSON.parse(JSON.stringify(value ?? null, (key, each) => (IGNORED.test(key) ? undefined : each))));
  const isData = ({ type }: { type: string }) => type.startsWith('data-');
  return {
    metadata: json(metadata),
    // Muster stores the input of an invalid call under the name that version 7 uses.
    parts: parts
      .filter((part) => !isData(part))
      .map((part) => json({ ...part, input: Object(part).rawInput ?? Object(part).input, rawInput: undefined })),
    data: parts.flatMap((part) => (isData(part) && part.type !== 'data-approval' ? json(part) : [])).sort(),
  };
}

/** A page gets no error of a tool, and no signatures in the steps after one. */
function forPage(chunks: readonly UIMessageChunk[]): UIMessageChunk[] {
  const failed = chunks.findIndex((chunk) => 'errorText' in chunk);
  const nextStep = failed < 0 ? -1 : chunks.findIndex(({ type }, i) => i > failed && type === 'start-step');
  return chunks.map((chunk, i) => ({
    ...chunk,
    ...('errorText' in chunk && { errorText: 'The tool failed.' }),
    ...(nextStep >= 0 && i > nextStep && { providerMetadata: undefined }),
  }));
}

async function sentBySdk(plan: Plan): Promise<UIMessageChunk[]> {
  const source = application(plan, {
    ai: { model: (model) => model as never, tools: (tools) => tools },
    model: streaming(
      (round) => scriptOf(plan, round),
      () => undefined,
    ),
    pause: async () => undefined,
    now: () => 0,
  });
  const onError = (error: unknown): string => Object(error).message ?? String(error);
  const chunks: UIMessageChunk[] = [];
  const stream = 'toUIMessageStream' in source ? source.toUIMessageStream(AI_VERSION === 6 ? { onError } : {}) : source;
  for await (const chunk of stream as AsyncIterable<UIMessageChunk>) chunks.push(chunk);
  return chunks;
}

async function check(plan: Plan, world: ManualWorld): Promise<void> {
  const { client, clock } = world;
  const [kills, breaks] = [[...plan.kills], [...plan.breaks]];
  function run(context: Context): Promise<string> {
    const kill = kills.shift();
    if (kill !== undefined) clock.after(kill, () => context.signal.aborted || interrupt(context));
    // The code of a lost attempt stops.
    const pause = (ms: number) =>
      new Promise<void>((resolve) => clock.after(ms, () => context.signal.aborted || resolve()));
    let breaksAt: number | null | undefined;
    const model = streaming(
      (round) => {
        breaksAt = breaks.shift();
        return scriptOf(plan, round);
      },
      (part) => pause(5).then(() => (part === breaksAt ? Promise.reject(new Error('overloaded')) : undefined)),
    );
    const ai = durable(context);
    return ai.stream(() => application(plan, { ai, model, pause, now: () => context.attempt }));
  }
  const offer =
    plan.host === 'workflow'
      ? workflow('turn', (_, flow) => run(flow.context))
      : capability('turn').handle((_, context) => run(context));
  const running = await agent('ann', offer).start(client);
  const { id } = await client.submit('turn', {}, { retry: { max_attempts: 1 } });
  const reader = follow(client, id);
  const page: unknown[] = [];
  const served = (async () => {
    for await (const some of uiChunks(client.instance, id)) page.push(...some);
  })();
  for (let i = 0; i < 30 && reader.entries.at(-1)?.type !== 'end'; i++) {
    await world.advance(3000);
    const [waiting] = await world.until(client.approvals());
    for (const key of waiting?.approvals ?? []) await world.until(client.approve(id, { key }));
  }
  expect(reader.entries.at(-1)).toMatchObject({ type: 'end', state: 'completed' });
  expect(await world.until(client.result(id))).toBe('Your card **** is fine, ****');

  const chunks = reader.chunks();
  const message = await messageOf(chunks);
  const bySdk = await sentBySdk(plan);
  const expected = comparable(await messageOf(bySdk));
  expect(comparable(message)).toEqual(expected);
  expect(comparable((await world.until(readMessage(client.instance, id))) as never)).toEqual(expected);
  await world.until(served);
  expect(page.at(-1)).toEqual({ type: 'finish', finishReason: 'stop' });
  // Version 6 cannot discard output, and reads the stream again instead.
  if (AI_VERSION === 7)
    expect(comparable(await messageOf(page as never))).toEqual(comparable(await messageOf(forPage(bySdk))));
  expect(chunks.filter(({ type }) => type === 'finish')).toEqual([{ type: 'finish', finishReason: 'stop' }]);
  const sent = reader.entries.flatMap((entry) => (entry.type === 'chunk' ? [entry] : []));
  expect(JSON.stringify(sent.map(({ data }) => data))).not.toContain('1111');
  const isFinished = (data: unknown) =>
    /^(finish-step|tool-output-available|message-metadata)$/.test(Object(data).type);
  expect(sent.filter((entry) => isFinished(entry.data) && !reader.kept().includes(entry))).toEqual([]);
  for (const [i, { type, data }] of message.parts.map(Object).entries())
    if (type === 'data-approval')
      expect(message.parts.slice(0, i)).toContainEqual(
        expect.objectContaining({ type: 'tool-guarded', toolCallId: data.toolCallId }),
      );
  const guarded = plan.rounds.flatMap(({ calls }) => calls.filter((name) => name === 'guarded'));
  expect(message.parts.filter(({ type }) => type === 'data-approval')).toHaveLength(guarded.length);
  await world.until(running.stop());
}

it('shows what the SDK alone would send, whatever interrupts the task', async () => {
  await fc.assert(
    fc.property(plans, async (plan) => {
      const world = await ManualWorld.open();
      await check(plan, world);
      await world.close();
    }),
    { numRuns: caseCount(15), endOnFailure: true },
  );
});
