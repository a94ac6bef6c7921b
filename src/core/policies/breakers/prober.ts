// Reserves the fleet's single probe and renews the lease until the probe ends. Decides locally while Redis is
// unavailable.

import { unlessLate } from '../../../base/async/within.js';
import { TimedOut } from '../../../base/errors/errors.js';
import type { Cancel, Clock, Random } from '../../../base/time/clock.js';
import type { KnownBreakers } from './known.js';
import type { BreakerAnswer, BreakerError, BreakerStore, Probe, ProbeAnswer, ProbeResult } from './redis-store.js';
import { probed, probing } from './rules.js';

/** If Redis does not respond within this time, the decision is made locally. */
const STORE_TIMEOUT_MS = 1000;
/** Without a renewal for this long, another process may send the probe. */
export const PROBE_LEASE_MS = 5000;

export interface ProbeOptions {
  /** Who sends the probe, for the breaker's state. Default: this process. */
  readonly by?: string;
  /**
   * Called before each renewal to check that the probing attempt is still running. Default: renew until the probe ends.
   */
  readonly isRunning?: () => Promise<boolean>;
  /** Called before each renewal. If true, another call may be the probe, and only a success of this one counts. */
  readonly isStuck?: () => Promise<boolean>;
}

export interface ProberDeps {
  readonly store: BreakerStore;
  readonly clock: Clock;
  readonly random: Random;
  readonly instance: string;
  readonly known: KnownBreakers;
  readonly accept: (answer: BreakerAnswer) => void;
}

export class Prober {
  readonly #deps: ProberDeps;
  readonly #renewing = new Set<Cancel>();
  #count = 0;

  constructor(deps: ProberDeps) {
    this.#deps = deps;
  }

  /** Resolves to undefined if no probe is allowed now, or if the breaker is closed. */
  async take(
    name: string,
    { by = this.#deps.instance, isRunning, isStuck }: ProbeOptions = {},
  ): Promise<Probe | undefined> {
    this.#count += 1;
    // The holder is unique per probe, so that a late result is not attributed to a later probe.
    const holder = `${by}#${this.#count}`;
    const answer = await this.#ask(name, holder);
    if (answer.outcome !== 'granted') return undefined;
    let ended = false;
    const end: Probe['end'] = async (result, error) => {
      if (ended) return;
      ended = true;
      cancel();
      await this.end(name, holder, result, error);
      // The reservation had expired, and a later probe had no result. A late success stands in for the next one.
      if (result === 'succeeded' && this.#deps.known.admission(name) === 'probe') {
        if ((await this.#ask(name, holder)).outcome === 'granted') await this.end(name, holder, result);
      }
    };
    const cancel = this.#renew(name, holder, answer.state?.rules.maxOpenMs ?? PROBE_LEASE_MS, async () => {
      if (isRunning !== undefined && !(await isRunning())) await end('released');
      else if (await isStuck?.()) await this.end(name, holder, 'released');
      else return true;
      return false;
    });
    return { holder, end };
  }

  /** Renews the lease until cancelled, for at most `maxMs`, so that a hung call cannot keep the breaker half open. */
  #renew(name: string, holder: string, maxMs: number, isRunning: () => Promise<boolean>): Cancel {
    const { clock, known } = this.#deps;
    const until = clock.monotonic() + maxMs;
    let timer: Cancel = () => undefined;
    let over = false;
    const turn = (): void => {
      if (clock.monotonic() >= until) return;
      timer = clock.after(PROBE_LEASE_MS / 3, () => {
        turn();
        void again();
      });
    };
    const again = async (): Promise<void> => {
      // Another process has ended the probe. Renewing could reserve a new probe by accident.
      if (known.state(name)?.probe?.holder !== holder) return cancel();
      if (!(await isRunning()) || over) return;
      await this.#ask(name, holder);
    };
    turn();
    const cancel = (): void => {
      over = true;
      timer();
      this.#renewing.delete(cancel);
    };
    this.#renewing.add(cancel);
    return cancel;
  }

  /** Stops the renewals: the reservations of running probes expire. */
  stop(): void {
    for (const cancel of this.#renewing) cancel();
  }

  async #ask(name: string, holder: string): Promise<ProbeAnswer> {
    const { store, known, accept } = this.#deps;
    let answer: ProbeAnswer;
    try {
      answer = await this.#withTimeout(store.probe(name, holder, PROBE_LEASE_MS));
    } catch {
      const now = known.now();
      answer = { name, now, ...probing(known.state(name), now, holder, PROBE_LEASE_MS) };
    }
    // Synchronously with a local decision, so that concurrent calls see it.
    accept(answer);
    return answer;
  }

  async end(name: string, holder: string, result: ProbeResult, error?: BreakerError): Promise<void> {
    const { store, random, known, accept } = this.#deps;
    const more = { random: random(), error };
    try {
      accept(await this.#withTimeout(store.probed(name, holder, result, more)));
    } catch {
      const before = known.state(name);
      const now = known.now();
      const after = probed(before, now, holder, result, more) ?? (before === undefined ? {} : { state: before });
      accept({ name, now, ...after });
    }
  }

  #withTimeout<T>(answer: Promise<T>): Promise<T> {
    const late = () => Promise.reject(TimedOut('The breaker store', STORE_TIMEOUT_MS));
    return unlessLate(this.#deps.clock, STORE_TIMEOUT_MS, answer, late);
  }
}
