// The tool calls of one turn. A program describes a call in several messages, and its ids need not be unique.
//
// Invariant: a call inherits no part of its description from another call.
import type * as acp from '@agentclientprotocol/sdk';
import type { ToolCall } from './options.js';

/** The message that describes a call: its announcement, a change of some fields, or a permission request. */
export type Source = 'tool_call' | 'tool_call_update' | 'request';

export interface Call extends ToolCall {
  /** Stays the same while the description changes. */
  readonly state: CallState;
  readonly content: readonly acp.ToolCallContent[];
  readonly paths: readonly string[];
}

interface CallState {
  /** In the stream. */
  readonly id: string;
  /** The program has made it known apart from asking. */
  isAnnounced: boolean;
  wasAllowed: boolean;
  hasEnded: boolean;
  shownInput?: string;
}

export class Calls {
  /** By session, since sub-agents have their own, and by the program's id. */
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
    // A second request under one id is for another call.
    const isSame = known !== undefined && !known.state.hasEnded && !(source === 'request' && known.state.wasAllowed);
    if (known !== undefined && !isSame && !known.state.hasEnded) this.#calls.set(known.state.id, known);
    const state = isSame ? known.state : { id: this.#newId(), isAnnounced: false, wasAllowed: false, hasEnded: false };
    const before = isSame && source !== 'tool_call' ? known : undefined;
    state.isAnnounced ||= source !== 'request';
    const call: Call = {
      state,
      kind: update.kind ?? before?.kind,
      title: update.title ?? before?.title ?? '',
      input: update.rawInput ?? before?.input,
      content: update.content ?? before?.content ?? [],
      paths: update.locations?.map(({ path }) => path) ?? before?.paths ?? [],
    };
    this.#calls.set(key, call);
    return call;
  }

  /** Whether the call was allowed. Some programs ask under another id, so such a permission covers one call of its kind. */
  usePermission({ state, kind }: Call): boolean {
    if (state.wasAllowed) return true;
    const spare = this.open.find((each) => each.state.wasAllowed && !each.state.isAnnounced && each.kind === kind);
    if (spare !== undefined) spare.state.wasAllowed = false;
    return spare !== undefined;
  }
}
