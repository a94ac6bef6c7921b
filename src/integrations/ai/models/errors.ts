// Errors of language model calls.
import { defineError } from '../../../base/errors/muster-error.js';

/** The cause is the provider's error. Not retryable, since the call has had its own retries. */
export const ModelCallFailed = defineError(
  'MODEL_CALL_FAILED',
  { status: 502, retryable: false },
  (model: string, why: string) => `The call to model '${model}' failed: ${why}`,
);

/** Retryable: the next attempt continues the loop. */
export const ModelTimedOut = defineError(
  'MODEL_TIMED_OUT',
  { status: 504, retryable: true },
  (why: string) =>
    `A streamed call timed out before its answer was complete: ${why}. Raise the timeout. If the task may complete without the answer, pass { optional: true } to ai.model().`,
);

export const StreamFailed = defineError(
  'STREAM_FAILED',
  { status: 502, retryable: true },
  (errorText: string) =>
    `The stream that was passed to ai.stream() reported an error: "${errorText}". Its cause goes only to the onError callback of createUIMessageStream() or toUIMessageStream(). Log it there, or return its message.`,
);

const namingRecords = (keys: string): string =>
  ` If a conversation is the same as a recorded one, for example with new wording or the current time, pass the key of that record to ai.model() in this task: ${keys}. Give it a key of your own in all other tasks.`;

/** Defers the task, since another agent may still have the code that made the recorded call, or have it again. */
export const PromptChanged = defineError(
  'PROMPT_CHANGED',
  { status: 409, retryable: true },
  (step: string, followsUndone?: boolean, difference?: string, keys?: string) => {
    const remedy = keys ? namingRecords(keys) : '';
    return followsUndone
      ? `Step '${step}' has run tools with a prompt that has changed since compensation, and asking again could repeat them. Restore the earlier prompt, or cancel the task. A new task would repeat its finished steps.${remedy}`
      : `The code no longer fits what step '${step}' recorded, and has been stopped${difference ? `: ${difference}` : ''}. Restoring the earlier code continues the task.${remedy} If calls were added, removed or reordered, do that only where flow.patched() is true. If a retry skips finished conversations, let it make them again: they replay without effects.`;
  },
);

export const PriceUnknown = defineError(
  'PRICE_UNKNOWN',
  { status: 409, retryable: false },
  (model: string) =>
    `The price of the model '${model}' is unknown, so its calls cannot be charged to a budget in usd. State it in USD per million tokens, with ai.model(model, { prices: { '${model}': { input: 1, output: 4 } } }). With LangChain, pass these prices to graphCapability() or MeteredEmbeddings, or in metadata.muster_prices of a chat model, or of a RunnableLambda around the call. For the model of MUSTER_LLM_URL, set MUSTER_LLM_PRICE=1/4 for its agent.`,
);

export const TierPriceUnknown = defineError(
  'PRICE_UNKNOWN',
  { status: 409, retryable: false },
  (model: string, tier: string) =>
    `The price of the model '${model}' in the service tier '${tier}' is unknown, so its calls cannot be charged to a budget in usd. State its standard rates and the tier's factor, with ai.model(model, { prices: { '${model}': { input: 1, output: 4, tiers: { '${tier}': 2 } } } }).`,
);

export const CostUnknown = defineError(
  'PRICE_UNKNOWN',
  { status: 409, retryable: false },
  (unit: string) =>
    `The coding agent has reported no ${unit} for a turn, so its turns cannot be charged to a budget in ${unit}. State what such a turn counts as, with the option reserve: { ${unit}: AMOUNT }.`,
);

export const PriceNotListed = defineError(
  'PRICE_UNKNOWN',
  { status: 409, retryable: false },
  (model: string) =>
    `The price of the model '${model}' is unknown. State it in USD per million tokens, with priceOf(model, tokens, { prices: { '${model}': { input: 1, output: 4 } } }).`,
);

/** No tool has been called, so a retry is safe. */
export const McpUnavailable = defineError(
  'MCP_UNAVAILABLE',
  { status: 503, retryable: true },
  (server: string, why: string) =>
    `The MCP server '${server}' is unavailable: ${why}. This call reached no tool. Check its command or URL, and its credentials.`,
);

/** Not retryable, since the tool may have had an effect. The model is told the message. */
export const McpCallFailed = defineError(
  'MCP_CALL_FAILED',
  { status: 502, retryable: false },
  (tool: string, why: string) => `The MCP tool '${tool}' failed: ${why}`,
);

/** Replaces the error of a tool in a chat, whose user would see it. That error is its cause. */
export const ToolFailed = defineError('TOOL_FAILED', { status: 502, retryable: false }, (text: string) => text);
