// Delivers the chunks of one turn to useChat, each once, over any number of connections.
//
// The route sends a turn from its beginning on every connection. What the page has already received is compared and
// skipped, since the protocol of the AI SDK cannot take a chunk back.
import type { UiChunk } from '../../ai/web/parts.js';
import { type Taken, TURN_HEADER, type TurnEvent } from '../protocol.js';
import { eventsOf, isTransient, pause, type Route } from './route.js';

const LAST_TYPES = ['finish', 'abort', 'error'];

export interface Receiver {
  /** The page already has the parts that the answer takes over. */
  readonly continues: boolean;
  readonly signal: AbortSignal;
  onViewer(viewer: string): void;
  onChunk(chunk: UiChunk): void;
  /** Another tab runs these calls. */
  onTaken(taken: Taken): void;
  onMessages(event: Extract<TurnEvent, { type: 'messages' }>): void;
}

/** Resolves to false if the chunks so far are outdated, or if the signal has aborted. */
export async function receiveAnswer(route: Route, first: Response, receiver: Receiver): Promise<boolean> {
  const { signal } = receiver;
  const turn = first.headers.get(TURN_HEADER) ?? 'latest';
  const delivered: string[] = [];
  for (let failures = 0, response: Response | undefined = first; !signal.aborted; response = undefined) {
    const before = delivered.length;
    try {
      response ??= await route.get({ turn }, signal);
      if (response.status === 204) return false;
      const isComplete = await receive(response, delivered, receiver);
      if (isComplete !== undefined) return isComplete;
    } catch (error) {
      if (!isTransient(error)) throw error;
    }
    failures = delivered.length > before ? 0 : failures + 1;
    await pause(failures, signal);
  }
  // The response may have arrived after the abort.
  if (!first.bodyUsed) await first.body?.cancel();
  return false;
}

/** Undefined if the connection has ended first. */
async function receive(response: Response, delivered: string[], receiver: Receiver): Promise<boolean | undefined> {
  let position = 0;
  /** Held back, so that the page shows no empty answer while it waits. */
  let opening: readonly UiChunk[] = [];
  for await (const event of eventsOf(response, receiver.signal)) {
    if (event.type === 'reset') return false;
    if (event.type === 'messages') receiver.onMessages(event);
    if (event.type === 'taken') receiver.onTaken(event);
    if (event.type === 'start') {
      receiver.onViewer(event.viewer);
      opening = [{ type: 'start', messageId: event.id }, ...(receiver.continues ? [] : event.kept)];
    }
    if (event.type !== 'chunks' && event.type !== 'status') continue;
    for (const chunk of event.type === 'chunks' ? [...opening, ...event.chunks] : opening) {
      const text = JSON.stringify(chunk);
      if (position === delivered.length) {
        delivered.push(text);
        receiver.onChunk(chunk);
      } else if (delivered[position] !== text) return false;
      position += 1;
      if (LAST_TYPES.includes(chunk.type)) return true;
    }
    opening = [];
    if (event.type === 'status') for (const chunk of event.chunks) receiver.onChunk(chunk);
  }
  return undefined;
}
