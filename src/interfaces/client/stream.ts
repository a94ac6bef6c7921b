// Reads the stream of a task from server-sent events.
//
// Invariant: however often the connection breaks, the caller gets each entry once, in order.
import { createParser, type EventSourceMessage } from 'eventsource-parser';
import { MusterError } from '../../base/errors/muster-error.js';
import type { StreamEntry, StreamOptions } from '../../core/data/output/contract.js';
import type { Transport } from './transport.js';

export async function* readStream(
  transport: Transport,
  path: string,
  { after, tree, signal }: StreamOptions,
): AsyncGenerator<StreamEntry, void> {
  let cursor = after;
  let pause = transport.backoff({ path, waits: true, signal });
  for (;;) {
    let failure: unknown = transport.unavailable('the stream was interrupted');
    const events: EventSourceMessage[] = [];
    // Even the opening event shows that the API is healthy. A proxy may end the stream before its first keep-alive.
    const onHealthy = (): void => {
      pause = transport.backoff({ path, waits: true, signal });
    };
    const parser = createParser({ onEvent: (event) => events.push(event), onComment: onHealthy, onRetry: onHealthy });
    try {
      for await (const text of transport.read({ path, query: { after: cursor, tree }, waits: true, signal })) {
        parser.feed(text);
        for (const { event, data } of events.splice(0)) {
          onHealthy();
          if (event === 'ended') {
            const { code, message } = transport.parse<MusterError>(data);
            throw new MusterError(code, { status: 410, retryable: false }, message);
          }
          const entry = transport.parse<StreamEntry>(data);
          signal?.throwIfAborted();
          cursor = entry.cursor;
          yield entry;
          if (entry.type === 'end') return;
        }
      }
      // Status 204: `after` is the end.
      if (cursor === 'end') return;
    } catch (error) {
      failure = error;
    }
    await pause(failure);
  }
}
