// However calls end, the ledger has at least what the provider bills, and the bill stays within the budget.
import { AsyncLocalStorage } from 'node:async_hooks';
import { once as emitted } from 'node:events';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage, AIMessageChunk } from '@langchain/core/messages';
import { ChatGenerationChunk } from '@langchain/core/outputs';
import { streamText } from 'ai';
import * as fc from 'fast-check';
import { agent, type Client, type Context, capability, connect, workflow } from 'muster';
import { durable } from 'muster/ai';
import { graphCapability, MeteredEmbeddings } from 'muster/langgraph';
import { ManualWorld } from 'muster/testing';
import { caseCount } from '../../support/seeds.js';
import { parallel } from '../langgraph/stage.js';

const [INPUT, LIMIT, SEEN, BUDGET] = [1, 1000, 100, 4500];
const reset = () => Object.assign(new Error('socket hang up'), { code: 'ECONNRESET' });
const timeout = () => new DOMException('The provider is silent', 'TimeoutError');

/** `part`: the kind of delta that arrives. `output`: what the provider bills. */
const ENDINGS: Record<string, { part?: string; error?: () => Error; output?: number }> = {
  answered: { part: 'text', output: SEEN },
  refused: { error: () => Object.assign(new Error('Bad request'), { statusCode: 400 }) },
  'reset before output': { error: reset, output: LIMIT },
  'silent before output': { error: timeout, output: LIMIT },
  'silent after text': { part: 'text', error: timeout, output: LIMIT },
  'reset in text': { part: 'text', error: reset, output: SEEN },
  'reset in the input of a tool': { part: 'tool-input', error: reset, output: SEEN },
  'reset in reasoning': { part: 'reasoning', error: reset, output: LIMIT },
};

let ending: (typeof ENDINGS)[string];
let bill: { calls: number; reported: number; unreported: number };
const delta = 'word'.repeat(SEEN);

function send(): typeof ending {
  bill.calls += 1;
  if (ending.output !== undefined) bill[ending.error ? 'unreported' : 'reported'] += INPUT + ending.output;
  if (ending.part === undefined) throw ending.error!();
  return ending;
}

const sdkModel = {
  specificationVersion: 'v3',
  provider: 'openai',
  modelId: 'gpt-4o',
  supportedUrls: {},
  doGenerate: () => Promise.reject(new Error('It only streams.')),
  async doStream() {
    const { part, error } = send();
    const usage = { inputTokens: { total: INPUT }, outputTokens: { total: SEEN } };
    const parts = [
      { type: `${part}-start`, id: '1', toolName: 'write' },
      { type: `${part}-delta`, id: '1', delta },
      error ? { type: 'error', error: error() } : { type: 'finish', finishReason: { unified: 'stop' }, usage },
    ];
    return { stream: ReadableStream.from(parts) };
  },
};

class ChainModel extends BaseChatModel {
  _llmType(): string {
    return 'openai';
  }

  override invocationParams(): object {
    return { model: 'gpt-4o', max_tokens: LIMIT };
  }

  async _generate(...[, , run]: Parameters<BaseChatModel['_generate']>) {
    const { part, error } = send();
    if (part !== 'reasoning') await run?.handleLLMNewToken(delta);
    if (error) throw error();
    const usage_metadata = { input_tokens: INPUT, output_tokens: SEEN, total_tokens: INPUT + SEEN };
    return { generations: [{ text: delta, message: new AIMessage({ content: delta, usage_metadata }) }] };
  }
}

/** A router or guardrail. */
class DelegatingModel extends ChainModel {
  override async _generate(...[messages]: Parameters<BaseChatModel['_generate']>) {
    const message = await new ChainModel({}).invoke(messages);
    return { generations: [{ text: message.text, message }] };
  }
}

/** Sends its requests as the packages of providers do, so that LangChain retries them. */
class RetryingModel extends ChainModel {
  override _generate(...args: Parameters<BaseChatModel['_generate']>) {
    return this.caller.callWithOptions({}, () => super._generate(...args));
  }

