// The message that a page builds from a task: its endings, its sub-agents, and what is hidden or left out.
import { once } from 'node:events';
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import {
  convertToModelMessages,
  DefaultChatTransport,
  generateText,
  readUIMessageStream,
  stepCountIs,
  streamText,
  type ToolSet,
  tool,
  type UIMessage,
  validateUIMessages,
} from 'ai';
import * as fc from 'fast-check';
import { agent, type Client, capability, connect, type Flow, type StreamResponseOptions, workflow } from 'muster';
import { type Durable, durable } from 'muster/ai';
import { ManualWorld } from 'muster/testing';
import { z } from 'zod';
import { loadConfig } from '../../../src/base/process/config.js';
import { guestProjection, projectEntries } from '../../../src/core/data/output/projections.js';
import { messageOf, type UiChunk, type UiPart } from '../../../src/integrations/ai/web/parts.js';
import { readMessage, uiChunks } from '../../../src/integrations/ai/web/read.js';
import { UiMessage } from '../../../src/integrations/ai/web/ui-message.js';
import { policyOf } from '../../../src/modules/storage/retention/rules.js';
import { eventually } from '../../support/eventually.js';
import { itUnless } from '../../support/skip.js';
import { type Reply, scripted, toolOf } from './scripted.js';
import { streaming } from './streamed.js';
import { AI_VERSION } from './version.js';

type Code = (ai: Durable, flow: Flow) => Promise<unknown>;
const billing = capability('billing', { input: z.object({}) });
const plain = <T>(value: T): T => JSON.parse(JSON.stringify(value));

let client: Client;
let stop: (() => Promise<unknown>) | undefined;
afterEach(async () => {
  await stop?.();
  stop = undefined;
});

async function start(code: Code, { subtask = code, settings = {} } = {}): Promise<string> {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', ...settings } });
  const worker = await agent('worker', [
    workflow('turn', (_, flow) => code(durable(flow), flow)),
    workflow(billing, (_, flow) => subtask(durable(flow), flow)),
  ]).start(client);
  stop = async () => {
    await worker.stop();
    await client.close();
  };
  return (await client.submit('turn', {})).id;
}

/** A loop that makes these calls, and then answers. */
const loop = (ai: Durable, calls: Reply, answer: string, tools: object, emit = true) => ({
  model: ai.model(
    scripted(({ results }) => (results.length === 0 ? calls : answer)),
    { emit },
  ),
  tools: tools as ToolSet,
  prompt: answer,
  stopWhen: stepCountIs(5),
  onError: () => undefined,
});

/** Reads as useChat does. */
function watch(task: string, options: StreamResponseOptions = {}) {
  const page = { parts: [] as UiPart[], errors: [] as string[], last: undefined as unknown };
  const transport = new DefaultChatTransport({
    fetch: () => client.streamResponse(task, { format: 'ai-sdk', ...options }),
  });
  const read = async () => {
    const sent = await transport.sendMessages({ chatId: 'c', messages: [], trigger: 'submit-message' } as never);
    const stream = sent.pipeThrough(
      new TransformStream({
        transform(chunk, out) {
          page.last = chunk;
          out.enqueue(chunk);
        },
      }),
    );
    const onError = (error: unknown) => page.errors.push((error as Error).message);
    for await (const { parts } of readUIMessageStream({ stream, onError })) page.parts = plain(parts);
    return page;
  };
  const done = read();
  const approval = async () =>
    Object(
      await eventually(
        async () => page.parts.find(({ type, data }) => type === 'data-approval' && Object(data).state === 'waiting'),
        Boolean,
      ),
    ).data;
  return { page, done, approval };
}

const outline = (parts: readonly UiPart[]): unknown[] =>
  parts.flatMap(({ type, text, state, errorText, data }): unknown[] => {
    if (type === 'step-start') return [];
    if (type === 'data-agent') return [outline(Object(data).parts)];
    return [text ?? `${type} ${errorText ?? state ?? Object(data).state ?? ''}`.trim()];
  });

