// Gives each tool call in a graph its own id, although some providers number their calls from zero in every response.
//
// LangGraph skips a call whose id has a result, and tools put the id into the keys of their effects. So a reused id is
// replaced in the model's answer, before any node sees it. The new id depends only on where the model was called, so a
// node that restarts gets the same one. clients/python/src/muster/langgraph/_call_ids.py has the same rule.

import type { BaseLanguageModelInput } from '@langchain/core/language_models/base';
import { BaseChatModel } from '@langchain/core/language_models/chat_models';
import type { ChatModelStreamEvent } from '@langchain/core/language_models/event';
import type { AIMessage, AIMessageChunk, BaseMessage } from '@langchain/core/messages';
import type { ChatGeneration, LLMResult } from '@langchain/core/outputs';
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';
import { digestOf } from '../../base/json/digest.js';
import { mapValues } from '../../base/objects.js';
import { uniqueCallId } from '../ai/call-ids.js';
import { nodeOf } from './namespaces.js';

/** The part of AttemptSaver that other checkpointers lack. */
interface Claims {
  readonly separatesCallIds: boolean;
  firstValue<T extends string | number>(key: string, value: T): Promise<T>;
}

type Generate = (this: unknown, ...args: unknown[]) => unknown;

/** Create it when the call of a model begins, and dispose of it when that ends. */
interface Separator extends Disposable {
  /** Returns the id for the call at position `i` of the answer. Call it once for each call, in their order. */
  separate(this: void, id: string, i: number): Promise<string>;
}

/** By run of a node, place and digest: the numbers of the prompts that are being answered, or have asked for tools. */
const promptNumbers = new WeakMap<object, Map<string, Map<string, number>>>();

/** For the answers to the prompts of one call. undefined: the calling code keeps the provider's ids. */
function separatorsHere(): ((prompt: readonly BaseMessage[], index: number) => Separator) | undefined {
  const { configurable, metadata, executionInfo } = AsyncLocalStorageProviderSingleton.getRunnableConfig() ?? {};
  const claims: Claims | undefined = configurable?.__pregel_checkpointer;
  if (claims?.separatesCallIds !== true) return undefined;
  const places = promptNumbers.getOrInsert(executionInfo ?? configurable, new Map());
  return (prompt, index) => {
    // The prompt may be only a part of the conversation.
    const input: unknown = configurable.__pregel_scratchpad?.currentTaskInput;
    const state = (Array.isArray(input) ? input : Object.values(Object(input))).filter(Boolean);
    const used = new Set([prompt, state].flat(2).flatMap(idsIn));
    // A prompt may vary between the runs of a node, so those of equal length are told apart by their order.
    const shared = `${nodeOf(metadata)} ${prompt.length} ${index}`;
    const digest = digestOf([shared, prompt.map((message) => Object(message).content ?? message)]);
    const numbers = places.getOrInsert(shared, new Map());
    const isFirst = !numbers.has(digest);
    const number = numbers.getOrInsert(digest, Math.max(-1, ...numbers.values()) + 1);
    // A node that restarts may skip an earlier call, so the first number of a prompt counts.
    let recorded: Promise<number> | undefined;
    return {
      async separate(id, i) {
        const isNew = !used.has(id);
        used.add(id);
        recorded ??= claims.firstValue(`prompt ${digest}`, number);
        const own = await recorded;
        numbers.set(digest, own);
        const place = own === 0 ? shared : `${shared} #${own}`;
        const claim = digestOf(place);
        const isKept = isNew && (await claims.firstValue(`tool call ${digestOf(id)}`, claim)) === claim;
        return isKept ? id : uniqueCallId(id, `${place} ${i}`);
      },
      [Symbol.dispose]() {
        if (isFirst && recorded === undefined) numbers.delete(digest);
      },
    };
  };
}

/** For BaseChatModel.generate(). */
export const separatingCallIds = (generate: Generate): Generate =>
  async function (prompts, ...rest) {
    const separatorOf = separatorsHere();
    if (separatorOf === undefined) return generate.call(this, prompts, ...rest);
    using open = new DisposableStack();
    const separators = (prompts as BaseMessage[][]).map((prompt, i) => open.use(separatorOf(prompt, i)));
    const result = (await generate.call(this, prompts, ...rest)) as LLMResult;
    const generations = result.generations.map(async ([first, ...others], i) => {
      if (first === undefined) return [];
      const answer = (first as ChatGeneration).message as AIMessage;
      const given = idsIn(answer);
      if (given.length === 0) return [first, ...others];
      const own = await Promise.all(given.map(separators[i]!.separate));
      const message = withIds(answer, given, own);
      return [message === answer ? first : { ...first, message }, ...others];
    });
    result.generations = await Promise.all(generations);
    return result;
  };

/** For the method behind BaseChatModel.stream(). A provider may repeat an id in every chunk of its call. */
export const separatingStreamedIds = (stream: Generate): Generate =>
  function (input, ...rest) {
    const separatorOf = separatorsHere();
    const chunks = stream.call(this, input, ...rest) as AsyncGenerator<AIMessageChunk>;
    if (separatorOf === undefined) return chunks;
    return (async function* () {
      // biome-ignore lint/complexity/useLiteralKeys: The method is protected.
      const prompt = BaseChatModel['_convertInputToPromptValue'](input as BaseLanguageModelInput).toChatMessages();
      using separator = separatorOf(prompt, 0);
      const known = new Map<string, Promise<string>>();
      for await (const chunk of chunks) {
        const calls = chunk.tool_call_chunks?.filter(({ id }) => id) ?? [];
        const given = calls.map(({ id }) => id!);
        const own = calls.map(({ id, index }) =>
          known.getOrInsertComputed(`${index} ${id}`, () => separator.separate(id!, known.size)),
        );
        yield withIds(chunk, given, await Promise.all(own));
      }
    })();
  };

type Events = AsyncIterable<ChatModelStreamEvent>;

/** For the events of BaseChatModel.streamEvents(). Call it where the model is called. */
export function separatingEventIds(): (prompt: readonly BaseMessage[], events: Events) => Events {
  const separatorOf = separatorsHere();
  return async function* (prompt, events) {
    if (separatorOf === undefined) return yield* events;
    using separator = separatorOf(prompt, 0);
    const known = new Map<number, Promise<string>>();
    const withOwnId = async <Block extends object>(block: Block, index: number): Promise<Block> => {
      const { type, id } = Object(block);
      if (!id || !/^(invalid_)?tool_call(_chunk)?$/.test(type)) return block;
      return { ...block, id: await known.getOrInsertComputed(index, () => separator.separate(id, known.size)) };
    };
    for await (const event of events) {
      if (event.event === 'content-block-start' || event.event === 'content-block-finish')
        yield { ...event, content: await withOwnId(event.content, event.index) };
      else if (event.event === 'content-block-delta' && event.delta.type === 'block-delta')
        yield { ...event, delta: { ...event.delta, fields: await withOwnId(event.delta.fields, event.index) } };
      else yield event;
    }
  };
}

function idsIn(message: unknown): string[] {
  const calls: unknown = Object(message).tool_calls;
  return Array.isArray(calls) ? calls.flatMap((call) => Object(call).id ?? []) : [];
}

/** A copy, since a cache may hold the message. Providers also read their calls from its other lists. */
function withIds(message: AIMessage, given: readonly string[], own: readonly string[]): AIMessage {
  if (own.every((id, i) => id === given[i])) return message;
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
