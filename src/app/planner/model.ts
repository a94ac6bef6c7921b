// Sends the planner's prompts to its model. Each call is a step of `muster/ai`, which counts towards the budget.

import { inBackground } from '../../base/async/service.js';
import { NotSupported } from '../../base/errors/errors.js';
import { plainTime } from '../../base/time/temporal.js';
import type { Flow } from '../../core/workflows/flow/flow.js';
import type { Models } from '../../integrations/ai/call.js';
import { configuredModel, configuredPrices } from '../../integrations/ai/configured.js';
import { durable } from '../../integrations/ai/durable.js';
import type { ModelOptions } from '../../integrations/ai/model.js';
import type { Answer, ModelRequest } from '../../integrations/ai/protocol.js';
import type { Prompt } from './prompts.js';

export interface ModelChoice {
  /** The first argument of ai.model(). Default: the model of MUSTER_LLM_URL. */
  readonly model?: Models;
  /** The second argument of ai.model(). */
  readonly modelOptions?: Omit<ModelOptions, 'name'>;
  /** The most tokens that the model may write per response, including its reasoning. Default: MUSTER_PLANNER_MAX_TOKENS. */
  readonly maxOutputTokens?: number;
}

export interface Reply {
  readonly text: string;
  readonly ending: 'complete' | 'truncated' | 'refused';
}

/** `name` is unique in the workflow. */
export type Ask = (name: string, prompt: Prompt) => Promise<Reply>;

/** Throws NOT_SUPPORTED if there is no model. */
export function askerOf(flow: Flow, { model, modelOptions, maxOutputTokens }: ModelChoice): Ask {
  const { config } = flow.context.client.instance;
  const chosen =
    model ??
    configuredModel(config, plainTime(modelOptions?.timeoutMs, 'timeoutMs') ?? config.MUSTER_PLANNER_TIMEOUT_MS);
  const prices = { ...(model === undefined && configuredPrices(config)), ...modelOptions?.prices };
  if (chosen === undefined)
    throw NotSupported(
      'The planner has no language model',
      'Set MUSTER_LLM_URL, MUSTER_LLM_MODEL and any MUSTER_LLM_KEY for its agent, or pass a model to planner()',
    );
  return async (name, { system, messages }) => {
    const request: ModelRequest = {
      prompt: [
        { role: 'system', content: system },
        ...messages.map(({ role, text }) => ({ role, content: [{ type: 'text', text }] })),
      ],
      maxOutputTokens: maxOutputTokens ?? config.MUSTER_PLANNER_MAX_TOKENS,
    };
    // The name identifies the call, so a running workflow survives an upgrade that rewords a prompt.
    const recorded = durable(flow).model(chosen, { ...modelOptions, prices, name, key: name });
    const { content, finishReason } = (await showingRetries(flow, () =>
      recorded.doGenerate(request as never),
    )) as Answer;
    const { unified } = finishReason;
    return {
      text: content
        .flatMap((part) => (part.type === 'text' ? [part.text] : []))
        .join('')
        .trim(),
      ending: unified === 'length' ? 'truncated' : unified === 'content-filter' ? 'refused' : 'complete',
    };
  };
}

/** `muster task why` shows the note of a task's progress, while a call is otherwise silent until its last try. */
async function showingRetries<T>({ context }: Flow, call: () => PromiseLike<T>): Promise<T> {
  const { emitter } = context.client.instance;
  const report = (note?: string) => inBackground(emitter, 'report a retry', context.progress(0, note));
  let hasFailed = false;
  const off = emitter.on(
    (record) => {
      if (record.event !== 'model.called' || record.task !== context.id) return;
      if (record.outcome === 'unavailable') report('the model timed out or is unavailable; retrying');
      else if (hasFailed) report();
      hasFailed = record.outcome === 'unavailable';
    },
    (event) => event === 'model.called',
  );
  context.signal.addEventListener('abort', off, { once: true });
  try {
    return await call();
  } finally {
    context.signal.removeEventListener('abort', off);
    off();
  }
}
