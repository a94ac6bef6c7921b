// Translates the chunks and resets of a stream into the parts of one message in the AI SDK's UI message stream.
//
// Invariant: a client that applies the output holds the content of exactly the chunks that were not discarded. The
// protocol can only retract what follows the last step boundary (`reset-step`), so no part stays open across a boundary,
// and discard() reports the resets that reach further back. After close(), the message is valid input for a model.
import { compact } from '../../../base/objects.js';
import type { EndEntry } from '../../../core/data/output/contract.js';
import { GAP, omitted, TOO_LARGE } from '../../../core/data/output/markers.js';
import { toolNameOf, type UiChunk, type UiPart } from './builder.js';
import { CLOSING_TEXTS, closingChunks } from './closing.js';
import { Passages } from './passages.js';
import { type Emitted, SubAgent } from './sub-agent.js';
import { ELLIPSIS, Texts } from './texts.js';
import { isResult, isUiChunk } from './ui-chunk.js';

export type { Emitted, UiChunk };

interface Approval {
  readonly data: Readonly<Record<string, unknown>>;
  /** The tool calls whose end withdraws it: its own, and those around it. */
  readonly calls: readonly unknown[];
}

/** How much of the current step is kept, in characters, to send it again after a reset. */
const MAX_KEPT = 1_048_576;
/** The approximate size of a kept chunk without its data. */
const CHUNK_OVERHEAD = 32;

export class UiMessage {
  /** The chunks since the last step boundary. Undefined if they exceeded MAX_KEPT. */
  #kept: Emitted[] | undefined = [];
  #keptSize = 0;
  /** The segments with content since the last step boundary. */
  readonly #current = new Set<string>();
  /** The segments that changed the message before that boundary. */
  readonly #fixed = new Set<string>();
  /** The number of boundaries so far. */
  #steps = 0;
  /** The step of each tool call and each data part with an id, which later chunks may change. */
  readonly #parts = new Map<string, number>();
  #texts = new Texts(0);
  /** The last id of a text part before the current step. A reset returns to it, as if it had not happened. */
  #lastId = 0;
  /** The parts of the tool calls that have no result. */
  readonly #calls = new Map<unknown, UiPart>();
  /** By tool call. */
  readonly #agents = new Map<string, SubAgent<UiMessage>>();
  /** By tool call. Those of sub-agents are parts of the outermost message, so all share its map. */
  readonly #approvals: Map<unknown, Approval>;
  readonly #isNested: boolean;
  readonly #passages: Passages;
  /** Of the current step. */
  #emittedReason: unknown;
  #callsTools = false;

  /** `subject`: the task that is read. `outer`: the message in which this one is a sub-agent's. */
  constructor(subject: string, outer?: UiMessage) {
    this.#passages = new Passages(subject);
    this.#approvals = outer === undefined ? new Map() : outer.#approvals;
    this.#isNested = outer !== undefined;
  }

  /** Undefined if no model has answered. */
  get finishReason(): unknown {
    return this.#emittedReason ?? (this.#steps === 0 ? undefined : this.#callsTools ? 'tool-calls' : 'stop');
  }

