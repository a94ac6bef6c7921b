// An ordinary agent request: a tool loop with five streamed model calls, 1,500 tokens, five tool results of 20 kB, 30 log
// lines and three subtasks. The model is scripted. Text is random words, which compress about as well as prose.
const { setTimeout: pause } = require('node:timers/promises');
const { stepCountIs, streamText, tool } = require('ai');
const { z } = require('zod');
const { now } = require('./measure.cjs');

const [CALLS, TOKENS, RESULT_BYTES, LINES, SUBTASKS] = [5, 1500, 20_000, 30, 3];
const letter = () => 'eeettaaooiinnsshrdlcumwfgypb'[Math.floor(Math.random() * 28)];
const WORDS = Array.from({ length: 5000 }, (_, n) => Array.from({ length: 2 + (n % 7) }, letter).join(''));
const word = () => `${WORDS[Math.floor(WORDS.length ** Math.random()) - 1]} `;

function prose(bytes) {
  let text = '';
  while (text.length < bytes) text += word();
  return text;
}

/** Tokens are due every `tokenMs`. Those that are overdue arrive together, as from the buffer of a socket. */
async function* parts(call, tokenMs) {
  const began = now();
  yield { type: 'stream-start', warnings: [] };
  yield { type: 'text-start', id: 'text' };
  for (let n = 1; n <= TOKENS / CALLS; n++) {
    const early = began + n * tokenMs - now();
    if (early > 0) await pause(Math.ceil(early));
    yield { type: 'text-delta', id: 'text', delta: word() };
  }
  yield { type: 'text-end', id: 'text' };
  yield { type: 'tool-call', toolCallId: `call-${call}`, toolName: 'read', input: JSON.stringify({ page: call }) };
  const usage = { inputTokens: { total: 5000 * call }, outputTokens: { total: TOKENS / CALLS } };
  yield { type: 'finish', finishReason: { unified: 'tool-calls', raw: 'tool_use' }, usage };
}

const scriptedModel = (tokenMs) => ({
  specificationVersion: 'v3',
  provider: 'bench',
  modelId: 'scripted',
  supportedUrls: {},
  doGenerate: () => Promise.reject(new Error('This model only streams.')),
  doStream: async ({ prompt }) => ({ stream: ReadableStream.from(parts((prompt.length + 1) >> 1, tokenMs)) }),
});

/** `log` takes a line. `asStep` wraps the work of the tool. */
function readTool(log, asStep = (work) => work()) {
  const read = async () => {
    for (let n = 0; n < LINES / CALLS; n++) log(prose(60));
    return prose(RESULT_BYTES);
  };
  return tool({ inputSchema: z.object({ page: z.number() }), execute: () => asStep(read) });
}

const toolLoop = (model, tools) =>
  streamText({ model, tools, stopWhen: stepCountIs(CALLS), prompt: 'Summarize the case.' });

const check = async () => ({ note: prose(100) });
const subtasks = (start) => Array.from({ length: SUBTASKS }, (_, n) => start(n));

/**
 * The commands of a client. `open()` starts a request, and yields the chunks that the client receives.
 * @param {(tokenMs: number) => AsyncIterable<{ type: string }>} open
 */
const readers = (open) => ({
  /** Starts `count` requests, evenly over the time of one model call. Resolves to the duration of each, in ms. */
  requests(count, tokenMs) {
    const one = async (_, n) => {
      await pause((n / count) * (TOKENS / CALLS) * tokenMs);
      const began = now();
      let tokens = 0;
      // A delta may have several tokens, each of which ends with a space.
      for await (const { type, text, delta = text } of open(tokenMs))
        if (type === 'text-delta') tokens += delta.split(' ').length - 1;
      if (tokens !== TOKENS) throw new Error(`The client received ${tokens} of ${TOKENS} tokens.`);
      return now() - began;
    };
    return Promise.all(Array.from({ length: count }, one));
  },
});

module.exports = { check, readers, readTool, scriptedModel, subtasks, TOKENS, toolLoop };
