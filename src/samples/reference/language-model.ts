// Asks the configured language model for an opinion. Agents display the response but never act on it, and continue
// without it if the model fails.

import { errorRecord } from '../../base/errors/record.js';
import { adviceOf } from '../../base/errors/retry-advice.js';
import { type Clock, sleep } from '../../base/time/clock.js';
import { MAX_MODEL_NAME } from '../../core/queue/costs/contract.js';
import type { Context } from '../../core/runtime/agent/attempt/context.js';
import { generate } from '../../integrations/ai/answer.js';
import { type CallResult, callModel } from '../../integrations/ai/call.js';
import { configuredModel, configuredPrices } from '../../integrations/ai/configured.js';
import { ReferenceFailure } from '../../integrations/repositories/errors.js';

export interface LanguageModel {
  readonly name: string;
  /**
   * Resolves to the response. Rejects with `MODEL_FAILED`, or with `BUDGET_SPENT` if the task's budget is
   * exhausted.
   */
  ask(question: Question): Promise<string>;
}

export interface Question {
  /** The system prompt. */
  readonly task: string;
  /** The user message. At most 60,000 characters are sent. */
  readonly text: string;
  /** The maximum length of the response. */
  readonly maxTokens: number;
}

const TIMEOUT_MS = 60_000;
const MAX_CHARACTERS = 60_000;
const MAX_TRIES = 3;
const MAX_RETRY_AFTER_MS = 10_000;

/**
 * The configured model, or undefined if there is none. The cost counts towards the task's budget after the call: a
 * reservation of the largest possible cost would stop tasks whose budget covers the actual one.
 */
export function languageModel(context: Context): LanguageModel | undefined {
  const { client, signal, spend } = context;
  const { config, ports } = client.instance;
  const name = config.MUSTER_LLM_MODEL;
  if (name === undefined) return undefined;
  return {
    name,
    async ask(question) {
      const { answer, cost } = await withRetries(() => call(context, question), ports.clock, signal);
      const { content, finishReason } = answer;
      // A refusal costs tokens too. The calls of a request are charged as they are made.
      if (context.kind === 'task') await spend(cost, { model: name.slice(0, MAX_MODEL_NAME) });
      const reply = content.map((part) => (part.type === 'text' ? part.text : '')).join('');
      if (finishReason.unified === 'content-filter') throw failed('the model refused');
      if (finishReason.unified === 'length') throw failed('the model reached its token limit');
      if (reply.trim() === '') throw failed('the response has no text');
      return reply.trim();
    },
  };
}

function call(context: Context, { task, text, maxTokens }: Question): Promise<CallResult> {
  const { config } = context.client.instance;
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
async function withRetries<T>(call: () => Promise<T>, clock: Clock, signal: AbortSignal): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await call();
    } catch (error) {
      signal.throwIfAborted();
      const { status, retryable, retryAfterMs = 1000 } = adviceOf(error, clock.now());
      if (status === undefined || !retryable || tries === MAX_TRIES || retryAfterMs > MAX_RETRY_AFTER_MS) {
        const { message } = errorRecord(error);
        throw failed(`${status === undefined ? '' : `HTTP ${status}: `}${message.slice(0, 300)}`, error);
      }
      await sleep(clock, retryAfterMs);
    }
  }
}

function failed(why: string, cause?: unknown): ReferenceFailure {
  const explanation = {
    why: `The language model request failed: ${why}.`,
    effect: 'The task continued without the model.',
    next: 'Check MUSTER_LLM_URL, MUSTER_LLM_KEY and MUSTER_LLM_MODEL.',
  };
  return new ReferenceFailure('MODEL_FAILED', explanation, cause);
}