/** The bodies that the providers' packages would send for the next turn. */
async function nextRequests(parts: readonly UiPart[]) {
  const user = (id: string) => ({ id, role: 'user', parts: [{ type: 'text', text: id }] });
  const messages = await validateUIMessages<UIMessage>({
    messages: [user('first'), { id: 'answer', role: 'assistant', parts: plain(parts) }, user('second')],
  });
  const bodies: Record<string, Record<string, unknown>[]>[] = [];
  const fetch = async (_: unknown, init?: RequestInit) => {
    bodies.push(JSON.parse(init!.body as string));
    return new Response('{}', { status: 400 });
  };
  const options = { apiKey: 'test', baseURL: 'http://127.0.0.1', fetch };
  for (const model of [createAnthropic(options)('claude-sonnet-4-5'), createOpenAI(options).responses('gpt-5')]) {
    const sending = generateText({ model, messages: await convertToModelMessages(messages), maxRetries: 0 });
    await expect(sending).rejects.toMatchObject({ statusCode: 400 });
  }
  return { anthropic: bodies[0]!.messages!, openai: bodies[1]!.input! };
}

describe.each(['emit', 'ai.stream()'])("with %s, a tool's error", (how) => {
  async function read(code: string) {
    const model = streaming(
      (round) => (round === 0 ? { reasoning: 'First', calls: [['fail', {}]] } : { reasoning: 'Then', text: 'Sorry' }),
      () => undefined,
    );
    const fail = toolOf(() => Promise.reject(Object.assign(new Error('no row for ann'), { code })));
    const task = await start(async (ai) => {
      const call = () =>
        streamText({
          model: ai.model(model, { emit: how === 'emit' }),
          tools: ai.tools({ fail }),
          prompt: 'Go',
          stopWhen: stepCountIs(5),
        });
      return how === 'emit' ? call().text : ai.stream(call);
    });
    const { parts } = await watch(task).done;
    const signed = parts.filter(({ type, providerMetadata }) => type === 'reasoning' && providerMetadata !== undefined);
    const events = await (await client.streamResponse(task)).text();
    return { shown: outline(parts), signed: signed.map(({ text }) => text), events, task };
  }

  it('is hidden from a page, which then gets no signature that covers it', async () => {
    const { shown, signed, events, task } = await read('DB_ERROR');
    expect([shown, signed]).toEqual([['First', 'tool-fail The tool failed.', 'Then', 'Sorry'], ['First']]);
    expect(events).not.toContain('no row');
    expect(JSON.stringify(await Array.fromAsync(client.stream(task)))).toContain('no row');
  });

  it('is shown if its code is public', async () => {
    const { shown, signed } = await read('PUBLIC_NOT_FOUND');
    expect([shown[1], signed]).toEqual([expect.stringMatching(/no row for ann$/), ['First', 'Then']]);
  });
});

