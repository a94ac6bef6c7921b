// Writes stored messages into the state of useChat.
import type { ChatMessage } from '../conversations/contract.js';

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
}

type Messages = readonly ChatMessage[];

export class Page {
  readonly chat: FollowedChat;
  /** The cursor of the turns before those that the page has. */
  before: number | undefined;
  /** The id of a message that could not be sent. It stays on the page for another try. */
  unsent: string | undefined;
  isLoaded = false;

  constructor(chat: FollowedChat) {
    this.chat = chat;
  }

  /** Replaces the messages from the first of `stored` on. `keepsRest`: those after its last are being streamed. */
  show(stored: Messages, before: number | undefined, keepsRest: boolean): void {
    this.isLoaded = true;
    this.#change((shown) => {
      if (keepsRest && stored.length === 0) return shown;
      const indexOf = (message: ChatMessage | undefined) => shown.findIndex(({ id }) => id === message?.id);
      const [first, last] = [indexOf(stored[0]), indexOf(stored.at(-1))];
      if (first <= 0) this.before = before;
      const byId = new Map(shown.map((message) => [message.id, message]));
      return [
        ...shown.slice(0, Math.max(0, first)),
        ...stored.map((message) => merged(message, byId.get(message.id))),
        ...(keepsRest && last !== -1 ? shown.slice(last + 1) : []),
        ...shown.filter(({ id }) => id === this.unsent && !stored.some((message) => message.id === id)),
      ];
    });
  }

  showEarlier(stored: Messages, before: number | undefined): void {
    const ids = new Set(stored.map(({ id }) => id));
    this.before = before;
    this.#change((shown) => [...stored, ...shown.filter(({ id }) => !ids.has(id))]);
  }

  #change(change: (shown: Messages) => Messages): void {
    const { chat } = this;
    const apply = (shown: unknown[]): unknown[] => [...change(shown as ChatMessage[])];
    if (chat.setMessages === undefined) chat.messages = apply(chat.messages);
    else chat.setMessages(apply);
  }
}

/** Keeps the results of the page's own tools that are not sent yet, and the identity of an unchanged message. */
function merged(stored: ChatMessage, shown: ChatMessage | undefined): ChatMessage {
  if (shown === undefined) return stored;
  const parts = stored.parts.map((part) => {
    if (part.state !== 'input-available') return part;
    const own = shown.parts.find(({ toolCallId }) => toolCallId === part.toolCallId);
    return own !== undefined && String(own.state).startsWith('output-') ? own : part;
  });
  const message = { ...stored, parts };
  return JSON.stringify(message) === JSON.stringify(shown) ? shown : message;
}
