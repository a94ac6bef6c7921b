// Releases the tasks that the store withholds for circuit breakers, so that a fleet without a manager recovers too.

import { reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { KnownBreakers } from './known.js';
import { isFleetWide } from './rules.js';

/** A manager, if there is one, usually acts first. */
const AFTER_CHANGE_MS = 100;
/** The poll interval while a probe is due. */
const POLL_MS = 1000;

export interface GateWatchDeps {
  readonly known: KnownBreakers;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly release: () => Promise<void>;
}

/** Calls `release` after a fleet-wide breaker has closed, and repeatedly while the probe of one is due. */
export function watchGates({ known, clock, emitter, release }: GateWatchDeps): Cancel {
  const open = new Set<string>();
  let timer: { readonly at: number; readonly cancel: Cancel } | undefined;
  let isStopped = false;
  const schedule = (ms: number | undefined): void => {
    if (ms === undefined || isStopped) return;
    const at = clock.monotonic() + ms;
    if (timer !== undefined && timer.at <= at) return;
    timer?.cancel();
    timer = { at, cancel: clock.after(ms, poll) };
  };
  const scheduleProbe = (name: string, minMs: number): void => {
    const ms = known.triedIn(name);
    schedule(ms === undefined ? undefined : Math.max(minMs, ms + AFTER_CHANGE_MS));
  };
  const poll = (): void => {
    timer = undefined;
    for (const name of open) scheduleProbe(name, known.triedIn(name) === 0 ? POLL_MS : 0);
    release().catch((error) => {
      if (!isStopped) reportFailure(emitter, 'breakers', error);
      schedule(POLL_MS);
    });
  };
  const unsubscribe = known.onChange((name) => {
    if (!isFleetWide(name)) return;
    if (known.isOpen(name)) open.add(name);
    else open.delete(name);
    scheduleProbe(name, 0);
  });
  return () => {
    isStopped = true;
    unsubscribe();
    timer?.cancel();
  };
}
