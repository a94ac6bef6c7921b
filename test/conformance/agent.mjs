// The agent that public test suites call; see docs/internals/testing.md. The A2A TCK names a scenario in its message id.
import { setTimeout as delay } from 'node:timers/promises';
import { agent, capability } from 'muster';
import { z } from 'zod';

const streams = (text) => (context) => context.emit(text);
const file = (context) =>
  context.artifact('output.txt', 'Generated file content', { type: 'text/plain' }).then(() => {});

const SCENARIOS = {
  'tck-artifact-text': () => 'Generated text content',
  'tck-artifact-file': file,
  'tck-artifact-data': () => ({ key: 'value', count: 42 }),
  'tck-input-required': (context) => context.askCaller('input', 'What next?'),
  'tck-reject-task': () =>
    Promise.reject(Object.assign(new Error('rejected'), { code: 'PUBLIC_NO', retryable: false })),
  'tck-stream-001': streams('Stream hello from TCK'),
  'tck-stream-003': streams('Stream task lifecycle'),
  'tck-stream-ordering-001': streams('Ordered output'),
  'tck-stream-artifact-text': streams('Streamed text content'),
  'tck-stream-artifact-file': file,
  'tck-stream-artifact-chunked': (context) => context.emit('chunk-1 ').then(() => context.emit('chunk-2')),
  'test-resubscribe-message-id': ({ signal }) => delay(4000, undefined, { signal }),
};

const tck = capability('tck', { expose: ['a2a'], description: 'Follows the scenarios of the TCK.' }).handle(
  (_, context) => {
    const prefix = Object.keys(SCENARIOS).find((one) => context.labels['a2a.message'].startsWith(one));
    return prefix === undefined ? 'Hello from TCK' : SCENARIOS[prefix](context);
  },
);

const greet = capability('greet', {
  expose: ['a2a', 'mcp'],
  description: 'Greets a person, and asks for a missing title.',
  input: z.object({ name: z.string(), title: z.string().optional() }),
  output: z.string(),
}).handle(async ({ name, title }, context) => {
  await context.emit('Hello, ');
  return `Hello, ${title ?? (await context.askCaller('title', 'Which title?'))} ${name}`;
});

export default agent('conformance', [tck, greet], { concurrency: 16 });
