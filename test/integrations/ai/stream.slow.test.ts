// ai.stream(): what readers see while it runs, after a deployment or a cancellation, and how it fails.
import {
  createUIMessageStream,
  generateText,
  smoothStream,
  stepCountIs,
  streamText,
  ToolLoopAgent,
  type UIMessageChunk,
} from 'ai';
import { type Flow, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { delay, offer, outcome, result, useManualWorld, world } from '../../core/worker/manual-workflows.js';
import { scripted, toolOf } from './scripted.js';
import { CARD, follow, masking, messageOf, type Said, streaming } from './streamed.js';

useManualWorld();

const never = () => new Promise<never>(() => undefined);
const saying = (...rounds: Said[]) =>
  streaming(
    (round) => rounds[round]!,
    () => delay(5),
  );
const without = (isHidden: (chunk: UIMessageChunk) => boolean) =>
  new TransformStream<UIMessageChunk, UIMessageChunk>({
    transform: (chunk, controller) => (isHidden(chunk) ? undefined : controller.enqueue(chunk)),
  });
const loop = { prompt: 'Help.', stopWhen: stepCountIs(5), onError: () => undefined };

async function start(code: (ai: Durable, flow: Flow) => Promise<unknown>, options = {}) {
  await offer(workflow('turn', (_, flow) => code(durable(flow), flow)));
  const { id } = await world.client.submit('turn', {}, options);
  const reader = follow(world.client, id);
  await world.advance(5000);
  /** The parts of the message, in short. */
  const shown = async (): Promise<string[]> =>
    (await messageOf(reader.chunks().filter((chunk) => !('under' in chunk)))).parts
      .map(Object)
      .filter(({ type }) => type !== 'step-start')
      .map(({ type, text, data, output, state }) => text ?? `${type} ${data?.state ?? data ?? output ?? state}`);
  const resets = () => reader.entries.filter(({ type }) => type === 'reset');
  async function finish(): Promise<string[]> {
    await world.until(world.client.approve(id));
    await world.until(reader.ended);
    return shown();
  }
  return { id, reader, shown, resets, finish };
}

const status = async (id: string) => (await world.until(world.client.task(id)))!.status;

describe('the stream', () => {
  it('shows transformed text before the answer is complete, and keeps it after a cancellation', async () => {
    const model = streaming(
      () => ({ text: `It is ${CARD} and more text` }),
      (part) => part === 6 && never(),
    );
    const { id, shown, finish } = await start((ai) =>
      ai.stream(() => streamText({ ...loop, model: ai.model(model), experimental_transform: masking })),
    );
    expect(await shown()).toEqual(['It is **** and m']);
    await world.until(world.client.cancel(id));
    expect(await finish()).toEqual(['It is **** and m']);
  });

  it('has nothing of other calls, and adds no step to the history', async () => {
    const { id, shown } = await start((ai, flow) =>
      ai.stream(async () => {
        await generateText({
          model: ai.model(
            scripted(() => 'label'),
            { emit: true },
          ),
          prompt: 'Classify.',
        });
        await flow.step(
          'draft',
          async () => streamText({ model: ai.model(saying({ text: 'draft' })), prompt: 'Draft.' }).text,
        );
        return new ToolLoopAgent({ model: ai.model(saying({ text: 'answer' })) }).stream({ prompt: 'Help.' });
      }),
    );
    expect([await result(id), await shown()]).toEqual(['answer', ['answer']]);
    const names = (await world.client.workflows.steps(id)).map(({ name }) => name!.split(' ')[0]);
    expect(names).toEqual(['model', 'model', 'draft', 'model']);
  });

  it('applies the transforms of a call that began just before it', async () => {
    const { shown } = await start((ai) => {
      const answer = streamText({ ...loop, model: ai.model(saying({ text: CARD })), experimental_transform: masking });
      return ai.stream(() => answer);
    });
    expect(await shown()).toEqual(['****']);
  });

  it('shows the preliminary results of a tool after the transforms', async () => {
    const search = toolOf(async function* () {
      yield `trying ${CARD}`;
      await never();
    });
    const { id, shown } = await start((ai) => {
      const model = ai.model(saying({ calls: [['search', {}]] }));
      return ai.stream(() =>
        streamText({ ...loop, model, tools: ai.tools({ search }), experimental_transform: masking }),
      );
    });
    expect(await shown()).toEqual(['tool-search trying ****']);
    await world.until(world.client.cancel(id));
  });

  it('runs a tool that a transform hides, and gives a later call with its id the right approval', async () => {
    const { reader, finish } = await start((ai) => {
      const rounds = [[['secret', {}]], [['pay', {}]]] as const;
      const model = ai.model(scripted(({ results }) => rounds[results.length] ?? 'Paid.'));
      const tools = ai.tools({ secret: toolOf(() => 'hidden'), pay: toolOf(() => 'ok') }, { approve: ['pay'] });
      let steps = 0;
      const withoutFirstStep = without(({ type }) => (type === 'start-step' ? ++steps : steps) === 1);
      return ai.stream(() =>
        streamText({ ...loop, model, tools })
          .toUIMessageStream()
          .pipeThrough(withoutFirstStep),
      );
    });
    expect(await finish()).toEqual(['tool-pay ok', 'data-approval approved', 'Paid.']);
    const ids = reader.chunks().flatMap((chunk) => (Object(chunk).data ?? chunk).toolCallId ?? []);
    expect(new Set(ids).size).toBe(1);
  });

  it('keeps what steps wrote, and repeats nothing after waits', async () => {
    const { shown, finish, resets } = await start((ai, flow) =>
      ai.stream(() =>
        createUIMessageStream({
          async execute({ writer }) {
            const note = (data: string) => writer.write({ type: 'data-note', data });
            await flow.step('look', () => note('looked'));
            await flow.context.once('mail', () => note('mailed'));
            // A replay has one delta.
            const { textStream } = streamText({ ...loop, model: ai.model(saying({ text: 'one two three' })) });
            for await (const _ of textStream) note('writing');
            await flow.approval('publish');
            note('published');
            await flow.sleep('later', 60_000);
            note('looked');
          },
        }),
      ),
    );
    const before = ['looked', 'mailed', 'writing', 'writing'].map((note) => `data-note ${note}`);
    expect(await shown()).toEqual(before);
    expect(await finish()).toEqual([...before, 'data-note published', 'data-note looked']);
    expect(resets()).toEqual([]);
  });

  it('shows each of several streams once, also two concurrent ones', async () => {
    const { finish, resets } = await start(async (ai, flow) => {
      const say = (text: string) => streamText({ model: ai.model(saying({ text })), prompt: text });
      await ai.stream(() => say('first'));
      await ai.stream(() =>
        createUIMessageStream({
          execute({ writer }) {
            // The SDK's client forgets open text at the end of a step.
            const steps = new Set(['start-step', 'finish-step']);
            for (const text of ['a long answer that ends later', 'short'])
              writer.merge(
                say(text)
                  .toUIMessageStream()
                  .pipeThrough(without(({ type }) => steps.has(type))),
              );
          },
        }),
      );
      await flow.approval('continue');
      await flow.step('in a step', () => ai.stream(() => say('last')));
      await flow.sleep('later', 60_000);
    });
    expect(await finish()).toEqual(['first', 'a long answer that ends later', 'short', 'last']);
    expect(resets()).toEqual([]);
  });

  it('records an answer that a transform has cut short', async () => {
    const stopping = () => {
      const seen: string[] = [];
      return new TransformStream<UIMessageChunk, UIMessageChunk>({
        transform: (chunk, controller) =>
          seen.push(chunk.type) > 4 ? controller.terminate() : controller.enqueue(chunk),
      });
    };
    const { id, shown } = await start((ai) => {
      const model = ai.model(saying({ text: 'Secret: never show this' }));
      return ai.stream(() =>
        streamText({ ...loop, model })
          .toUIMessageStream()
          .pipeThrough(stopping()),
      );
    });
    expect([await result(id), await shown()]).toEqual(['Secret:', ['Secret:']]);
    expect(await world.client.workflows.steps(id)).toMatchObject([{ output: { tokens: { output: 5 } } }]);
  });

  it('replaces the answer after a restore', async () => {
    const answers = ['wrong', 'right'];
    const model = scripted(() => answers.shift()!);
    const { id } = await start(async (ai, flow) => {
      await flow.step('before', () => 1);
      const text = await ai.stream(() => streamText({ ...loop, model: ai.model(model) }));
      if (text === 'wrong') throw Object.assign(new Error('wrong'), { retryable: false });
    });
    await world.until(world.client.workflows.restoreCheckpoint(id, 'before'));
    await world.advance(5000);
    const reader = follow(world.client, id);
    await world.until(reader.ended);
    expect((await messageOf(reader.chunks())).parts).toMatchObject([{ type: 'step-start' }, { text: 'right' }]);
  });
});

describe('a replay after an approval', () => {
  const model = () =>
    saying(
      { reasoning: 'Hmm', text: `Card ${CARD}`, calls: [['lookUp', {}]] },
      { text: 'I will pay', calls: [['pay', {}]] },
      { text: `Paid with ${CARD}` },
    );
  const [lookUp, pay] = [toolOf(() => 'found'), toolOf(() => 'paid')];
  const waiting = [`Card ${CARD}`, 'tool-lookUp found', 'I will pay'];
  const paid = ['tool-pay paid', 'data-approval approved'];

  it('keeps what was shown although a deployment has changed the transforms and removed a tool', async () => {
    let isDeployed = false;
    const { id, finish, resets } = await start((ai) =>
      ai.stream(() =>
        streamText({
          ...loop,
          model: ai.model(model(), { key: 'help' }),
          tools: { ...ai.tools({ pay, ...(!isDeployed && { lookUp }) }, { approve: ['pay'] }) },
          ...(isDeployed && { experimental_transform: masking }),
        }).toUIMessageStream({ sendReasoning: isDeployed }),
      ),
    );
    expect(await status(id)).toBe('suspended');
    isDeployed = true;
    expect(await finish()).toEqual([...waiting, ...paid, 'Paid with ****']);
    expect(resets()).toEqual([]);
  });

  it('shows nothing twice if a deployment has introduced ai.stream()', async () => {
    let isDeployed = false;
    const { finish } = await start(async (ai) => {
      const make = () =>
        streamText({
          ...loop,
          model: ai.model(model(), { emit: true }),
          tools: ai.tools({ pay, lookUp }, { approve: ['pay'] }),
        });
      return isDeployed ? ai.stream(make) : make().text;
    });
    isDeployed = true;
    expect(await finish()).toEqual(['Hmm', ...waiting, ...paid, `Paid with ${CARD}`]);
  });

  it('keeps what was shown if the task is cancelled in the middle', async () => {
    const { id, shown, finish, resets } = await start((ai, { context }) => {
      const smooth = smoothStream({ _internal: { delay: () => (context.attempt === 1 ? delay(10) : never()) } });
      const tools = ai.tools({ pay, lookUp }, { approve: ['pay'] });
      return ai.stream(() => streamText({ ...loop, model: ai.model(model()), tools, experimental_transform: smooth }));
    });
    const before = await shown();
    await world.until(world.client.approve(id));
    await world.advance(1000);
    await world.until(world.client.cancel(id));
    expect(before).toEqual(['Hmm', ...waiting, 'tool-pay input-available', 'data-approval waiting']);
    expect([await finish(), resets()]).toEqual([before, []]);
  });
});

describe('a failure', () => {
  const unanswered = [
    { role: 'assistant', content: [{ type: 'tool-call', toolCallId: 'call-7', toolName: 'pay', input: {} }] },
    { role: 'user', content: 'Hello?' },
  ] as const;
  const invalid = (ai: Durable) => ({ model: ai.model(saying()), messages: unanswered as never, onError() {} });
  const ending = async (code: Parameters<typeof start>[0], options = {}) => outcome((await start(code, options)).id);

  it.each<[string, Parameters<typeof start>[0]]>([
    ['ai.stream()', (ai) => ai.stream(() => streamText(invalid(ai)))],
    ['generateText()', (ai) => generateText(invalid(ai))],
  ])('of an invalid prompt in %s has its cause and is not retried', async (_, code) => {
    const error = { message: expect.stringContaining('call-7') };
    expect(await ending(code)).toMatchObject({ status: 'dead', attempt: 1, error });
  });

  it('without output says where its cause is', async () => {
    const { error } = await ending(async (ai) => streamText(invalid(ai)).text);
    expect(error!.message).toMatch(/^No output generated.*onError.*ai\.stream\(\)/);
  });

  it('of a provider has its cause behind a stream that hides it, and leaves none of its text', async () => {
    let requests = 0;
    const model = streaming(
      () => ({ text: `Request ${++requests} breaks off` }),
      (part) => delay(50).then(() => part === 3 && Promise.reject(new Error('overloaded'))),
    );
    const { id, finish } = await start((ai) =>
      ai.stream(() =>
        createUIMessageStream({
          execute: ({ writer }) => writer.merge(streamText({ ...loop, model: ai.model(model) }).toUIMessageStream()),
        }),
      ),
    );
    const error = { code: 'MODEL_CALL_FAILED', message: expect.stringContaining('overloaded') };
    expect(await outcome(id)).toMatchObject({ status: 'dead', error });
    expect([await finish(), requests]).toEqual([[], 3]);
  });

  it("of a step in the application's stream has its cause", async () => {
    const { error } = await ending((ai, flow) =>
      ai.stream(() =>
        createUIMessageStream({ execute: () => flow.step('load', () => Promise.reject(new Error('no row'))) }),
      ),
    );
    expect(error!.message).toBe('no row');
  });

  it('that only the application knows says where to look', async () => {
    const { error } = await ending((ai) =>
      ai.stream(() => createUIMessageStream({ execute: () => Promise.reject(new Error('bug')) })),
    );
    expect(error).toMatchObject({ code: 'STREAM_FAILED', message: expect.stringContaining('onError') });
  });

  it('of a budget keeps its meaning', async () => {
    const { error } = await ending(
      (ai) => {
        const model = ai.model(saying({ calls: [['pay', {}]] }, { text: 'Paid.' }));
        const tools = ai.tools({ pay: toolOf(() => 'paid') });
        return ai.stream(() => streamText({ ...loop, model, tools }).toUIMessageStream());
      },
      { budget: { tokens: 1 } },
    );
    expect(error!.code).toBe('BUDGET_SPENT');
  });

  it('by a timeout rejects, although the SDK ends its stream normally', async () => {
    const { error } = await ending(async (ai, flow) => {
      const timeout = new AbortController();
      world.clock.after(1000, () => timeout.abort(new DOMException('too slow', 'TimeoutError')));
      const abortSignal = timeout.signal;
      const model = streaming(
        () => ({ text: 'A slow answer' }),
        (part) => delay(part === 3 ? 1000 : 5).then(() => abortSignal.throwIfAborted()),
      );
      await ai.stream(() => streamText({ ...loop, model: ai.model(model), abortSignal }));
      await flow.step('save', () => 1);
    });
    expect(error!.code).toBe('MODEL_TIMED_OUT');
  });

  it("by the application's own abort rejects in the first run and in a replay, and keeps the partial text", async () => {
    const caught: string[] = [];
    const { finish } = await start(async (ai, flow) => {
      const stop = new AbortController();
      const model = streaming(
        () => ({ text: 'Partial answer' }),
        (part) => delay(5).then(() => part === 3 && (stop.abort() ?? stop.signal.throwIfAborted())),
      );
      await ai
        .stream(() => streamText({ ...loop, model: ai.model(model), abortSignal: stop.signal }))
        .catch(({ name }) => caught.push(name));
      await flow.approval('continue');
    });
    expect([await finish(), caught]).toEqual([['Partial'], ['AbortError', 'AbortError']]);
  });

  it.each<[string, (ai: Durable) => unknown]>([
    ['text', (ai) => streamText({ ...loop, model: ai.model(saying({ text: 'Hi' })) }).textStream],
    ['the full stream', (ai) => streamText({ ...loop, model: ai.model(saying({ text: 'Hi' })) }).fullStream],
    ['a response', () => new Response()],
    ['nothing', () => undefined],
  ])('for %s as the source says what to return', async (_, make) => {
    const { error } = await ending((ai) => ai.stream(() => make(ai) as never));
    expect(error).toMatchObject({ code: 'INVALID_INPUT', message: expect.stringContaining('toUIMessageStream()') });
  });
});

describe('deltas', () => {
  const text = Array.from({ length: 100 }, (_, n) => `word${n}`.padEnd(7)).join('');

  async function deltasAt(before: (part: number) => unknown, options = {}): Promise<string[]> {
    const model = streaming(() => ({ text }), before);
    const turn = workflow('turn', (_, flow) => {
      const ai = durable(flow);
      return ai.stream(() => streamText({ ...loop, model: ai.model(model, options) }));
    });
    await offer(turn);
    const { id } = await world.client.submit('turn', {});
    const reader = follow(world.client, id);
    await world.advance(5000);
    const deltas = reader.chunks().flatMap((chunk) => (chunk.type === 'text-delta' ? chunk.delta : []));
    await world.until(world.client.cancel(id));
    await world.until(reader.ended);
    return deltas;
  }

  it('arrive one by one', async () => {
    expect(await deltasAt(() => delay(10))).toEqual(text.match(/.{7}/g));
  });

  it('are joined on request, except the first eight', async () => {
    const deltas = await deltasAt(() => delay(10), { joinDeltas: true });
    expect(deltas.join('')).toBe(text);
    expect(deltas.slice(0, 8)).toEqual(text.match(/.{7}/g)!.slice(0, 8));
    expect(deltas.length).toBeLessThan(30);
  });

  it.each([false, true])('reach a transform alike in a replay, with joinDeltas: %s', async (joinDeltas) => {
    const results: string[] = [];
    const model = streaming(
      () => ({ text }),
      () => delay(10),
    );
    const turn = workflow('turn', async (_, flow) => {
      const ai = durable(flow);
      const mask = () =>
        new TransformStream({
          transform: (part, out) =>
            out.enqueue(part.type === 'text-delta' ? { ...part, text: part.text.replace('word', '*') } : part),
        });
      const make = () => streamText({ ...loop, model: ai.model(model, { joinDeltas }), experimental_transform: mask });
      results.push(await ai.stream(make));
      await flow.sleep('suspend', 60_000);
    });
    await offer(turn);
    await world.client.submit('turn', {});
    await world.advance(90_000);
    expect(results).toEqual([joinDeltas ? results[1] : text.replaceAll('word', '*'), results[0]]);
  });

  it('are not withheld while the model stalls', async () => {
    const deltas = await deltasAt((part) => part === 22 && never(), { joinDeltas: true });
    expect(deltas.join('')).toBe(text.slice(0, 20 * 7));
  });
});
