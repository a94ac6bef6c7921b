// Reads the stream of a task from server-sent events.
//
// Invariant: however often the connection breaks, the caller gets each entry once, in order.
import { MusterError } from '../../base/errors/muster-error.js';
import type { StreamEntry, StreamOptions } from '../../core/queue/output/contract.js';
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
    let rest = '';
    try {
      for await (const text of transport.read({ path, query: { after: cursor, tree }, waits: true, signal })) {
        const events = (rest + text).split('\n\n');
        rest = events.pop()!;
        for (const event of events) {
          // Not `.`, which stops at U+2028.
          const data = /(?:^|\n)data: ([^\n]*)/.exec(event)?.[1];
          // Even the opening event shows that the API is healthy. A proxy may end the stream before its first keep-alive.
          pause = transport.backoff({ path, waits: true, signal });
          if (data === undefined) continue;
          if (event.startsWith('event: ended')) {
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
