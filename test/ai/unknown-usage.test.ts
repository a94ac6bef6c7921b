// However calls end, the ledger has at least what the provider bills, and the bill stays within the budget.
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import { AIMessage } from '@langchain/core/messages';
import { streamText } from 'ai';
import fc from 'fast-check';
import { agent, type Client, type Context, capability, connect } from 'muster';
import { durable } from 'muster/ai';
import { contextOf, graphCapability } from 'muster/langgraph';
import { parallel } from '../langgraph/stage.js';
import { caseCount } from '../support/seeds.js';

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
  ...['sdk', 'graph'].map((action) =>
    capability(`request-${action}`, once).handle((_, { client }) => client.request(action, action)),
  ),
];
const AT_BASE_LEVEL = [
  capability('old-sdk', once).handle(askSdk),
  ...['old-sdk', 'old-graph'].map((action) =>
    capability(`request-${action}`, once).handle(async (_, context) => {
      const { settle } = await context.reserve({ tokens: BUDGET });
      await context.client.request(action, action);
      await settle({ tokens: 7 });
    }),
  ),
  graphCapability('old-graph', parallel({ ask: () => askChain() }), once),
  graphCapability(
    'reporting',
    parallel({ ask: (_, runtime) => askChain().finally(() => contextOf(runtime)!.spend({ tokens: 7 })) }),
  ),
];

let client: Client;
let stop: () => Promise<unknown>;
let tenants = 0;
// LangChain prints each error of a callback before it throws it.
beforeEach(() => void jest.spyOn(console, 'error').mockImplementation(() => undefined));
beforeAll(async () => {
  client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  const agents = [
    await agent('new', WAYS, { defaults: '0.3' }).start(client),
    await agent('old', AT_BASE_LEVEL).start(client),
  ];
  stop = () => Promise.all(agents.map((each) => each.stop()));
});
afterAll(async () => {
  await stop();
  await client.close();
});

async function run(way: string, endings: readonly string[]) {
  const tenant = `tenant-${++tenants}`;
  bill = { calls: 0, reported: 0, unreported: 0 };
  await client.tenants.create({ name: tenant, budget: { tokens: BUDGET } });
  for (const name of endings) {
    ending = ENDINGS[name]!;
    await client.outcome(await client.submit(way, {}, { tenant }));
  }
  expect((await client.tenants.get(tenant)).reserved).toEqual({});
  const { total, estimated } = await client.costs({ tenant });
  return { total: total.tokens ?? 0, estimated: estimated?.tokens ?? 0 };
}

it.each([...WAYS.map(({ name }) => name), 'old-graph'])('%s', async (way) => {
  const names = Object.keys(ENDINGS);
  const property = fc.asyncProperty(fc.array(fc.constantFrom(...names), { minLength: 1 }), async (endings) => {
    const { total, estimated } = await run(way, endings);
    expect(bill.calls).toBeGreaterThan(0);
    expect(total - estimated).toBe(bill.reported);
    expect(estimated).toBeGreaterThanOrEqual(bill.unreported);
    // The estimate of a prompt includes the framing of its messages.
    expect(estimated).toBeLessThanOrEqual(bill.unreported + 50 * bill.calls);
    expect(total).toBeLessThanOrEqual(BUDGET + (way === 'old-graph' ? LIMIT + 50 : 0));
  });
  const examples: [string[]][] = [[names], [Array(7).fill('silent before output')]];
  await fc.assert(property, { numRuns: examples.length + caseCount(3), examples, endOnFailure: true });
});

it('does not charge a graph of level 0.2 twice if it reports its own usage', async () => {
  expect(await run('reporting', ['answered'])).toEqual({ total: 7, estimated: 0 });
});

it.each(['request-old-sdk', 'request-old-graph'])(
  '%s reserves and reports for a responder of level 0.2',
  async (way) => {
    expect(await run(way, ['answered'])).toEqual({ total: 7, estimated: 0 });
  },
);
