// Distinguishes dead processes (SIGKILL) from those that are only reconnecting to Redis, by polling the subscriber
// counts of their Pub/Sub channels. Both agent stores use it.

/**
 * An instance that was seen subscribed is dead after this long without a subscriber, provided that this process stayed
 * connected.
 */
export const GONE_AFTER_MS = 700;
/**
 * The same for an instance that was never seen subscribed, which may be reconnecting after a Redis restart. Longer than
 * the 5 s heartbeat interval.
 */
export const NEVER_SEEN_GONE_AFTER_MS = 7000;

/**
 * After its record has been missing for this long, an instance has learned of it from a heartbeat and claims no more
 * tasks.
 */
export const VANISHED_AFTER_MS = 8000;

interface WatchedProcess {
  seen: boolean;
  /** The first of the consecutive polls that found no subscriber (monotonic, ms). */
  emptySince: number | undefined;
  lease: string;
}

/** How long the ids of dead processes are remembered: a process that only lost its lease returns under the same id. */
const KNOWN_MS = 3_600_000;

export class ProcessWatch {
  #processes = new Map<string, WatchedProcess>();
  /** When each instance was last polled, in ms. */
  readonly #known = new Map<string, number>();
  #present: ReadonlySet<string> = new Set();
  /** When each instance's record disappeared, in ms. */
  readonly #vanished = new Map<string, number>();
  #unbroken = false;
  #prunedAt = 0;

  /**
   * Takes one poll of all instances: each channel's subscriber count, and the stored lease. Returns the dead instances:
   * those without a subscriber in two polls far enough apart, and with no lease renewal in between.
   */
  poll(instances: readonly { instance: string; subscribers: number; lease: string }[], nowMs: number): Set<string> {
    const processes = new Map<string, WatchedProcess>();
    const gone = new Set<string>();
    for (const { instance, subscribers, lease } of instances) {
      const before = this.#processes.get(instance);
      // An instance that is new since the last poll subscribed before it joined, even if it has already died.
      const joined = this.#unbroken && !this.#known.has(instance);
      const watched: WatchedProcess = {
        seen: subscribers > 0 || joined || before?.seen === true,
        emptySince: undefined,
        lease,
      };
      if (subscribers === 0) {
        const since = before?.lease === lease ? before.emptySince : undefined;
        watched.emptySince = since ?? nowMs;
        const enoughMs = watched.seen ? GONE_AFTER_MS : NEVER_SEEN_GONE_AFTER_MS;
        if (since !== undefined && nowMs - since >= enoughMs) gone.add(instance);
      }
      processes.set(instance, watched);
      this.#known.set(instance, nowMs);
    }
    this.#processes = processes;
    this.#unbroken = true;
    this.#recordPresent(new Set(processes.keys()), nowMs);
    if (nowMs - this.#prunedAt > KNOWN_MS) this.#prune(nowMs);
    return gone;
  }

  /**
   * Ms until another poll can prove a previously subscribed instance dead, or undefined if there is no such suspect.
   */
  provenInMs(nowMs: number): number | undefined {
    const due = [...this.#processes.values()]
      .filter(({ seen, emptySince }) => seen && emptySince !== undefined)
      .map(({ emptySince }) => emptySince! + GONE_AFTER_MS - nowMs)
      .filter((ms) => ms > 0);
    return due.length === 0 ? undefined : Math.min(...due);
  }

  #recordPresent(present: ReadonlySet<string>, nowMs: number): void {
    for (const instance of this.#present) if (!present.has(instance)) this.#vanished.set(instance, nowMs);
    for (const instance of present) this.#vanished.delete(instance);
    this.#present = present;
  }

  /**
   * Returns, once each, the instances whose record has been missing for a while. When Redis loses recent writes, it
   * loses instances that had just joined. They may still have claimed tasks, which nothing else would rescue.
   */
  takeVanished(nowMs: number): string[] {
    const taken = [...this.#vanished]
      .filter(([, since]) => nowMs - since >= VANISHED_AFTER_MS)
      .map(([instance]) => instance);
    for (const instance of taken) this.#vanished.delete(instance);
    return taken;
  }

  #prune(nowMs: number): void {
    this.#prunedAt = nowMs;
    for (const [instance, polledAt] of this.#known) if (nowMs - polledAt > KNOWN_MS) this.#known.delete(instance);
  }

  /** Called when this process loses its connection. Others may have lost theirs too, so earlier polls prove nothing. */
  reset(): void {
    this.#processes.clear();
    this.#unbroken = false;
  }
}
