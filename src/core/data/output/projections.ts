// What each audience is shown. Stores hold everything, and whatever serves a reader applies that reader's projection:
// no route decides for itself what to hide.
import { redactBody, redactPayload } from '../../../base/telemetry/redact.js';
import type { Principal } from '../../access/contract.js';
import { isOnly } from '../../access/rules.js';
import { CORE_EVENTS } from '../../catalog.js';
import type { FeedEntry } from '../../messaging/events/redis-store.js';
import type { Detail } from '../../ports/exposure/contract.js';
import type { StreamEntry } from './contract.js';
import { BUDGET, isMarker, PIECE, underOf } from './markers.js';
import { messageForUser, withPublicEntry, withPublicErrors, withPublicToolError } from './public-errors.js';

export interface Projection {
  /** Whether secrets in the payloads of responses and events are hidden. */
  readonly redacts: boolean;
  /** Whether records have only the public part of their errors. Such a reader gets no logs either. */
  readonly hidesErrors?: true;
  /** An entry of a task's stream, or undefined if it is withheld. */
  readonly entry: (entry: StreamEntry) => StreamEntry | undefined;
}

/** Agents, operators and admins run, edit or export payloads, so they need them unchanged. */
const MEMBER: Projection = { redacts: false, entry: (entry) => entry };

const VIEWER: Projection = {
  redacts: true,
  entry(entry) {
    if (entry.type !== 'chunk') return entry;
    return isPiece(entry) ? undefined : { ...entry, data: redactPayload(entry.data) };
  },
};

/** The parts of a UI message that are the answer, or that are addressed to the page, which needs them exactly. */
const FOR_THE_PAGE = /^(text-|reasoning-|tool-(input|approval)|data-(?!chunk$)|source-|file$|(start|finish)(-step)?$)/;

/** A chunk as it leaves the fleet. It may have been joined from pieces, or read from a stored message. */
export function redactChunk<Chunk>(chunk: Chunk): Chunk {
  const { type, output } = Object(chunk);
  if (type === 'tool-output-available') return { ...chunk, output: redactPayload(output) };
  return typeof type === 'string' && FOR_THE_PAGE.test(type) ? chunk : (redactPayload(chunk) as Chunk);
}

/** A secret that is split between the pieces of a large chunk cannot be recognized. */
export const isPiece = (entry: StreamEntry): boolean => entry.type === 'chunk' && Object(entry.data).type === PIECE;

/** The users of a chat, which has worded the errors of its tools for them. */
export const CHAT_USER: Projection = {
  redacts: true,
  entry(entry) {
    if (entry.type === 'chunk') return { ...entry, data: redactChunk(entry.data) };
    if (entry.type !== 'end' || entry.error === undefined) return entry;
    const { code } = entry.error;
    return { ...entry, error: { code, message: messageForUser(code) } };
  },
};

/** The users of an application, whose page renders tool calls. An error's message may describe its internals. */
export const APPLICATION_USER: Projection = {
  redacts: true,
  entry: (entry) =>
    CHAT_USER.entry(entry.type === 'chunk' ? { ...entry, data: withPublicToolError(entry.data) } : entry),
};

/** The callers of an exposed capability get the answer. How a model arrived at it is withheld, except for `revealed`. */
export const guestProjection = (revealed: readonly Detail[] = []): Projection => ({
  redacts: true,
  entry(entry) {
    if (entry.type !== 'chunk') return APPLICATION_USER.entry(entry);
    const data = chunkForGuest(redactChunk(withPublicToolError(entry.data)), revealed);
    return data === undefined ? undefined : { ...entry, data };
  },
});

export function projectionFor(principal: Principal): Projection {
  if (principal.stream !== undefined) return APPLICATION_USER;
  if (isOnly(principal, 'guest')) return guestProjection();
  const ofRole = isOnly(principal, 'viewer') ? VIEWER : MEMBER;
  return principal.scope?.tenants === undefined ? ofRole : forTenant(ofRole);
}

const forTenant = ({ redacts, entry }: Projection): Projection => ({
  redacts,
  hidesErrors: true,
  entry: (given) => withPublicErrors(entry(given)),
});

/** A response or a line of an export, without the errors that this caller may not read. */
export const projectErrors = <T>(principal: Principal, value: T): T =>
  projectionFor(principal).hidesErrors ? withPublicErrors(value) : value;

export const projectEntries = ({ entry }: Projection, entries: readonly StreamEntry[]): StreamEntry[] =>
  entries.flatMap((one) => entry(one) ?? []);

/** Muster's events of these kinds have no payloads, only names that may resemble secrets, such as `token:refresh`. */
const ONLY_NAMES = /^(lock|limit|breaker)\./;
/** Readers share the entries of the feed, so each is redacted once. */
const redactedEvents = new WeakMap<FeedEntry, FeedEntry>();

export function projectEvent({ redacts, hidesErrors }: Projection, given: FeedEntry): FeedEntry {
  const entry = hidesErrors ? withPublicEntry(given) : given;
  if (!redacts || (ONLY_NAMES.test(entry.event) && Object.hasOwn(CORE_EVENTS, entry.event))) return entry;
  return redactedEvents.getOrInsertComputed(entry, () => ({ ...entry, text: redactBody(entry.text) }));
}

/**
 * The chunks of the AI SDK, by the prefix of their type, so that types of its later versions are withheld too. Its
 * tool and source chunks have one of SDK_IDS, unlike a handler's own chunk of a type such as 'source-file'.
 */
const DETAIL_TYPES: readonly (readonly [RegExp, Detail])[] = [
  [/^reasoning-/, 'reasoning'],
  [/^tool-/, 'tools'],
  [/^source-/, 'sources'],
];
const SDK_IDS = ['id', 'toolCallId', 'approvalId', 'sourceId'];
const BOUNDARY_TYPE = /^(text-(start|end)|(start|finish|reset)-step|message-metadata)$/;

/** A chunk that is not a model's was written by the handler for its caller. */
function chunkForGuest(data: unknown, revealed: readonly Detail[]): unknown {
  if (typeof Object(data).type !== 'string') return data;
  // The work of a sub-agent is not the answer.
  if (isMarker(data) || underOf(data) !== undefined || Object(data).type === BUDGET) return undefined;
  const { providerMetadata: _, ...chunk } = data as { readonly type: string; readonly [field: string]: unknown };
  if (chunk.type === 'text-delta') return chunk.delta ?? chunk.text ?? chunk;
  if (BOUNDARY_TYPE.test(chunk.type) || (chunk.type === 'error' && 'errorText' in chunk)) return undefined;
  if (chunk.type === 'finish' && 'finishReason' in chunk) return undefined;
  if (chunk.type === 'data-approval' && 'toolName' in Object(chunk.data)) {
    const { toolName: _name, input: _input, ...approval } = Object(chunk.data);
    return revealed.includes('tools') ? redactPayload(chunk) : { ...chunk, data: approval };
  }
  const detail = DETAIL_TYPES.find(([type]) => type.test(chunk.type))?.[1];
  if (detail === undefined || (detail !== 'reasoning' && !SDK_IDS.some((field) => field in chunk))) return chunk;
  // A secret that is split between fragments of a tool's input cannot be recognized. The whole input follows.
  return revealed.includes(detail) && chunk.type !== 'tool-input-delta' ? redactPayload(chunk) : undefined;
}
