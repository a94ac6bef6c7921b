// `node bench/resume.cjs [--turns N]`: how long a chat takes to resume on another agent, in memory, and the longest block
// of the event loop. The AI SDK alone makes the same calls for comparison. Prints one JSON line per figure. Needs
// `npm run build`.
const { monitorEventLoopDelay } = require('node:perf_hooks');
const { parseArgs } = require('node:util');
const { generateText } = require('ai');
const { agent, connect, workflow } = require('../dist/index.js');
const { durable } = require('../dist/integrations/ai/index.js');

const TURNS = Number(parseArgs({ options: { turns: { type: 'string', default: '1000' } } }).values.turns);

const model = {
  specificationVersion: 'v3',
  provider: 'openai',
  modelId: 'gpt-4o',
  supportedUrls: {},
  doGenerate: async () => ({
    content: [{ type: 'text', text: 'An answer. '.repeat(20) }],
    finishReason: { unified: 'stop', raw: 'stop' },
    usage: { inputTokens: { total: 10 }, outputTokens: { total: 5 } },
    warnings: [],
  }),
};

/** `window`: how many messages each call sends. */
async function chat(given, turns, window) {
  const messages = [];
  for (let turn = 0; turn < turns; turn++) {
    messages.push({ role: 'user', content: `Question ${turn}` });
    const { response } = await generateText({ model: given, messages: messages.slice(-window) });
    messages.push(...response.messages);
  }
}

async function timed(act) {
  const began = performance.now();
  await act();
  return Math.round(performance.now() - began);
}

async function measure(turns, window) {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  let onWaiting;
  const waiting = new Promise((resolve) => {
    onWaiting = resolve;
  });
  const talk = workflow('chat', async (_, flow) => {
    await chat(durable(flow).model(model), turns, window);
    onWaiting();
    await flow.event('more');
  });
  const first = await agent('first', talk).start(client);
  const task = await client.submit(talk, {});
  await waiting;
  await first.stop();
  const second = await agent('second', talk).start(client);
  const delays = monitorEventLoopDelay();
  delays.enable();
  const resume_ms = await timed(() => client.workflows.send(task.id, 'more').then(() => client.result(task)));
  delays.disable();
  await second.stop();
  await client.close();
  const sdk_ms = await timed(() => chat(model, turns, window));
  const longest_block_ms = Math.round(delays.max / 1e6);
  const messages = Number.isFinite(window) ? window : 'all';
  process.stdout.write(`${JSON.stringify({ turns, messages, resume_ms, sdk_ms, longest_block_ms })}\n`);
}

async function main() {
  for (const window of [21, Number.POSITIVE_INFINITY])
    for (const turns of [Math.ceil(TURNS / 4), TURNS]) await measure(turns, window);
}

void main();