  add(chunk: Emitted): UiChunk[] {
    const { data, under, segment } = chunk;
    const ui = isUiChunk(data) ? data : undefined;
    const out: UiChunk[] = [];
    if (under === undefined) {
      for (const ended of this.#passages.next(chunk)) this.#texts.endString(ended, out);
      if (typeof data !== 'string') this.#texts.endString(segment, out);
    }
    if (ui?.type === 'data-approval' && ui.id !== undefined && Object(ui.data).toolCallId === ui.id) {
      this.#keep(chunk);
      this.#addApproval(ui, under, segment, out);
    } else if (under !== undefined) this.#nest(chunk, under, out);
    else if (ui?.type === 'start-step' || ui?.type === 'finish-step') this.#boundary(ui, out);
    else if (ui?.type === 'message-metadata') {
      this.#fixed.add(segment);
      out.push(ui);
    } else {
      this.#keep(chunk);
      if (typeof data === 'string') this.#texts.addString(data, segment, out);
      else if (ui === undefined || !this.#pass(ui, segment, out)) out.push({ type: 'data-chunk', data });
    }
    if (ui !== undefined && isResult(ui) && !this.#isNested) this.#withdraw(ui.toolCallId, segment, out);
    return out;
  }

  /** The chunks that remove these segments from the message, or undefined if the protocol cannot express that. */
  discard(segments: readonly string[]): UiChunk[] | undefined {
    if (segments.some((segment) => this.#fixed.has(segment))) return undefined;
    if (!segments.some((segment) => this.#current.has(segment))) return [];
    const survivors = [...this.#current].filter((segment) => !segments.includes(segment));
    const kept = survivors.length === 0 ? [] : this.#kept?.filter(({ segment }) => !segments.includes(segment));
    if (kept === undefined) return undefined;
    for (const [part, step] of this.#parts) if (step === this.#steps) this.#parts.delete(part);
    const byKind = { tool: this.#calls, 'data-agent': this.#agents, 'data-approval': this.#approvals };
    for (const [kind, states] of Object.entries<Map<unknown, unknown>>(byKind))
      for (const id of states.keys()) if (!this.#parts.has(`${kind} ${id}`)) states.delete(id);
    this.#emptyStep();
    return [{ type: 'reset-step' }, ...kept.flatMap((chunk) => this.add(chunk))];
  }

  /** The updates of sub-agents that add() has deferred. */
  flush(): UiChunk[] {
    return [...this.#agents.values()].flatMap((agent) => agent.flush());
  }

  /** Ends the open parts. A completed task leaves the tool calls open that the page is to run. */
  close(state: EndEntry['state'] = 'completed'): UiChunk[] {
    const hasGap = this.#parts.has(`${GAP.type} ${GAP.id}`);
    const isCut = state !== 'completed' || hasGap;
    const out: UiChunk[] = [];
    const { kinds } = this.#texts;
    const lacksAnswer = kinds.has('reasoning') && !kinds.has('text') && !this.#callsTools;
    this.#texts.close(isCut, out);
    const isInterrupted = this.#emittedReason === undefined ? isCut : this.#emittedReason === 'length';
    if (lacksAnswer && isInterrupted && !this.#isNested) {
      this.#texts.addString(ELLIPSIS, '', out);
      this.#texts.endStrings(out);
    }
    for (const agent of this.#agents.values()) out.push(...agent.close());
    const isForPage = ({ toolCallId, state, providerExecuted }: UiPart): boolean =>
      !isCut && state === 'input-available' && !providerExecuted && !this.#approvals.has(toolCallId);
    // A provider's own tool may wait for the results of the page's.
    const continues = [...this.#calls.values()].some(isForPage);
    for (const [id, call] of this.#calls) {
      // The SDK accepts no result for a call whose own approval the page has yet to answer.
      if (call.state === 'approval-requested' || isForPage(call) || (continues && call.providerExecuted)) continue;
      out.push(...closingChunks(call, hasGap ? CLOSING_TEXTS.unknown : this.#whyOpen(call)));
      this.#calls.delete(id);
    }
    if (!this.#isNested) for (const id of this.#approvals.keys()) this.#withdraw(id, '', out);
    return out;
  }

  /** A tool starts only once its input, and the answer to its approval, are in the stream. */
  #whyOpen({ toolCallId, state }: UiPart): string {
    const approval = this.#approvals.get(toolCallId)?.data.state;
    if (approval === 'waiting' || approval === 'withdrawn') return CLOSING_TEXTS.unapproved;
    if (approval === 'refused' || approval === 'expired') return CLOSING_TEXTS.refused;
    return state === 'input-streaming' && approval === undefined ? CLOSING_TEXTS.incomplete : CLOSING_TEXTS.unknown;
  }

  #keep({ data, task, segment, step, under }: Emitted): void {
    this.#current.add(segment);
    if (this.#kept === undefined || this.#isNested) return;
    this.#keptSize += CHUNK_OVERHEAD + (typeof data === 'string' ? data : JSON.stringify(data)).length;
    if (this.#keptSize > MAX_KEPT) this.#kept = undefined;
    else this.#kept.push({ data, task, segment, step, under });
  }

  #emptyStep(): void {
    this.#kept = [];
    this.#keptSize = 0;
    this.#current.clear();
    this.#texts = new Texts(this.#lastId);
    this.#emittedReason = undefined;
    this.#callsTools = false;
  }

  #boundary(chunk: UiChunk, out: UiChunk[]): void {
    // A parallel call is in progress. Version 6 forgets its parts at `finish-step`.
    if (this.#texts.isWriting || [...this.#calls.values()].some(({ state }) => state === 'input-streaming')) return;
    this.#texts.close(false, out);
    if (chunk.type === 'start-step') {
      // The step is still empty, as after a reset, which leaves its boundary.
      if (this.#steps > 0 && this.#current.size === 0) return;
      for (const segment of this.#current) this.#fixed.add(segment);
      this.#steps += 1;
      this.#lastId = this.#texts.lastId;
      this.#emptyStep();
    }
    out.push(chunk);
  }

  /** Returns false for a chunk that the client would reject, because it refers to a tool call that does not exist. */
  #pass(chunk: UiChunk, segment: string, out: UiChunk[]): boolean {
    const { type, id } = chunk;
    if (type.startsWith('tool-')) return this.#passTool(chunk, segment, out);
    if (/^(text|reasoning)-(start|delta|end)$/.test(type)) this.#texts.add(chunk, segment, out);
    else if (type === 'finish') {
      this.#emittedReason = chunk.finishReason;
      const { messageMetadata } = chunk;
      if (messageMetadata != null) out.push({ type: 'message-metadata', messageMetadata });
    } else {
      // Like reasoning, these make a message for the model, but are no answer.
      if (type === 'custom' || type === 'reasoning-file') this.#texts.kinds.add('reasoning');
      if (type.startsWith('data-') && id !== undefined && !chunk.transient) this.#change(`${type} ${id}`, segment);
      out.push(chunk);
    }
    return true;
  }

  #passTool({ isPublic: _, ...chunk }: UiChunk, segment: string, out: UiChunk[]): boolean {
    const { type, approvalId, approved, input, output, preliminary } = chunk;
    const toolCallId =
      type === 'tool-approval-response'
        ? [...this.#calls.values()].find(({ approval }) => Object(approval).id === approvalId)?.toolCallId
        : chunk.toolCallId;
    const call = this.#calls.get(toolCallId);
    if (type === 'tool-input-delta') {
      if (call?.state !== 'input-streaming') return false;
    } else if (type.startsWith('tool-input-')) this.#beginCall(chunk, out);
    else if (!this.#parts.has(`tool ${toolCallId}`)) return false;
    else this.#change(`tool ${toolCallId}`, segment);
    if (call !== undefined && type === 'tool-approval-request')
      Object.assign(call, { state: 'approval-requested', approval: { id: approvalId } });
    if (call !== undefined && type === 'tool-approval-response')
      Object.assign(call, { state: 'approval-responded', approval: { id: approvalId, approved } });
    if (call !== undefined && preliminary) call.state = 'output-available';
    if (isResult(chunk)) {
      this.#calls.delete(toolCallId);
      const agent = this.#agents.get(toolCallId as string);
      if (agent !== undefined) this.#change(`data-agent ${toolCallId}`, segment);
      out.push(...(agent?.close() ?? []));
    }
    // A denied part without the client's own refusal would make validateUIMessages() reject the next request.
    const isUnasked = type === 'tool-output-denied' && call?.approval === undefined;
    out.push(isUnasked ? { type: 'tool-output-error', toolCallId, errorText: CLOSING_TEXTS.refused } : chunk);
    if ((input ?? output) === TOO_LARGE && !preliminary) out.push(omitted(TOO_LARGE, { toolCallId }));
    return true;
  }

  #beginCall(chunk: UiChunk, out: UiChunk[]): void {
    const { type, toolCallId, toolName, input, dynamic, providerExecuted, providerMetadata } = chunk;
    const isNew = this.#parts.get(`tool ${toolCallId}`) !== this.#steps;
    // A call id that an earlier step used starts a new part.
    this.#parts.set(`tool ${toolCallId}`, this.#steps);
    this.#calls.set(toolCallId, {
      ...(!isNew && this.#calls.get(toolCallId)),
      ...compact({ toolCallId, toolName, input, providerExecuted, callProviderMetadata: providerMetadata }),
      type: dynamic ? 'dynamic-tool' : `tool-${toolName}`,
      state: type === 'tool-input-start' ? 'input-streaming' : 'input-available',
    });
    if (providerExecuted) return;
    this.#callsTools = true;
    if (type !== 'tool-input-start') this.#texts.release(out);
  }

  #change(part: string, segment: string): void {
    const step = this.#parts.get(part);
    if (step === undefined) this.#parts.set(part, this.#steps);
    else if (step < this.#steps) this.#fixed.add(segment);
  }

  /** The tool calls from this message down to the given one. Undefined if no message has it. */
  #pathTo(id: string): string[] | undefined {
    if (this.#agents.has(id) || this.#parts.has(`tool ${id}`)) return [id];
    for (const [outer, { message }] of this.#agents) {
      const rest = message.#pathTo(id);
      if (rest !== undefined) return [outer, ...rest];
    }
    return undefined;
  }

  #openCall(id: unknown, [outer, ...rest]: readonly string[]): UiPart | undefined {
    if (outer === undefined) return this.#calls.get(id);
    const agent = this.#agents.get(outer);
    return agent === undefined ? undefined : agent.message.#openCall(id, rest);
  }

  #nest(chunk: Emitted, under: string, out: UiChunk[]): void {
    const id = this.#pathTo(under)?.[0] ?? under;
    const agent = this.#agents.get(id) ?? new SubAgent(id, new UiMessage(chunk.task, this));
    this.#agents.set(id, agent);
    this.#change(`data-agent ${id}`, chunk.segment);
    // A reset leaves the part of an earlier step as it is.
    if (this.#parts.get(`data-agent ${id}`) === this.#steps) this.#keep(chunk);
    out.push(...agent.add(id === under ? { ...chunk, under: undefined } : chunk));
  }

  #addApproval(chunk: UiChunk, under: string | undefined, segment: string, out: UiChunk[]): void {
    const { id } = chunk;
    const around = under === undefined ? [] : (this.#pathTo(under) ?? [under]);
    const call = this.#openCall(id, around);
    const shown = call && compact({ toolName: toolNameOf(call), input: call.input });
    const data = { ...shown, ...this.#approvals.get(id)?.data, ...(chunk.data as object) };
    this.#approvals.set(id, { data, calls: [id, ...around] });
    this.#change(`data-approval ${id}`, segment);
    out.push(...(this.#agents.get(around[0] ?? '')?.flush() ?? []), { ...chunk, data });
    if (Object(chunk.data).input === TOO_LARGE) out.push(omitted(TOO_LARGE, { toolCallId: id }));
  }

  /** Nothing waits any longer for the approvals of this tool call, or for those inside it. */
  #withdraw(toolCallId: unknown, segment: string, out: UiChunk[]): void {
    for (const [id, { data: before, calls }] of this.#approvals) {
      if (before.state !== 'waiting' || !calls.includes(toolCallId)) continue;
      const data = { ...before, state: 'withdrawn' };
      this.#approvals.set(id, { data, calls });
      this.#change(`data-approval ${id}`, segment);
      out.push({ type: 'data-approval', id, data });
    }
  }
}