  override async *_streamResponseChunks(...[, , run]: Parameters<BaseChatModel['_generate']>) {
    await this.caller.call(async () => send());
    await run?.handleLLMNewToken(delta);
    yield new ChatGenerationChunk({ text: delta, message: new AIMessageChunk(delta) });
  }
}

const vectors = new MeteredEmbeddings({
  embedDocuments: async (texts) => texts.map(() => [bill.calls++]),
  embedQuery: async () => [bill.calls++],
});

let borrow: (inContext: typeof inOtherContext, end: (value: null) => void) => void;
let inOtherContext: <T>(code: () => T) => T;
const once = { retry: { max_attempts: 1 }, breaker: false } as const;
const askChain = (options?: object) => new ChainModel({}).invoke('Hi', options).then(() => ({}));
const askSdk = async (_: unknown, context: Context) => {
  const model = durable(context).model(sdkModel as never, once);
  return streamText({ model, prompt: 'Hi', maxOutputTokens: LIMIT, maxRetries: 0, onError: () => undefined }).text;
};
const WAYS = [
  capability('sdk', once).handle(askSdk),
  graphCapability('graph', parallel({ ask: () => askChain() }), once),
  graphCapability('own-callbacks', parallel({ ask: () => askChain({ callbacks: [] }) }), once),
  capability('handler', once).handle(() => askChain()),
  capability('delegating', once).handle(() => new DelegatingModel({}).invoke('Hi').then(() => null)),
  ...['sdk', 'graph'].map((action) =>
    capability(`request-${action}`, once).handle((_, { client }) => client.request(action, action)),
  ),
];
/** The endings of the tries that follow the first. */
let retries: string[] = [];
const retrying = () =>
  new RetryingModel({ maxRetries: 10, onFailedAttempt: () => (ending = ENDINGS[retries.shift() ?? 'answered']!) });
class LengthFinishReasonError extends Error {}
class ChoosingModel extends ChainModel {
  override invocationParams(): object {
    return { ...super.invocationParams(), n: 5 };
  }
}
const OTHERS = [
  capability('choices', once).handle(() => new ChoosingModel({}).invoke('Hi').then(() => null)),
  capability('aborted', once).handle(() => askChain({ signal: AbortSignal.abort() })),
  capability('unparsed', once).handle((kind) => {
    const error = kind === 'json' ? new SyntaxError('Unexpected end') : new LengthFinishReasonError();
    ending = { error: () => error, output: LIMIT };
    return askChain();
  }),
  capability('borrowing', once).handle(() => new Promise((resolve) => borrow(AsyncLocalStorage.snapshot(), resolve))),
  graphCapability('queued', parallel({ ask: (_, config) => inOtherContext(() => askChain(config)) }), once),
  capability('retried', once).handle(() =>
    retrying()
      .invoke('Hi')
      .then(({ text }) => text),
  ),
  capability('left-stream', once).handle(async () => {
    for await (const chunk of await retrying().stream('Hi')) return chunk.text;
    return null;
  }),
  capability('prompts', once).handle(async (count) => {
    const { generations } = await new ChainModel({}).generate(Array(Number(count)).fill(['Hi']));
    return generations.length;
  }),
  graphCapability('embeds', parallel({ embed: () => vectors.embedQuery('word '.repeat(1000)).then(() => ({})) }), once),
  capability('holding', once).handle(async (input, context) => {
    const { action, tokens } = input as { action: string; tokens: number };
    const { release } = await context.reserve({ tokens });
    return context.client
      .request(action, action)
      .then(() => 'answered')
      .finally(release);
  }),
];

let client: Client;
let stop: () => Promise<unknown>;
let tenants = 0;
// LangChain prints each error that a callback throws.
beforeEach(() => void jest.spyOn(console, 'error').mockClear());
afterEach(() => expect(console.error).not.toHaveBeenCalled());
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const agents = [await agent('new', [...WAYS, ...OTHERS]).start(client)];
  stop = () => Promise.all(agents.map((each) => each.stop()));
});
afterAll(async () => {
  await stop();
  await client.close();
});

