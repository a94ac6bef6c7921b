// What a page has sent, or tried to send, without a confirmation from the route. It outlasts a reload of the tab.
//
// Invariant: a message leaves the outbox only when the conversation has it, or when the user discards it. It is
// stored under the id of its author, so that the next user of the tab does not find it.
import type { ChatMessage } from '../conversations/contract.js';

export interface Unsent {
  readonly message: ChatMessage;
  /** Each try has the same id, so the route adds the message once. */
  readonly request: string;
  readonly body: object | undefined;
  /** The id of the user's previous message. */
  readonly after: string | undefined;
  readonly state: 'sending' | 'unsent';
}

interface TabStorage {
  getItem(name: string): string | null;
  setItem(name: string, value: string): void;
  removeItem(name: string): void;
}

const nameOf = (viewer: string): string => `muster.outbox.${viewer}`;

export class Outbox {
  /** Undefined until the route has said who the user is. Nothing is stored before that. */
  #viewer: string | undefined;
  /** By id, in the order in which they were written. */
  readonly #messages = new Map<string, Unsent>();
  #results: object | undefined;

  /** Loads what this user has left in the tab. Returns the ids of another user's messages, which the page must drop. */
  open(viewer: string): string[] {
    if (viewer === this.#viewer) return [];
    const isFirst = this.#viewer === undefined;
    const present = [...this.#messages.values()];
    const { messages = [], results } =
      withStorage((storage) => JSON.parse(storage.getItem(nameOf(viewer)) ?? '{}')) ?? {};
    const left = (messages as Unsent[]).map((each): Unsent => ({ ...each, state: 'unsent' }));
    this.#viewer = viewer;
    this.#messages.clear();
    for (const each of isFirst ? [...left, ...present] : left) this.#messages.set(each.message.id, each);
    this.results = (isFirst ? this.#results : undefined) ?? results;
    return isFirst ? [] : present.map(({ message }) => message.id);
  }

  /** The author of its messages. */
  get viewer(): string | undefined {
    return this.#viewer;
  }

  /** The command with the results of the page's tools. */
  get results(): object | undefined {
    return this.#results;
  }

  set results(command: object | undefined) {
    this.#results = command;
    this.#save();
  }

  find(id: string | undefined): Unsent | undefined {
    return this.#messages.get(id ?? '');
  }

  put(unsent: Unsent): void {
    this.#messages.set(unsent.message.id, unsent);
    this.#save();
  }

  remove(id: string): void {
    if (this.#messages.delete(id)) this.#save();
  }

  /** Puts each message before the next one that was sent after it. A later answer is thus always the last message. */
  addTo(sent: readonly ChatMessage[]): ChatMessage[] {
    const all = [...sent];
    for (const { message, after } of this.#messages.values()) {
      const previous = all.findIndex(({ id }) => id === after);
      const next = all.findIndex(({ id, role }, i) => i > previous && role === 'user' && !this.#messages.has(id));
      all.splice(next === -1 ? all.length : next, 0, message);
    }
    return all;
  }

  #save(): void {
    if (this.#viewer === undefined) return;
    const name = nameOf(this.#viewer);
    const text = JSON.stringify({ messages: [...this.#messages.values()], results: this.#results });
    withStorage((storage) => {
      // First, so that no outdated copy remains if the new one is too large.
      storage.removeItem(name);
      if (this.#messages.size > 0 || this.#results !== undefined) storage.setItem(name, text);
    });
  }
}

/** A browser may deny the storage, or find it full. The outbox then lasts as long as the page. */
function withStorage<T>(use: (storage: TabStorage) => T): T | undefined {
  try {
    const { document, sessionStorage } = globalThis as { document?: object; sessionStorage?: TabStorage };
    // On a server, all users would share it.
    return document && sessionStorage && use(sessionStorage);
  } catch (error) {
    if (error instanceof DOMException) return undefined;
    throw error;
  }
}