describe('an ending', () => {
  afterAll(() => void Reflect.deleteProperty(globalThis, 'AI_SDK_LOG_WARNINGS'));

  it('leaves a valid request for the next turn, wherever it cuts the answer', async () => {
    Object.assign(globalThis, { AI_SDK_LOG_WARNINGS: false });
    const item = (itemId: string) => ({ providerMetadata: { openai: { itemId } } });
    const search = { toolCallId: 'srvtoolu_1', toolName: 'web_search', providerExecuted: true };
    const answer = [
      { type: 'start-step' },
      { type: 'reasoning-start', id: 'r', ...item('rs_1') },
      { type: 'reasoning-delta', id: 'r', delta: 'hm' },
      {
        type: 'reasoning-end',
        id: 'r',
        providerMetadata: { openai: { itemId: 'rs_1' }, anthropic: { signature: 's' } },
      },
      { type: 'text-start', id: 't', ...item('msg_1') },
      ...['', '\n', 'Well'].map((delta) => ({ type: 'text-delta', id: 't', delta })),
      { type: 'text-end', id: 't', ...item('msg_1') },
      { type: 'tool-input-start', toolCallId: 'a', toolName: 'find' },
      { type: 'tool-input-delta', toolCallId: 'a', inputTextDelta: '{"q' },
      { type: 'tool-input-available', toolCallId: 'a', toolName: 'find', input: { q: 1 } },
      { type: 'tool-input-start', ...search },
      { type: 'tool-input-available', ...search, input: { query: 'x' }, ...item('ws_1') },
      { type: 'finish-step' },
      { type: 'tool-output-available', toolCallId: 'a', output: 'so far', preliminary: true },
    ];
    for (let length = 0; length <= answer.length; length++) {
      const message = new UiMessage('t');
      const chunks = answer.slice(0, length).flatMap((data) => message.add({ data, task: 't', segment: 's' }));
      const { anthropic, openai } = await nextRequests(messageOf([...chunks, ...message.close('cancelled')]).parts);
      const blocks = anthropic.flatMap(({ content }) => content as UiPart[]);
      const idsOf = (kind: string, field: string) => blocks.flatMap((one) => (one.type === kind ? one[field] : []));
      expect(idsOf('tool_result', 'tool_use_id')).toEqual(idsOf('tool_use', 'id'));
      for (const { content } of anthropic)
        expect((content as UiPart[]).at(-1)?.type).toMatch(/^(text|tool_use|tool_result)$/);
      for (const { type, text, input } of blocks) {
        expect(type).not.toBe('server_tool_use');
        if (type === 'text') expect(text).toMatch(/\S/);
        if (type === 'tool_use') expect(input).toEqual(expect.any(Object));
      }
      expect(JSON.stringify(blocks)).not.toContain('so far');
      const references = openai.flatMap(({ id }) => id ?? []);
      expect(references).toEqual(length > answer.findIndex(({ type }) => type === 'text-end') ? ['rs_1', 'msg_1'] : []);
    }
  });

  it('says which calls of a cancelled task may have taken effect, and withdraws its approvals', async () => {
    const tools = {
      pay: toolOf((_, options) =>
        once(Object(options).abortSignal, 'abort').then(() => Promise.reject(new Error('aborted'))),
      ),
      refund: toolOf(() => 'refunded'),
    };
    const calls = [['pay', {}] as const, ['refund', { usd: 5 }] as const];
    const task = await start(
      async (ai) => streamText(loop(ai, calls, 'done', ai.tools(tools, { approve: ['refund'] }))).text,
    );
    const { done, approval } = watch(task);
    expect(await approval()).toMatchObject({ task, toolName: 'refund', input: { usd: 5 } });
    await client.cancel(task);
    const { parts, errors, last } = await done;
    expect([errors, last]).toEqual([[], { type: 'abort' }]);
    expect(outline(parts)).toEqual([
      expect.stringMatching(/^tool-pay .*may have taken effect/),
      expect.stringMatching(/^tool-refund .*was not called/),
      'data-approval withdrawn',
    ]);
    expect(plain(await readMessage(client.instance, task))).toMatchObject({ parts, end: { state: 'cancelled' } });
    await nextRequests(parts);
  });

  it('leaves only the calls open that the page is to run', async () => {
    const tools = {
      locate: tool({ inputSchema: z.object({}) }),
      refund: tool({ inputSchema: z.object({ usd: z.number() }), execute: () => 'refunded' }),
    };
    const calls = [['locate', {}] as const, ['refund', { usd: 'five' }] as const];
    const task = await start(async (ai) => streamText(loop(ai, calls, 'done', ai.tools(tools))).text);
    const { parts, last } = await watch(task).done;
    expect(outline(parts)).toEqual(['tool-locate input-available', 'tool-refund The tool was not called.']);
    expect(last).toEqual({ type: 'finish', finishReason: 'tool-calls' });
  });

  it('has the reason of the model, and the metadata that the task has emitted', async () => {
    const task = await start(async (ai, flow) => {
      const whole = scripted(() => 'Half');
      const finishReason = { unified: 'length', raw: 'length' } as const;
      const doGenerate = async (request: never) => ({ ...(await whole.doGenerate(request)), finishReason });
      await generateText({
        model: ai.model({ ...whole, doGenerate }, { emit: true }),
        prompt: 'Go',
        maxOutputTokens: 1,
      });
      await flow.context.emit({ type: 'message-metadata', messageMetadata: { tokens: 5 } });
    });
    const { parts, last } = await watch(task).done;
    expect([outline(parts), last]).toEqual([['Half'], { type: 'finish', finishReason: 'length' }]);
    expect(await readMessage(client.instance, task)).toMatchObject({ metadata: { tokens: 5 } });
  });

  it('explains an error to the user, and keeps its cause for the operator', async () => {
    const refuse = () => Promise.reject(Object.assign(new Error('key sk-1 is revoked'), { retryable: false }));
    const task = await start(async (ai) =>
      generateText({ model: ai.model(scripted(refuse), { retry: { max_attempts: 1 } }), prompt: 'Go' }),
    );
    expect((await watch(task).done).errors).toEqual([
      'MODEL_CALL_FAILED: The model could not answer. Try again later.',
    ]);
    expect((await readMessage(client.instance, task)).end?.error?.message).toContain('is revoked');
  });
});

