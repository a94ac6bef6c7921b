// Asks the model of MUSTER_LLM_URL one question, for a handler that can continue without the answer.

import { errorRecord } from '../../base/errors/record.js';
import { adviceOf } from '../../base/errors/retry-advice.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import { type Context, servicesOf } from '../../core/adapter/index.js';
import { MAX_MODEL_NAME } from '../../core/policies/costs/contract.js';
import { generate } from './answer.js';
import { type CallResult, callModel } from './call.js';
import { configuredModel, configuredPrices } from './configured.js';

/** The model of MUSTER_LLM_URL, for opinions that a handler can do without. */
export interface Advisor {
  /** MUSTER_LLM_MODEL. */
  readonly name: string;
  /** A failure of the model is a result. Rejects with BUDGET_SPENT if the task's budget is exhausted. */
  ask(question: Question): Promise<Opinion>;
}

/** The response, or why there is none. */
export type Opinion = { readonly text: string } | { readonly problem: string; readonly cause?: unknown };

/** A question to the configured model. */
export interface Question {
  /** The system prompt. */
  readonly task: string;
  /** The user message. At most 60,000 characters are sent. */
  readonly text: string;
  /** The maximum length of the response. */
  readonly maxTokens: number;
}

type Failure = Exclude<Opinion, { readonly text: string }>;

const TIMEOUT_MS = 60_000;
const MAX_CHARACTERS = 60_000;
const MAX_TRIES = 3;
const MAX_RETRY_AFTER_MS = 10_000;

/**
 * The configured model, or undefined if there is none. The cost counts towards the task's budget after the call: a
 * reservation of the largest possible cost would stop tasks whose budget covers the actual one.
 */
export function advisorOf(context: Context): Advisor | undefined {
  const { client, signal, spend } = context;
  const { config, clock } = servicesOf(client);
  const name = config.MUSTER_LLM_MODEL;
  if (name === undefined) return undefined;
  return {
    name,
    async ask(question) {
      const result = await withRetries(() => call(context, question), clock, signal);
      if ('problem' in result) return result;
      const { answer, cost } = result;
      const { content, finishReason } = answer;
      // A refusal costs tokens too. The calls of a request are charged as they are made.
      if (context.kind === 'task') await spend(cost, { model: name.slice(0, MAX_MODEL_NAME) });
      const reply = content.map((part) => (part.type === 'text' ? part.text : '')).join('');
      if (finishReason.unified === 'content-filter') return { problem: 'the model refused' };
      if (finishReason.unified === 'length') return { problem: 'the model reached its token limit' };
      if (reply.trim() === '') return { problem: 'the response has no text' };
      return { text: reply.trim() };
    },
  };
}

function call(context: Context, { task, text, maxTokens }: Question): Promise<CallResult> {
  const { config } = servicesOf(context.client);
  return callModel({
    context,
    models: configuredModel(config, TIMEOUT_MS)!,
    options: { prices: configuredPrices(config), breaker: false, limit: false },
    request: {
      prompt: [
        { role: 'system', content: task },
        { role: 'user', content: [{ type: 'text', text: text.slice(0, MAX_CHARACTERS) }] },
      ],
      maxOutputTokens: maxTokens,
      abortSignal: context.signal,
    },
    send: generate,
  });
}

/** Retries an overloaded provider in place: retrying the task would repeat its real work for an optional opinion. */
async function withRetries<T>(call: () => Promise<T>, clock: Clock, signal: AbortSignal): Promise<T | Failure> {
  for (let tries = 1; ; tries++) {
    try {
      return await call();
    } catch (error) {
      signal.throwIfAborted();
      const { status, retryable, retryAfterMs = 1000 } = adviceOf(error, clock.now());
      if (status === undefined || !retryable || tries === MAX_TRIES || retryAfterMs > MAX_RETRY_AFTER_MS) {
        const { message } = errorRecord(error);
        return { problem: `${status === undefined ? '' : `HTTP ${status}: `}${message.slice(0, 300)}`, cause: error };
      }
      await sleep(clock, retryAfterMs);
    }
  }
}
