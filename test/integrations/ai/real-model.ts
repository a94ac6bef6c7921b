// The model of `npm run test:model`, and prompts with which even a very small model does what the tests need.
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import type { ModelMessage } from 'ai';
import { applyEntries, type Client, type StreamEntry } from 'muster';
import { describeUnless } from '../../support/skip.js';

const { MUSTER_TEST_MODEL_URL: baseURL, MUSTER_TEST_MODEL_NAME: name = 'local' } = process.env;

export const describeWithModel = describeUnless(!baseURL && 'only in npm run test:model');
/** In USD per million tokens. */
export const prices = { [name]: { input: 1, output: 2 } };
export const SERVER = { baseURL, name, prices };

/** `responses`: the body of each response as the server sent it, or undefined if it broke off. */
export function realModel() {
  const responses: Promise<string | undefined>[] = [];
  const model = createOpenAICompatible({
    name: 'local',
    baseURL: baseURL!,
    // llama.cpp closes a connection after a stream. A request that raced with that would be charged as interrupted.
    headers: { connection: 'close' },
    includeUsage: true,
    supportsStructuredOutputs: true,
    async fetch(url, init) {
      const response = await fetch(url, init);
      responses.push(
        response
          .clone()
          .text()
          .catch(() => undefined),
      );
      return response;
    },
  }).chatModel(name);
  return { model, responses };
}

export const LONG_ANSWER = 'Write a very long story about a lighthouse.';

/** An earlier call shows the model how to make the next one. */
export const REFUND: ModelMessage[] = [
  { role: 'user', content: 'Refund beta-two' },
  {
    role: 'assistant',
    content: [{ type: 'tool-call', toolCallId: 'earlier', toolName: 'refund', input: { order: 'beta-two' } }],
  },
  {
    role: 'tool',
    content: [
      { type: 'tool-result', toolCallId: 'earlier', toolName: 'refund', output: { type: 'text', value: 'done' } },
    ],
  },
  { role: 'user', content: 'Refund alpha-one' },
];

export async function untilText(client: Client, task: string): Promise<void> {
  for await (const entry of client.stream(task)) if (JSON.stringify(entry).includes('text-delta')) return;
  throw new Error('The stream ended without text');
}

/** The pieces of text that a reader of the task's stream keeps. */
export async function streamedText(client: Client, task: string): Promise<string[]> {
  const entries: StreamEntry[] = [];
  for await (const entry of client.stream(task)) entries.push(entry);
  return applyEntries(entries).flatMap(({ data }) => (Object(data).type === 'text-delta' ? [Object(data).delta] : []));
}