it('keeps an answer as long as its task, unless the operator has set a retention', async () => {
  const world = await ManualWorld.open();
  stop = () => world.close();
  const turn = workflow('turn', async (_, flow) => streamText(loop(durable(flow), 'Today.', 'When?', {})).text);
  const worker = await agent('worker', turn).start(world.client);
  const task = await world.client.submit(turn, {});
  await world.until(world.client.result(task));
  await world.until(worker.stop());
  await world.advance(3_700_000);
  expect(outline((await world.until(readMessage(world.client.instance, task.id))).parts)).toEqual(['Today.']);
  expect(policyOf(loadConfig({ MUSTER_STREAM_RETENTION_MS: '3600000' }, '/')).keepsAnswers).toBe(false);
});

it('shows the input of a repaired call', async () => {
  const tools = { refund: tool({ inputSchema: z.object({ usd: z.number() }), execute: () => 'refunded' }) };
  const experimental_repairToolCall = async ({ toolCall }: { toolCall: object }) =>
    ({ ...toolCall, input: '{"usd":5}' }) as never;
  const task = await start(
    async (ai) =>
      streamText({ ...loop(ai, [['refund', { usd: 'five' }]], 'done', ai.tools(tools)), experimental_repairToolCall })
        .text,
  );
  const { parts } = await watch(task).done;
  expect(parts.filter(({ toolCallId }) => toolCallId)).toMatchObject([{ input: { usd: 5 }, output: 'refunded' }]);
});

describe('a value above the size of a chunk', () => {
  const large = { text: '€"😀'.repeat(30_000) };
  const echo: Code = async (ai) =>
    streamText(loop(ai, [['echo', large]], 'done', ai.tools({ echo: toolOf((input) => input) }))).text;

  it('arrives whole', async () => {
    const { parts } = await watch(await start(echo)).done;
    expect(outline(parts)).toEqual(['tool-echo output-available', 'done']);
    expect(parts[1]).toMatchObject({ input: large, output: large });
  });

  it('is visibly left out if it would fill the stream', async () => {
    const { parts } = await watch(await start(echo, { settings: { MUSTER_STREAM_MAX_BYTES: 600_000 } })).done;
    expect(outline(parts)).toEqual(['tool-echo output-available', 'data-omitted', 'data-omitted', 'done']);
  });
});

it('says that a stream is full, and still asks for approvals', async () => {
  const task = await start(
    async (ai) => {
      await streamText(loop(ai, 'x'.repeat(20_000), '', {})).text;
      const tools = ai.tools({ refund: toolOf(() => 'refunded') }, { approve: ['refund'] });
      return streamText(loop(ai, [['refund', { note: 'y'.repeat(900) }]], 'done', tools)).text;
    },
    { settings: { MUSTER_STREAM_MAX_BYTES: 1024 } },
  );
  const { done, approval } = watch(task);
  const { key } = await approval();
  await eventually(() => client.approve(task, { key }), Boolean);
  const { parts, errors } = await done;
  expect([outline(parts), errors]).toEqual([expect.arrayContaining(['data-omitted']), []]);
  await nextRequests(parts);
});

