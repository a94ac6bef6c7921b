// Records in the journal that an approval has expired, or that the schema has rejected its data. No approver's call can.
import { inBackground } from '../../../base/async/service.js';
import { decisionAbout } from '../../tasks/approvals/decision.js';
import { questionOf, type WaitEntry } from '../histories/history.js';
import type { Host } from './host.js';

/** The history has the authoritative record, so the workflow does not wait for this one. */
export function recordLapse(host: Host, wait: WaitEntry, lapse: 'expired' | 'rejected', reason: string): void {
  const { ports, emitter } = host.client.instance;
  const record = async (): Promise<void> => {
    const given = { by: 'muster', action: 'task.refuse', object: host.id, reason, details: { lapse } } as const;
    // The id makes a repeated record count once.
    const decision = { ...(await decisionAbout(ports, host.id, given)), id: `${host.id} ${wait.at} ${lapse}` };
    const asked = { question: questionOf(wait.asked) ?? null, risk: wait.asked?.risk ?? null };
    await ports.journal.decide({ decision, key: wait.target, asked });
  };
  inBackground(emitter, 'record the end of an approval', record());
}