let outcome: Awaited<ReturnType<Client['outcome']>>;

async function run(way: string, endings: readonly string[], input: unknown = {}) {
  const tenant = `tenant-${++tenants}`;
  bill = { calls: 0, reported: 0, unreported: 0 };
  await client.tenants.create({ name: tenant, budget: { tokens: BUDGET } });
  for (const name of endings) {
    ending = ENDINGS[name]!;
    outcome = await client.outcome(await client.submit(way, input, { tenant }));
  }
  expect((await client.tenants.get(tenant)).reserved).toEqual({});
  const { total, estimated } = await client.costs({ tenant });
  return { total: total.tokens ?? 0, estimated: estimated?.tokens ?? 0 };
}

it.each(WAYS.map(({ name }) => name))('%s', async (way) => {
  const names = Object.keys(ENDINGS);
  const property = fc.property(fc.array(fc.constantFrom(...names), { minLength: 1 }), async (endings) => {
    const { total, estimated } = await run(way, endings);
    expect(bill.calls).toBeGreaterThan(0);
    expect(total - estimated).toBe(bill.reported);
    expect(estimated).toBeGreaterThanOrEqual(bill.unreported);
    // The estimate of a prompt includes the framing of its messages.
    expect(estimated).toBeLessThanOrEqual(bill.unreported + 50 * bill.calls);
    expect(total).toBeLessThanOrEqual(BUDGET);
  });
  const examples: [string[]][] = [[names], [Array(7).fill('silent before output')]];
  await fc.assert(property, { numRuns: examples.length + caseCount(3), examples, endOnFailure: true });
});

describe("LangChain's retries", () => {
  // Their delays use the global timer.
  beforeEach(() => {
    const { setTimeout } = globalThis;
    const isRetry = (): boolean => new Error().stack!.includes('p-retry');
    const immediate = (run: () => void, ms?: number) => setTimeout(run, isRetry() ? 0 : ms);
    const spy = jest.spyOn(globalThis, 'setTimeout').mockImplementation(immediate as never);
    restore = () => spy.mockRestore();
  });
  let restore: () => void;
  afterEach(() => restore());

  it('are charged one by one, and stop at the budget', async () => {
    const failures = fc.constantFrom('refused', 'reset before output', 'silent before output');
    const property = fc.property(fc.array(failures, { minLength: 1, maxLength: 9 }), async ([first, ...rest]) => {
      retries = rest;
      const { total, estimated } = await run('retried', [first!]);
      expect(total - estimated).toBe(bill.reported);
      expect(estimated).toBeGreaterThanOrEqual(bill.unreported);
      expect(estimated).toBeLessThanOrEqual(bill.unreported + 50 * bill.calls);
      expect(total).toBeLessThanOrEqual(BUDGET);
      expect(outcome).toMatchObject(bill.reported > 0 ? { output: delta } : { error: { code: 'BUDGET_SPENT' } });
    });
    await fc.assert(property, { numRuns: 1 + caseCount(8), examples: [[Array(7).fill('silent before output')]] });
  });

  it('are charged before a stream, as is the stream if its reader leaves', async () => {
    retries = [];
    const { estimated } = await run('left-stream', ['silent before output']);
    expect(estimated).toBeGreaterThanOrEqual(LIMIT + SEEN);
    expect(estimated).toBeLessThan(LIMIT + SEEN + 100);
  });
});

it('charges a call with more prompts than the budget can reserve together', async () => {
  expect(await run('prompts', ['answered'], 6)).toEqual({ total: 6 * (INPUT + SEEN), estimated: 0 });
  expect(outcome).toMatchObject({ output: 6 });
});

it.each(['choices', 'aborted'])('%s: a call that is not sent costs nothing', async (way) => {
  expect([(await run(way, ['answered'])).total, bill.calls, outcome.status]).toEqual([0, 0, 'dead']);
});

