// A real model if an API key is set. Otherwise a script, which searches once and quotes what it finds.
import { simulateReadableStream } from 'ai';
import { MockLanguageModelV3 } from 'ai/test';

// Invented, in USD per million tokens. Muster knows the prices of real models.
export const prices = { scripted: { input: 3, output: 15 } };

export const model = process.env.ANTHROPIC_API_KEY
  ? (await import('@ai-sdk/anthropic')).anthropic('claude-haiku-4-5')
  : process.env.OPENAI_API_KEY
    ? (await import('@ai-sdk/openai')).openai('gpt-5-mini')
    : new MockLanguageModelV3({ provider: 'local', modelId: 'scripted', doStream: script });

function script({ prompt }) {
  const { text: keywords, output } = prompt.at(-1).content[0];
  const quotes = output?.value.map(({ source, text }) => `From ${source}: “${text}”`).join('\n\n');
  const words = (output ? quotes || 'The manual has nothing on that.' : 'I will search the manual.').split(/(?<= )/);
  const call = { type: 'tool-call', toolCallId: 'call', toolName: 'search', input: JSON.stringify({ keywords }) };
  const usage = { inputTokens: { total: JSON.stringify(prompt).length >> 2 }, outputTokens: { total: words.length } };
  const chunks = [
    { type: 'text-start', id: 'text' },
    ...words.map((delta) => ({ type: 'text-delta', id: 'text', delta })),
    { type: 'text-end', id: 'text' },
    ...(output ? [] : [call]),
    { type: 'finish', finishReason: { unified: output ? 'stop' : 'tool-calls' }, usage },
  ];
  return { stream: simulateReadableStream({ chunks, chunkDelayInMs: 70 }) };
}