describe('a sub-agent', () => {
  const refunds = (ai: Durable, emit = true) =>
    loop(
      ai,
      [['refund', { usd: 5 }]],
      'SECRET',
      ai.tools({ refund: toolOf(() => 'PAID') }, { approve: ['refund'] }),
      emit,
    );
  const streamed: Code = async (ai) => void (await streamText(refunds(ai)).text);
  const generated: Code = async (ai) => void (await generateText(refunds(ai, false)));
  const asTool =
    (code: Code, name = 'billing'): Code =>
    async (ai, flow) =>
      streamText(loop(ai, [[name, {}]], `after ${name}`, ai.tools({ [name]: toolOf(() => code(ai, flow)) }))).text;
  const delegating = (ai: Durable) =>
    loop(ai, [['billing', {}]], 'after billing', ai.tools({}, { capabilities: [billing] }));
  const asTask: Code = async (ai) => streamText(delegating(ai)).text;
  const piped: Code = (ai) => ai.stream(() => streamText(delegating(ai)));
  const pipedTool =
    (code: Code): Code =>
    (ai, flow) =>
      ai.stream(() =>
        streamText(loop(ai, [['billing', {}]], 'after billing', ai.tools({ billing: toolOf(() => code(ai, flow)) }))),
      );
  const inner = ['tool-refund output-available', 'SECRET'];
  const middle = ['tool-middle output-available', inner, 'after middle'];

  it.each<[string, Code, Code, unknown[]]>([
    ['in a tool', asTool(streamed), streamed, [inner]],
    ['in a tool of a sub-agent', asTool(asTool(streamed, 'middle')), streamed, [middle]],
    ['in a tool, without `emit`', asTool(generated), streamed, []],
    ['in a tool of ai.stream()', pipedTool(streamed), streamed, [inner]],
    ['in ai.stream() in a tool', pipedTool((ai) => ai.stream(() => streamText(refunds(ai)))), streamed, [inner]],
    ['in a task', asTask, streamed, [inner]],
    ['in a task of ai.stream()', piped, (ai) => ai.stream(() => streamText(refunds(ai))), [inner]],
    ['in a tool of a task', asTask, asTool(streamed, 'middle'), [middle]],
    ['in a task, without `emit`', asTask, generated, []],
  ])('%s stays under its call, and asks in the chat', async (_, code, subtask, nested) => {
    const task = await start(code, { subtask });
    const [all, hidden] = [
      watch(task, { tree: 'tools' }),
      watch(task, { tree: true, hide: ['sub-agents', 'tool-results'] }),
    ];
    const asked = await hidden.approval();
    expect(asked).toMatchObject({ toolName: 'refund', input: { usd: 5 } });
    await eventually(() => client.approve(asked.task, { key: asked.key }), Boolean);
    const around = (agents: unknown[]) => [
      'tool-billing output-available',
      ...agents,
      'data-approval approved',
      'after billing',
    ];
    const { parts } = await all.done;
    expect(outline(parts)).toEqual(around(nested));
    expect(plain((await readMessage(client.instance, task, { tree: 'tools' })).parts)).toEqual(parts);
    expect(outline((await hidden.done).parts)).toEqual(around([]));
    expect(JSON.stringify(hidden.page.parts)).not.toMatch(/SECRET|PAID|after middle/);
    await nextRequests(hidden.page.parts);

    const entries = [];
    for await (const entry of client.stream(task)) entries.push(entry);
    expect(JSON.stringify(projectEntries(guestProjection(), entries))).not.toMatch(/SECRET|usd|muster/);
  });

  it('loses its approval when its task is cancelled, while the loop continues', async () => {
    const { done, approval } = watch(await start(asTask, { subtask: streamed }), { tree: 'tools' });
    await client.cancel((await approval()).task);
    expect(outline((await done).parts)).toEqual([
      'tool-billing The tool failed.',
      [expect.stringMatching(/^tool-refund .*was not called/)],
      'data-approval withdrawn',
      'after billing',
    ]);
  });

  it('is kept apart from one in a parallel tool', async () => {
    const task = await start(async (ai) => {
      const ask = toolOf(async ({ name }) => streamText(loop(ai, `I am ${name}`, String(name), {})).text);
      return streamText(
        loop(
          ai,
          [
            ['ask', { name: 'a' }],
            ['ask', { name: 'b' }],
          ],
          'done',
          ai.tools({ ask }),
        ),
      ).text;
    });
    const { parts } = await watch(task).done;
    const answers = parts.flatMap(({ toolCallId, output }) => (toolCallId ? [[toolCallId, [output]]] : []));
    const agents = parts.flatMap(({ id, data }) => (data ? [[id, outline(Object(data).parts)]] : []));
    expect(answers).toHaveLength(2);
    expect(Object.fromEntries(agents)).toEqual(Object.fromEntries(answers));
  });

  it("is the only kind of descendant that tree: 'tools' shows or waits for", async () => {
    const task = await start(
      async (_, { context }) => {
        const child = await context.client.submit(billing, {});
        for await (const _entry of context.client.stream(child)) break;
        await context.emit('own');
      },
      { subtask: (_, flow) => flow.context.emit('other').then(() => flow.event('never')) },
    );
    const chunks: UiChunk[] = [];
    for await (const page of uiChunks(client.instance, task, { tree: 'tools' })) chunks.push(...page);
    expect(outline(messageOf(chunks).parts)).toEqual(['own']);
    expect(outline((await readMessage(client.instance, task, { tree: true })).parts)).toEqual(['other', 'own']);
  });

  it('takes traffic in proportion to its output', () => {
    const trafficOf = (deltas: number): number => {
      const message = new UiMessage('t');
      const chunk = { data: { type: 'text-delta', id: '0', delta: 'word ' }, task: 't', segment: 's', under: 'call' };
      const sent = [...Array.from({ length: deltas }, () => message.add(chunk)).flat(), ...message.close()];
      expect(outline(messageOf(sent).parts)).toEqual([['word '.repeat(deltas)]]);
      return JSON.stringify(sent).length;
    };
    expect(trafficOf(20_000)).toBeLessThan(12 * trafficOf(2000));
  });

  it('shows the same after resets as to a reader that starts later', async () => {
    const move = fc.record({ writer: fc.nat(3), fails: fc.nat(7).map((n) => n === 0) });
    const script = (run: string): unknown[] => [
      { type: 'reasoning-delta', id: '0', delta: run },
      { type: 'reasoning-end', id: '0' },
      { type: 'tool-input-available', toolCallId: run, toolName: 'find', input: {} },
      { type: 'data-approval', id: run, data: { toolCallId: run, state: 'waiting' } },
      { type: 'tool-output-available', toolCallId: run, output: 1 },
    ];
    const property = fc.property(fc.array(move, { maxLength: 40, size: 'max' }), (moves) => {
      const writers = [undefined, 'a', 'a', 'b'].map((under, index) => ({ under, segment: `${index}`, at: 0 }));
      const [live, late] = [new UiMessage('t'), new UiMessage('t')];
      let counted: Parameters<UiMessage['add']>[0][] = [];
      const sent = moves.flatMap(({ writer, fails }) => {
        const { under, segment, at } = writers[writer]!;
        Object.assign(writers[writer]!, fails ? { segment: `${segment}'`, at: 0 } : { at: at + 1 });
        if (fails) counted = counted.filter((chunk) => chunk.segment !== segment);
        if (fails) return live.discard([segment])!;
        counted.push({ data: script(segment)[at] ?? segment, task: 't', segment, step: segment, under });
        return live.add(counted.at(-1)!);
      });
      const later = counted.flatMap((chunk) => late.add(chunk));
      expect(messageOf([...sent, ...live.close('dead')])).toEqual(messageOf([...later, ...late.close('dead')]));
    });
    await fc.assert(property, { numRuns: 300 });
  });
});

itUnless(AI_VERSION !== 7 && 'not in the project ai-6')('passes the further chunks of version 7', async () => {
  const chunks = [
    { type: 'custom', kind: 'openai.compaction' },
    { type: 'reasoning-file', mediaType: 'image/png', url: 'data:,' },
  ];
  const task = await start(async (_, flow) => void (await Promise.all(chunks.map(flow.context.emit))));
  expect((await watch(task).done).parts).toEqual(chunks);
});
