// Reports a chat model's own streamEvents() to a meter. LangChain tells no callback of that call.

import type { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { CallbackManager } from '@langchain/core/callbacks/manager';
import type { BaseChatModel } from '@langchain/core/language_models/chat_models';
import type { ChatModelStreamEvent } from '@langchain/core/language_models/event';
import { ChatModelStream } from '@langchain/core/language_models/stream';
import { separatingEventIds } from './call-ids.js';

type Request = Parameters<BaseChatModel['_streamChatModelEvents']>;

/** A view of `model` whose events reach the meter that `findMeter` returns. If that throws, nothing is sent. */
export function reportingEvents(
  model: BaseChatModel,
  metadata: object | undefined,
  findMeter: () => BaseCallbackHandler | undefined,
): BaseChatModel {
  const separated = separatingEventIds();

  async function* events(...request: Request): AsyncGenerator<ChatModelStreamEvent> {
    const meter = findMeter();
    if (meter === undefined) return yield* model._streamChatModelEvents(...request);
    const [messages, options] = request;
    const manager = new CallbackManager(undefined, {
      handlers: [meter],
      metadata: { ...metadata, ...model.getLsParams(options), ...model.metadata },
    });
    const extra = { options, invocation_params: model.invocationParams(options) };
    const [run] = await manager.handleChatModelStart(model.toJSON(), [messages], undefined, undefined, extra);
    const received: ChatModelStreamEvent[] = [];
    // A reader may continue at the last event, so that is withheld until the call has been charged.
    const withheld: ChatModelStreamEvent[] = [];
    try {
      for await (const event of model._streamChatModelEvents(...request)) {
        received.push(event);
        await run!.handleChatModelStreamEvent(event);
        if (event.event === 'message-finish' || withheld.length > 0) withheld.push(event);
        else yield event;
      }
    } catch (error) {
      await run!.handleLLMError(error);
      throw error;
    }
    const message = await new ChatModelStream(ReadableStream.from(received));
    const generation = { text: message.text, message };
    await run!.handleLLMEnd({ generations: [[generation]] });
    yield* withheld;
  }

  return new Proxy(model, {
    get(_, name) {
      if (name === '_streamChatModelEvents') return (...request: Request) => separated(request[0], events(...request));
      const value = Reflect.get(model, name);
      // The private fields of a subclass exist only on the model itself.
      return typeof value === 'function' ? value.bind(model) : value;
    },
  });
}