it.each(['json', 'length'])('charges an answer that the client cannot parse: %s', async (kind) => {
  const { estimated } = await run('unparsed', Array(7).fill('answered'), kind);
  expect(estimated).toBeGreaterThanOrEqual(bill.unreported);
  expect(outcome).toMatchObject({ error: { code: 'BUDGET_SPENT' } });
});

it('estimates embeddings, and stops them at the budget', async () => {
  const { total, estimated } = await run('embeds', Array(8).fill('answered'));
  expect(outcome).toMatchObject({ error: { code: 'BUDGET_SPENT' } });
  expect(estimated).toBe(total);
  expect(total).toBeGreaterThanOrEqual(1000 * bill.calls);
  expect(bill.calls).toBeGreaterThan(1);
});

it.each(['sdk', 'graph'])('the responder %s never waits for what its sender has reserved', async (action) => {
  expect((await run('holding', ['answered'], { action, tokens: BUDGET - 2 * LIMIT })).total).toBe(INPUT + SEEN);
  for (const tokens of [BUDGET - LIMIT, BUDGET]) {
    expect((await run('holding', ['answered'], { action, tokens })).total).toBe(0);
    expect(outcome).toMatchObject({ error: { message: expect.stringContaining('the task that sent this request') } });
  }
});

it("charges a call with a node's config to its task, even in the context of another handler", async () => {
  const borrowed = new Promise<(value: null) => void>((resolve) => {
    borrow = (inContext, end) => {
      inOtherContext = inContext;
      resolve(end);
    };
  });
  await client.tenants.create({ name: 'bystander' });
  await client.submit('borrowing', {}, { tenant: 'bystander' });
  const end = await borrowed;
  expect((await run('queued', ['answered'])).total).toBe(INPUT + SEEN);
  end(null);
  expect((await client.costs({ tenant: 'bystander' })).total).toEqual({});
});

