// Writes stored messages into the state of useChat.
import type { ChatMessage, MessagePart } from '../conversations/contract.js';
import type { Outbox } from './outbox.js';

/** The result of React's useChat(), or a Chat of the AI SDK for another framework. */
export interface FollowedChat<Message = unknown> {
  /** The id of the conversation. */
  readonly id: string;
  /** The messages that the page shows. */
  messages: Message[];
  /** Changes the messages. Only React's useChat() has it. */
  setMessages?(change: (messages: Message[]) => Message[]): void;
  /** Asks the transport for the answer in progress. */
  resumeStream(): Promise<void>;
  /** Adds a message and sends it. */
  sendMessage?(message: never): Promise<void>;
}

type Messages = readonly ChatMessage[];

export class Page {
  readonly chat: FollowedChat;
  /** The cursor of the turns before those that the page has. */
  before: number | undefined;
  /** The last message, as of the latest change that this class has made. */
  last: ChatMessage | undefined;
  readonly #outbox: Outbox;
  isLoaded = false;

  constructor(chat: FollowedChat, outbox: Outbox) {
    this.chat = chat;
    this.#outbox = outbox;
  }

  /** Replaces the messages from the first of `stored` on. `keepsRest`: those after its last are being streamed. */
  show(stored: Messages, before: number | undefined, keepsRest: boolean): void {
    this.isLoaded = true;
    for (const { id } of stored) this.#outbox.remove(id);
    this.#change((all) => {
      const shown = all.filter(({ id }) => this.#outbox.find(id) === undefined);
      if (keepsRest && stored.length === 0) return this.#outbox.addTo(shown);
      const indexOf = (message: ChatMessage | undefined) => shown.findIndex(({ id }) => id === message?.id);
      const [first, last] = [indexOf(stored[0]), indexOf(stored.at(-1))];
      if (first <= 0) this.before = before;
      const byId = new Map(shown.map((message) => [message.id, message]));
      return this.#outbox.addTo([
        ...shown.slice(0, Math.max(0, first)),
        ...stored.map((message) => merged(message, byId.get(message.id))),
        ...(keepsRest && last !== -1 ? shown.slice(last + 1) : []),
      ]);
    });
  }

  showEarlier(stored: Messages, before: number | undefined): void {
    const ids = new Set(stored.map(({ id }) => id));
    this.before = before;
    this.#change((shown) => [...stored, ...shown.filter(({ id }) => !ids.has(id))]);
  }

  /** Renders the page again, without this message if one is given. */
  refresh(removed?: string): void {
    this.#change((shown) => shown.filter(({ id }) => id !== removed));
  }

  #change(change: (shown: Messages) => Messages): void {
    const { chat } = this;
    const apply = (shown: unknown[]): unknown[] => {
      const changed = [...change(shown as ChatMessage[])];
      this.last = changed.at(-1);
      return changed;
    };
    if (chat.setMessages === undefined) chat.messages = apply(chat.messages);
    else chat.setMessages(apply);
  }
}

export const hasResult = ({ state }: MessagePart): boolean => String(state).startsWith('output-');

/** Keeps the results of the page's own tools that are not sent yet, and the identity of an unchanged message. */
function merged(stored: ChatMessage, shown: ChatMessage | undefined): ChatMessage {
  if (shown === undefined) return stored;
  const parts = stored.parts.map((part) => {
    if (part.state !== 'input-available') return part;
    const own = shown.parts.find(({ toolCallId }) => toolCallId === part.toolCallId);
    // A stream marks the calls that the page must not run as the provider's, whose results useChat does not send.
    return own !== undefined && hasResult(own) ? { ...own, providerExecuted: part.providerExecuted } : part;
  });
  const message = { ...stored, parts };
  return JSON.stringify(message) === JSON.stringify(shown) ? shown : message;
}
