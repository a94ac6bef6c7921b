// `node bench/chat.cjs [--turns N]`: the cost of a turn as its conversation grows, and the delay before the first token,
// on private servers. Prints one JSON line for Redis and one for PostgreSQL. Needs `npm run build`.
const { mkdtempSync, rmSync } = require('node:fs');
const { tmpdir } = require('node:os');
const { join } = require('node:path');
const { setTimeout: delay } = require('node:timers/promises');
const { parseArgs } = require('node:util');
const { convertToModelMessages, DefaultChatTransport, streamText } = require('ai');
const { chatTransport } = require('../dist/integrations/chat/browser/index.js');
const { chat, chatHandler } = require('../dist/integrations/chat/index.js');
const { agent, connect, serve } = require('../dist/index.js');
const { startServices } = require('../dist/interfaces/local/services.js');
const { scriptedModel } = require('../dist/interfaces/testing/index.js');

const { values } = parseArgs({ options: { turns: { type: 'string', default: '1000' } } });
const TURNS = Number(values.turns);
/** Full by the tenth turn. */
const WINDOW = 5;
const ROUNDS = 101;
const PAUSE_MS = 20;

const model = scriptedModel(() => 'word '.repeat(30));
const round = (value) => Number(value.toFixed(2));
const quantile = (numbers, q) => round(numbers.toSorted((a, b) => a - b)[Math.floor((numbers.length - 1) * q)]);
const over = (handler) => (url, init) => handler(new Request(new URL(url, 'http://localhost'), init));
const answer = async (messages, wrapped) =>
  streamText({ model: wrapped, messages: await convertToModelMessages(messages) });

let sent = 0;
/** The times until the first token and until the end. */
async function turn(transport, history = []) {
  const message = { id: `m${++sent}`, role: 'user', parts: [{ type: 'text', text: 'Where is my order?' }] };
  const began = performance.now();
  let first;
  const messages = [...history, message];
  for await (const { type, errorText } of await transport.sendMessages({ trigger: 'submit-message', messages })) {
    if (type === 'error') throw new Error(errorText);
    if (type === 'text-delta') first ??= performance.now() - began;
  }
  return { first, whole: performance.now() - began };
}

async function measure(store, settings) {
  const [web, worker, manager] = await Promise.all([connect({ settings }), connect({ settings }), serve({ settings })]);
  const support = chat('support', ({ messages, ai }) => answer(messages, ai.model(model)), { window: WINDOW });
  const running = await agent('desk', support, { concurrency: 10 }).start(worker);
  const handler = chatHandler(support, { client: web, authorize: () => ({ user: 'ann' }) });
  async function conversation(id, turns) {
    const transport = chatTransport({ id, fetch: over(handler) });
    for (let n = 0; n < turns; n++) await turn(transport);
    return transport;
  }
  const plain = new DefaultChatTransport({
    fetch: over(async (request) => (await answer((await request.json()).messages, model)).toUIMessageStreamResponse()),
  });
  const long = await conversation('long', TURNS - 1);
  const times = { short: [], long: [], plain: [] };
  for (let n = 0; n < ROUNDS; n++) {
    const sides = Object.entries({ short: await conversation(`short-${n}`, 9), long, plain });
    for (const [side, transport] of n % 2 === 0 ? sides : sides.reverse()) {
      await delay(PAUSE_MS);
      times[side].push(await turn(transport));
    }
  }
  const of = (side, field, q = 0.5) =>
    quantile(
      times[side].map((time) => time[field]),
      q,
    );
  const line = {
    store,
    turn_10_ms: of('short', 'whole'),
    [`turn_${TURNS}_ms`]: of('long', 'whole'),
    ratio: round(of('long', 'whole') / of('short', 'whole')),
    first_token_without_muster_ms: of('plain', 'first'),
    added_median_ms: round(of('long', 'first') - of('plain', 'first')),
    added_p95_ms: round(of('long', 'first', 0.95) - of('plain', 'first')),
  };
  process.stdout.write(`${JSON.stringify(line)}\n`);
  await running.stop();
  await Promise.all([manager.stop(), web.close(), worker.close()]);
}

async function main() {
  const directory = mkdtempSync(join(tmpdir(), 'muster-bench-'));
  const services = await startServices({ directory, postgres: true });
  const settings = { AMQP_URL: services.amqpUrl, REDIS_URL: services.redisUrl, MUSTER_LOG_LEVEL: 'error' };
  try {
    await measure('redis', { ...settings, MUSTER_PREFIX: 'a' });
    await measure('postgres', { ...settings, MUSTER_PREFIX: 'b', MUSTER_POSTGRES_URL: services.postgresUrl });
  } finally {
    await services.stop();
    rmSync(directory, { recursive: true, force: true });
  }
}

main().then(
  () => process.exit(0),
  (error) => {
    console.error(error);
    process.exit(1);
  },
);
