// Gives each tool call in a graph its own id, although some providers number their calls from zero in every response.
//
// LangGraph skips a call whose id has a result, and tools put the id into the keys of their effects. So a reused id is
// replaced in the model's answer, before any node sees it. The new id depends only on where the model was called, so a
// node that restarts gets the same one. clients/python/src/muster/langgraph/_call_ids.py has the same rule.

import type { AIMessage, BaseMessage } from '@langchain/core/messages';
import type { ChatGeneration, LLMResult } from '@langchain/core/outputs';
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { digestOf } from '../../base/json/digest.js';
import { mapValues } from '../../base/objects.js';
import { uniqueCallId } from '../ai/call-ids.js';
import { nodeOf } from './namespaces.js';

/** The part of AttemptSaver that other checkpointers lack. */
interface Claims {
  readonly separatesCallIds: boolean;
  /** Whether the call at this place is the first of its task with that id. */
  claimCallId(id: string, place: string): Promise<boolean>;
}

type Generate = (this: unknown, ...args: unknown[]) => unknown;

/** For BaseChatModel.generate(). */
export const separatingCallIds = (generate: Generate): Generate =>
  async function (prompts, ...rest) {
    const { configurable, metadata } = AsyncLocalStorageProviderSingleton.getRunnableConfig() ?? {};
    const result = (await generate.call(this, prompts, ...rest)) as LLMResult;
    const claims: Claims | undefined = configurable?.__pregel_checkpointer;
    if (claims?.separatesCallIds !== true) return result;
    // The prompt may be only a part of the conversation.
    const input: unknown = configurable.__pregel_scratchpad?.currentTaskInput;
    const state = (Array.isArray(input) ? input : Object.values(Object(input))).filter(Boolean);
    const generations = result.generations.map(async ([first, ...others], i) => {
      if (first === undefined) return [];
      const prompt = (prompts as BaseMessage[][])[i]!;
      const answer = (first as ChatGeneration).message as AIMessage;
      const place = `${nodeOf(metadata)} ${prompt.length} ${i}`;
      const message = await separated(answer, [prompt, state], place, claims);
      return [message === answer ? first : { ...first, message }, ...others];
    });
    result.generations = await Promise.all(generations);
    return result;
  };

async function separated(answer: AIMessage, earlier: unknown[], place: string, claims: Claims): Promise<AIMessage> {
  const given = idsIn(answer);
  if (given.length === 0) return answer;
  const used = new Set(earlier.flat(2).flatMap(idsIn));
  const claimed = given.map(async (id, i) => {
    const isFirst = !used.has(id) && given.indexOf(id) === i && (await claims.claimCallId(id, digestOf(place)));
    return isFirst ? id : uniqueCallId(id, `${place} ${i}`);
  });
  const own = await Promise.all(claimed);
  return own.every((id, i) => id === given[i]) ? answer : withIds(answer, given, own);
}

function idsIn(message: unknown): string[] {
  const calls: unknown = Object(message).tool_calls;
  return Array.isArray(calls) ? calls.flatMap((call) => Object(call).id ?? []) : [];
}

/** A copy, since a cache may hold the message. Providers also read their calls from its other lists. */
function withIds(message: AIMessage, given: readonly string[], own: readonly string[]): AIMessage {
  const replaced = (value: unknown): unknown => {
    if (!Array.isArray(value)) return value;
    const left: (string | null)[] = [...given];
    return value.map((part) => {
      const field = Object(part).call_id === undefined ? 'id' : 'call_id';
      const i = left.indexOf(Object(part)[field] ?? undefined);
      if (i < 0) return part;
      left[i] = null;
      return { ...part, [field]: own[i] };
    });
  };
  const withLists = (fields: object): object => mapValues(fields, (value) => replaced(value));
  const copied = (fields: { additional_kwargs?: object; response_metadata?: object }): object => ({
    ...withLists(fields),
    ...(fields.additional_kwargs && { additional_kwargs: withLists(fields.additional_kwargs) }),
    ...(fields.response_metadata && { response_metadata: withLists(fields.response_metadata) }),
  });
  const copy = Object.create(Object.getPrototypeOf(message));
  return Object.assign(copy, message, copied(message), { lc_kwargs: copied(message.lc_kwargs) });
}