describe('on virtual time', () => {
  let world: ManualWorld;
  beforeEach(async () => {
    world = await ManualWorld.open();
    bill = { calls: 0, reported: 0, unreported: 0 };
    ending = ENDINGS.answered!;
  });
  afterEach(() => world.close());

  it('a call is charged or refused wherever capped work leads, and is sent elsewhere', async () => {
    const { client: shared } = world;
    const outer = shared.onBehalfOf({ traceparent: '' });
    const calls = {
      invoke: askChain,
      stream: async () => {
        for await (const chunk of await retrying().stream('Hi')) void chunk;
      },
      embed: () => vectors.embedQuery('word'),
    };
    let call: () => Promise<unknown>;
    let ends: unknown[];
    const ask = () =>
      call().then(
        () => void ends.push('sent'),
        ({ code }) => void ends.push(code),
      );
    const later = () => void shared.instance.ports.clock.after(50, AsyncLocalStorage.bind(ask));
    const places: Record<string, (context: Context) => unknown> = {
      awaited: ask,
      unawaited: () => void ask(),
      'after the return': later,
      'after a failure': () => Promise.reject(new Error(`It fails ${later()}`)),
      listener: ({ client: own }) => own.publish('asked', {}),
      async 'own listener'({ client: own, signal }) {
        const target = new EventTarget();
        const heard = emitted(target, 'asked', { signal });
        const topic = `own-${++tenants}`;
        await own.subscribe(topic, () => ask().then(() => void target.dispatchEvent(new Event('asked'))));
        await own.publish(topic, {});
        await heard;
      },
    };
    const hops: Record<string, (own: Client, path: string[]) => Promise<unknown>> = {
      task: (own, path) => own.submit('walk', path),
      run: (own, parameters) => own.run({ tasks: [{ capability: 'walk', parameters }] }),
      request: (own, path) => own.request('walk', 'walk', path),
    };
    const walk = capability('walk', once).handle(async (path, context) => {
      const [next, ...rest] = path as string[];
      if (rest.length === 0) return void (await places[next!]!(context));
      const [name, whose] = next!.split(' ');
      // A task under a budget may use only its own client.
      await hops[name!]!(whose === 'outer' && context.kind === 'request' ? outer : context.client, rest);
    });
    const worker = await world.until(agent('worker', walk, { concurrency: 8 }).start(shared));
    await world.until(outer.subscribe('asked', ask));

    const oneOf = (names: string[]) => fc.constantFrom(...names);
    const caps = ['tenant', 'budget', 'none'];
    const steps = Object.keys(hops).flatMap((name) => [name, `${name} outer`]);
    const property = fc.property(
      oneOf(caps),
      fc.array(oneOf(steps), { maxLength: 3 }),
      oneOf(Object.keys(places)),
      oneOf(Object.keys(calls)),
      async (cap, path, place, kind) => {
        // An event passes on a tenant, but not the budget of a tree.
        fc.pre(cap !== 'budget' || place !== 'listener');
        [call, ends, bill.calls] = [calls[kind as 'invoke'], [], 0];
        const tenant = `tenant-${++tenants}`;
        const options = { tenant: { tenant }, budget: { budget: { tokens: BUDGET } } }[cap];
        const { id } = await world.until(shared.submit('walk', [...path, place], options));
        await world.advance(500);
        const isAwaited = place === 'awaited' || place === 'own listener';
        // A responder does not know whether the task that has sent the request is under a budget.
        const mayBeCapped = cap !== 'none' || (path.at(-1)?.startsWith('request') === true && place !== 'listener');
        const mayRefuse = mayBeCapped && !isAwaited;
        expect(ends).toEqual([mayRefuse && bill.calls === 0 ? 'NOT_SUPPORTED' : 'sent']);
        if (cap === 'none') return;
        const { total } = await world.until(shared.costs(cap === 'tenant' ? { tenant } : { root: id }));
        expect((total.tokens ?? 0) > 0).toBe(bill.calls > 0);
      },
    );
    type Case = [string, string[], string, string];
    const examples = [
      ...caps.flatMap((cap) => Object.keys(places).map((place): Case => [cap, [], place, 'invoke'])),
      ...steps.map((step): Case => ['budget', ['request', step], 'awaited', 'invoke']),
      ...caps.map((cap): Case => [cap, ['request'], 'after the return', 'stream']),
    ];
    await fc.assert(property, { numRuns: examples.length + caseCount(30), examples, endOnFailure: true });
    await world.until(worker.stop());
  });

  it.each([
    [10_000, undefined],
    [600_000, 'BUDGET_RESERVED'],
  ])("a model call waits briefly for its task's reservation of %i ms", async (ms, code) => {
    const offer = capability('hold', once).handle(async (_, context) => {
      const { release } = await context.reserve({ tokens: BUDGET });
      world.client.instance.ports.clock.after(ms, () => void release());
      return askChain();
    });
    const worker = await world.until(agent('worker', offer).start(world.client));
    const task = await world.until(world.client.submit('hold', {}, { budget: { tokens: BUDGET } }));
    expect((await world.until(world.client.outcome(task), 60_000)).error?.code).toBe(code);
    await world.until(worker.stop());
  });

  it('compensation makes no model call beyond the budget', async () => {
    let isRefunded = false;
    const saga = workflow('saga', async (_, flow) => {
      await flow.step('write', () => null, { undo: (_, context) => askSdk(null, context) });
      await flow.step('pay', () => null, {
        async undo(_, { reserve }) {
          await reserve({ tokens: 1 });
          isRefunded = true;
        },
      });
      await flow.context.spend({ tokens: BUDGET + 1 });
    });
    const worker = await world.until(agent('worker', saga).start(world.client));
    const { id } = await world.until(world.client.submit('saga', {}, { budget: { tokens: BUDGET } }));
    await world.until(world.client.outcome(id));
    await world.advance(1000);
    const undone = await world.until(world.client.outcome(`${id}.undo-1`));
    expect([isRefunded, bill.calls, undone.status]).toEqual([true, 0, 'dead']);
    expect(JSON.stringify(undone)).toContain('budget raise');
    await world.until(worker.stop());
  });
});
