// An ordinary agent request: a tool loop with five streamed model calls, 1,500 tokens, five tool results of 20 kB, 30 log
// lines and three subtasks. The model is scripted. Text is random words, which compress about as well as prose.
const { stepCountIs, streamText, tool } = require('ai');
const { z } = require('zod');
const { durable } = require('../dist/ai/index.js');
const { capability, workflow } = require('../dist/index.js');

const [CALLS, TOKENS, RESULT_BYTES, LINES, SUBTASKS] = [5, 1500, 20_000, 30, 3];
const letter = () => 'eeettaaooiinnsshrdlcumwfgypb'[Math.floor(Math.random() * 28)];
const WORDS = Array.from({ length: 5000 }, (_, n) => Array.from({ length: 2 + (n % 7) }, letter).join(''));
const word = () => `${WORDS[Math.floor(WORDS.length ** Math.random()) - 1]} `;

function prose(bytes) {
  let text = '';
  while (text.length < bytes) text += word();
  return text;
}

async function* parts(call) {
  yield { type: 'stream-start', warnings: [] };
  yield { type: 'text-start', id: 'text' };
  for (let n = 0; n < TOKENS / CALLS; n++) {
    yield { type: 'text-delta', id: 'text', delta: word() };
    await new Promise(setImmediate);
  }
  yield { type: 'text-end', id: 'text' };
  yield { type: 'tool-call', toolCallId: `call-${call}`, toolName: 'read', input: JSON.stringify({ page: call }) };
  const usage = { inputTokens: { total: 5000 * call }, outputTokens: { total: TOKENS / CALLS } };
  yield { type: 'finish', finishReason: { unified: 'tool-calls', raw: 'tool_use' }, usage };
}

const model = {
  specificationVersion: 'v3',
  provider: 'bench',
  modelId: 'scripted',
  supportedUrls: {},
  doGenerate: () => Promise.reject(new Error('This model only streams.')),
  doStream: async ({ prompt }) => ({ stream: ReadableStream.from(parts((prompt.length + 1) >> 1)) }),
};
const read = tool({ inputSchema: z.object({ page: z.number() }), execute: () => prose(RESULT_BYTES) });

const check = capability('check').handle(() => ({ note: prose(100) }));
const request = workflow('request', async (_, flow) => {
  const ai = durable(flow);
  const { text } = streamText({
    model: ai.model(model, { prices: { scripted: { input: 3, output: 15 } } }),
    tools: ai.tools({ read }),
    stopWhen: stepCountIs(CALLS),
    prompt: 'Summarize the case.',
  });
  const answer = await text;
  await flow.all(
    'check',
    Array.from({ length: SUBTASKS }, (_, n) => ['check', n]),
  );
  for (let n = 0; n < LINES; n++) flow.context.log.info(prose(60));
  return answer;
});

module.exports = { requestOffers: [request, check] };
