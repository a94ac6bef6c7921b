// Long polls for the messages that an HTTP agent has not read, and the votes in which it has not voted.

import type { Instance } from '../../app/instance.js';
import { deferred } from '../../base/async/deferred.js';
import { onAbort } from '../../base/async/on-abort.js';
import { toMessageId } from '../../base/names.js';
import type { Cancel } from '../../base/time/clock.js';
import type { Vote } from '../../core/ports/votes/contract.js';
import type { MessageRecord } from '../../modules/collaboration/threads/contract.js';
import { toMessage } from '../../modules/collaboration/threads/records.js';
import type { UnreadCursor } from '../../modules/collaboration/threads/redis-store.js';
import { toVote } from '../../modules/collaboration/votes/client.js';
import type { StoredVote } from '../../modules/collaboration/votes/redis-store.js';

const PAGE_SIZE = 100;

export interface PendingWait {
  /** The ids that the agent already knows. */
  readonly except: ReadonlySet<string>;
  readonly waitMs: number;
  readonly signal?: AbortSignal | undefined;
}

export function awaitMessages(instance: Instance, agent: string, wait: PendingWait): Promise<MessageRecord[]> {
  const { threads } = instance.ports;
  const read = async (): Promise<MessageRecord[]> => {
    for (let after: UnreadCursor | undefined; ;) {
      const { messages, next } = await threads.unread(agent, PAGE_SIZE, after);
      const found = messages.filter(({ thread, number }) => !wait.except.has(toMessageId(thread, number)));
      if (found.length > 0 || next === undefined) return found.map(toMessage);
      after = next;
    }
  };
  return readOrWait(instance, wait, (wake) => threads.onMessage(agent, wake), read);
}

export function awaitVotes(instance: Instance, agent: string, wait: PendingWait): Promise<Vote[]> {
  const { votes } = instance.ports;
  const read = async (): Promise<Vote[]> => {
    for (let after: StoredVote | undefined; ;) {
      const page = await votes.list({ waitingFor: agent, after, limit: PAGE_SIZE });
      const found = page.filter(({ id }) => !wait.except.has(id));
      if (found.length > 0 || page.length === 0) return found.map((vote) => toVote(vote));
      after = page.at(-1);
    }
  };
  return readOrWait(instance, wait, (wake) => votes.onOpened(agent, wake), read);
}

/** Subscribes before it reads, so that nothing falls between the two. A lost notification costs one wait. */
async function readOrWait<T>(
  { ports, ending }: Instance,
  { waitMs, signal }: PendingWait,
  subscribe: (wake: () => void) => Promise<Cancel>,
  read: () => Promise<T[]>,
): Promise<T[]> {
  const { promise: woken, resolve: wake } = deferred<boolean>();
  const end = (): void => wake(false);
  const unsubscribe = await subscribe(() => wake(true));
  const cleanUps = [unsubscribe, ports.clock.after(waitMs, end), onAbort(signal, end), onAbort(ending, end)];
  try {
    const found = await read();
    return found.length === 0 && (await woken) ? await read() : found;
  } finally {
    for (const cleanUp of cleanUps) cleanUp();
  }
}
