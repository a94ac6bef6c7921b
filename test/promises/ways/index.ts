// The ways of running work. Each is loaded on first use, so that an agent process loads only its own framework.
import type { Message } from './desk.js';
import type { Way } from './way.js';

export const WAYS = {
  handler: (): Way => require('./handler.js').handler,
  'single-attempt': (): Way => require('./single-attempt.js').singleAttempt,
  workflow: (): Way => require('./workflow.js').durableWorkflow,
  'ai-sdk': (): Way => require('./ai-sdk.js').toolLoop,
  'sub-agent': (): Way => require('./ai-sdk.js').subAgent,
  chat: (): Way => require('./chat.js').conversation,
  'langgraph-js': (): Way => require('./langgraph.js').graph,
  'python-workflow': (): Way => ({ agent: { python: 'workflow' } }),
  'python-langgraph': (): Way => ({
    agent: { python: 'graph' },
    remembers: true,
    input: ({ name, text }) => ({ name, messages: [['user', text]] }),
    answer: ({ messages }: { messages: Message[] }) => messages.at(-1)!.content,
  }),
  'pydantic-ai': (): Way => ({ agent: { python: 'assistant' } }),
  http: (): Way => require('./http.js').httpAgent,
  amqp: (): Way => require('./amqp.js').amqpAgent,
  coding: (): Way => require('./coding.js').coder,
};
export type WayName = keyof typeof WAYS;
export const WAY_NAMES = Object.keys(WAYS) as WayName[];
