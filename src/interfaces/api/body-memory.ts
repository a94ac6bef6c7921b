// Bounds the memory that request bodies occupy in one API process.
//
// Invariant: a body is charged before it is buffered and again before it is parsed, and the charges never exceed the
// capacity. A caller gets only a share of what the others have left, so it cannot lock them out.
import { BodyMemoryFull } from '../../base/errors/http-errors.js';
import { SHARE } from '../../base/process/memory-budget.js';
import { BodyExceedsMemory } from '../../core/data/values/errors.js';

/** A signed body is only buffered until it is verified. Each chunk is an object of its own. */
export const costOfUnverified = (chunk: Buffer): number => chunk.length + 512;

/** Small bodies have a larger share, so that an agent's results do not displace its own heartbeats. */
const SMALL_SHARE = 0.9;
const MAX_SMALL_COST = 262_144;
/** All callers without credentials together get this part of a caller's share. */
const ANONYMOUS_PART = 0.5;
/** Larger signed bodies are processed one at a time, since their senders may not retry after a refusal. */
const MAX_CONCURRENT_COST = 1_048_576;

/** The memory of one request. */
export interface BodyAccount {
  /** Throws PAYLOAD_TOO_LARGE if a body of this cost would not fit even into an idle process. */
  requireFit(cost: number): void;
  /** Throws like requireFit(), or OVERLOADED if the memory is in use. */
  charge(cost: number): void;
  /** Moves the charges to a caller that has proved its identity with the body. A large body first waits its turn. */
  identify(caller: string): Promise<void>;
  /** Releases the charges and the turn without waiting for the holders. */
  release(): void;
  /** Returns a function to call once. The charges are released when every holder has called its function. */
  hold(): () => void;
}

export class BodyMemory {
  readonly #capacity: number;
  readonly #byCaller = new Map<string | undefined, number>();
  #used = 0;
  #lastTurn = Promise.resolve();

  /** `capacity`: in bytes. */
  constructor(capacity: number) {
    this.#capacity = capacity;
  }

  /** `given`: undefined for a caller without credentials. */
  open(given: string | undefined): BodyAccount {
    let [caller, charged, holders] = [given, 0, 0];
    const part = (): number => (caller === undefined ? ANONYMOUS_PART : 1);
    const requireFit = (cost: number): void => {
      const limit = this.#capacity * SHARE * part();
      if (cost > limit) throw BodyExceedsMemory(cost, limit);
    };
    let endTurn: (() => void) | undefined;
    const release = (): void => {
      this.#add(caller, -charged);
      charged = 0;
      endTurn?.();
    };
    return {
      requireFit,
      release,
      charge: (cost) => {
        requireFit(charged + cost);
        const own = this.#byCaller.get(caller) ?? 0;
        const leftByOthers = this.#capacity - (this.#used - own);
        if (own + cost > leftByOthers * part() * (charged + cost <= MAX_SMALL_COST ? SMALL_SHARE : SHARE)) {
          // Its chunks are dropped. Until its response is sent, its charges would get concurrent bodies refused too.
          if (caller === undefined) release();
          throw BodyMemoryFull();
        }
        charged += cost;
        this.#add(caller, cost);
      },
      identify: async (known) => {
        if (charged > MAX_CONCURRENT_COST) {
          const previous = this.#lastTurn;
          this.#lastTurn = new Promise((resolve) => {
            endTurn = resolve;
          });
          await previous;
        }
        this.#add(caller, -charged);
        caller = known;
        this.#add(caller, charged);
      },
      hold: () => {
        holders += 1;
        return () => {
          holders -= 1;
          if (holders === 0) release();
        };
      },
    };
  }

  #add(caller: string | undefined, cost: number): void {
    const own = (this.#byCaller.get(caller) ?? 0) + cost;
    if (own === 0) this.#byCaller.delete(caller);
    else this.#byCaller.set(caller, own);
    this.#used += cost;
  }
}
