// The tool calls of one turn, which a program describes in several messages.
import type * as acp from '@agentclientprotocol/sdk';
import type { ToolCall } from './options.js';

/** An announcement replaces the description, an update changes some fields, and a permission request leaves it alone. */
export type Source = 'tool_call' | 'tool_call_update' | 'request';

export interface Call extends ToolCall {
  /** Stays the same while the description changes. `id` is the one in the stream. */
  readonly state: { readonly id: string; hasEnded: boolean; shownInput?: string };
  readonly content: readonly acp.ToolCallContent[];
  readonly paths: readonly string[];
}

/** Programs send an empty object or list for what they do not know. */
const unlessEmpty = <T>(value: T | null | undefined): T | undefined =>
  value == null || (typeof value === 'object' && Object.keys(value).length === 0) ? undefined : value;

export class Calls {
  /** By session, since sub-agents have their own, and by the program's id, which it may use again. */
  readonly #calls = new Map<string, Call>();
  readonly #newId: () => string;

  constructor(newId: () => string) {
    this.#newId = newId;
  }

  get open(): Call[] {
    return [...this.#calls.values()].filter(({ state }) => !state.hasEnded);
  }

  /** Undefined for news of a call that has ended. */
  describe(session: string, update: acp.ToolCallUpdate, source: Source): Call | undefined {
    const key = JSON.stringify([session, update.toolCallId]);
    const known = this.#calls.get(key);
    if (known?.state.hasEnded && source === 'tool_call_update') return undefined;
    const open = known?.state.hasEnded ? undefined : known;
    const before = source === 'tool_call' ? undefined : open;
    const call: Call = {
      state: open?.state ?? { id: this.#newId(), hasEnded: false },
      kind: update.kind ?? before?.kind,
      title: update.title ?? before?.title ?? '',
      input: unlessEmpty(update.rawInput) ?? before?.input,
      content: unlessEmpty(update.content) ?? before?.content ?? [],
      paths: unlessEmpty(update.locations)?.map(({ path }) => path) ?? before?.paths ?? [],
    };
    if (source !== 'request' || open === undefined) this.#calls.set(key, call);
    return call;
  }
}
