// Polls for changes. Most changes are notified by Redis, which triggers checkNow(), but a disconnect loses
// notifications.
import { repeat } from '../../../base/async/service.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter, Wants } from '../../emitter.js';

const POLL_MS = 30_000;
/** The delay of a second check after a reconnect, by which time the subscriber connection has recovered too. */
const RECONNECTED_MS = 3000;

export interface Watch {
  start(): void;
  stop(): void;
  /** Checks immediately, or after the check in progress. */
  checkNow(): void;
}

interface WatchDeps {
  readonly ports: { readonly clock: Clock };
  readonly emitter: Emitter;
}

/** Runs one check at a time. Also checks as soon as Redis recovers from an outage. */
export function watch(name: string, check: () => Promise<void>, { ports, emitter }: WatchDeps): Watch {
  let nextMs: number | undefined;
  const turn = async (): Promise<number | undefined> => {
    nextMs = undefined;
    await check();
    return nextMs;
  };
  const loop = repeat(name, turn, { clock: ports.clock, emitter, everyMs: POLL_MS });
  const checkNow = (): void => {
    nextMs = 0;
    loop.runNow();
  };
  const isBack: Wants = (event, data) => event === 'store.state' && 'state' in data && data.state === 'ready';
  let off = (): void => undefined;
  return {
    start() {
      off = emitter.on(() => {
        checkNow();
        nextMs = RECONNECTED_MS;
      }, isBack);
      void loop.start();
    },
    stop() {
      off();
      void loop.stop();
    },
    checkNow,
  };
}
