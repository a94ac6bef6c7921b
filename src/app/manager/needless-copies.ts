// Finds the copies of published tasks that an agent has already stored, with one Redis call for all that have arrived
// and without decoding them. That needs the task's id in the property message_id. A copy that is not recognized is
// stored, which changes nothing if its task is known.

import { batched } from '../../base/async/batch.js';
import { reportFailure } from '../../base/async/service.js';
import type { IncomingMessage } from '../../base/bus/port.js';
import { INGEST_PREFETCH } from '../../base/bus/topology.js';
import { messageFingerprint } from '../../core/queue/deliver/envelope.js';
import { asksForReply } from '../../core/queue/replies/request.js';
import type { Instance } from '../instance.js';

/** Returns a test whose calls resolve in their order, and never reject. */
export function needlessCopies({ ports, emitter, backup }: Instance): (copy: IncomingMessage) => Promise<boolean> {
  /** The process that has stored a workflow may have died before it reached PostgreSQL. */
  async function needingBackup(copies: readonly IncomingMessage[]): Promise<ReadonlySet<string>> {
    const keys = new Set<string>();
    if (backup === undefined) return keys;
    for (const key of new Set(copies.map(({ routingKey }) => routingKey)))
      if ((await backup.types.isWorkflow(key.split('.').at(-2) ?? '')) !== false) keys.add(key);
    return keys;
  }

  async function test(copies: readonly IncomingMessage[]): Promise<boolean[]> {
    const ids = copies.map(({ messageId = '' }) => messageId);
    const [stored, excluded] = await Promise.all([ports.tasks.fingerprints(ids), needingBackup(copies)]);
    return copies.map((copy, i) => {
      if (stored[i] === '' || excluded.has(copy.routingKey) || asksForReply(copy)) return false;
      return stored[i] === messageFingerprint(copy, {});
    });
  }

  const testOrKeep = (copies: readonly IncomingMessage[]): Promise<boolean[]> =>
    test(copies).catch((error) => {
      reportFailure(emitter, 'ingest', error);
      return copies.map(() => false);
    });
  return batched(INGEST_PREFETCH, testOrKeep, 1);
}
