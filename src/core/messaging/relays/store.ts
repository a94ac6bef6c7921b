// Lets any process ask the relays whether a task waits in an outbox. Only managers need access to the application's
// databases, so the questions and answers pass through this store.
import type { WaitingTask } from '../../ports/outbox.js';

/** A question or an answer that has not been read by then is deleted. */
export const EXCHANGE_MS = 10_000;
/** A database whose relay has not run for this long is no longer in use. */
export const FORGOTTEN_MS = 86_400_000;

export interface Question {
  /** Unique. */
  readonly name: string;
  readonly ids: readonly string[];
}

export interface Relay {
  readonly database: string;
  /** The time since its last announcement. */
  readonly silentMs: number;
}

/** Methods reject with STORE_UNAVAILABLE. */
export interface RelayStore {
  /** Records that a relay can read this database now. */
  announce(database: string): Promise<void>;
  /** Empty if the installation has no outbox. */
  list(): Promise<readonly Relay[]>;
  ask(database: string, question: Question): Promise<void>;
  /** Removes the oldest questions. */
  takeQuestions(database: string, limit: number): Promise<readonly Question[]>;
  answer(question: string, waiting: readonly WaitingTask[]): Promise<void>;
  findAnswer(question: string): Promise<readonly WaitingTask[] | undefined>;
}

/** `announced`: the time of each database's last announcement. */
export function relaysAt(now: number, announced: Iterable<readonly [string, number | string]>): Relay[] {
  const relays = Array.from(announced, ([database, at]) => ({ database, silentMs: now - Number(at) }));
  return relays.filter(({ silentMs }) => silentMs < FORGOTTEN_MS);
}
