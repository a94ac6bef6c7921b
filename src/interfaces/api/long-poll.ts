// Long polling: a request waits for a result until a timeout, or until the client disconnects.
import { z } from 'zod';
import type { Call } from './route.js';

/** Under a minute, because some proxies close connections that are idle for that long. */
const MAX_WAIT_S = 55;

export const waitQuery = {
  wait: z.coerce
    .number()
    .min(0)
    .max(MAX_WAIT_S)
    .default(0)
    .meta({ description: 'Seconds to wait for the result. 0 returns immediately.' }),
};

/** The result of `work`, or undefined after `seconds`, at which point the signal passed to `work` aborts. */
export async function longPoll<T>(
  { client, signal }: Pick<Call, 'client' | 'signal'>,
  seconds: number,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T | undefined> {
  const { clock } = client.instance.ports;
  const controller = new AbortController();
  const end = (): void => controller.abort(ENDED);
  const cancel = clock.after(seconds * 1000, end);
  signal.addEventListener('abort', end, { once: true });
  if (signal.aborted) end();
  try {
    return await work(controller.signal);
  } catch (error) {
    if (error === ENDED) return undefined;
    throw error;
  } finally {
    cancel();
    signal.removeEventListener('abort', end);
  }
}

const ENDED = Symbol('the wait has ended');
