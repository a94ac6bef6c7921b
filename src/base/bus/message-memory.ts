// Makes consumers take turns with large messages, since a prefetch bounds only their number.
//
// Invariant: a consumer's messages start in their order, and within its share of what the others have left. One that
// has none in progress may always start one, so a consumer that waits for another's work cannot block it.
import { compressionOf } from '../json/body.js';
import { defaultCapacity, SHARE } from '../process/memory-budget.js';
import type { Bus, IncomingMessage } from './port.js';

/** An upper estimate, for a run of minimal tasks. It limits only the concurrency. */
const COST_OF_UNREAD_BYTE = 60;
/** The highest ratio that deflate achieves. */
const MAX_COMPRESSION = 1032;

export const costOfMessage = (message: IncomingMessage): number =>
  message.body.length * COST_OF_UNREAD_BYTE * (compressionOf(message) === undefined ? 1 : MAX_COMPRESSION);

interface Account {
  used: number;
  readonly waiting: { readonly cost: number; readonly start: () => void }[];
}

export class MessageMemory {
  readonly #capacity: number;
  readonly #accounts = new Map<string, Account>();
  #used = 0;

  /** `capacity`: in bytes. */
  constructor(capacity = defaultCapacity()) {
    this.#capacity = capacity;
  }

  /** Calls `work`, which parses the message, synchronously if there is room. */
  run<T>(consumer: string, message: IncomingMessage, work: () => Promise<T>): Promise<T> {
    const cost = Math.min(costOfMessage(message), Math.floor(this.#capacity * SHARE));
    const account = this.#accounts.getOrInsert(consumer, { used: 0, waiting: [] });
    const perform = async (): Promise<T> => {
      try {
        return await work();
      } finally {
        this.#charge(account, -cost);
        this.#startWaiting();
      }
    };
    if (account.waiting.length > 0 || !this.#fits(account, cost))
      return new Promise((resolve) => account.waiting.push({ cost, start: () => resolve(perform()) }));
    this.#charge(account, cost);
    return perform();
  }

  #fits({ used }: Account, cost: number): boolean {
    return used === 0 || used + cost <= (this.#capacity - (this.#used - used)) * SHARE;
  }

  #charge(account: Account, cost: number): void {
    account.used += cost;
    this.#used += cost;
  }

  #startWaiting(): void {
    for (const account of this.#accounts.values())
      while (account.waiting.length > 0 && this.#fits(account, account.waiting[0]!.cost)) {
        const { cost, start } = account.waiting.shift()!;
        this.#charge(account, cost);
        start();
      }
  }
}

const memories = new WeakMap<Bus, MessageMemory>();

/** Shared by all consumers of a bus. */
export function messageMemory(bus: Bus): MessageMemory {
  if (!memories.has(bus)) memories.set(bus, new MessageMemory());
  return memories.get(bus)!;
}
