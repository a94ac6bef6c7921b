// Runs the audit for the CLI and the HTTP API.

import { recorded } from '../../../core/journal/record.js';
import { indexSyncOf } from '../../dead-letters/dead-letters.js';
import { Audit, type AuditOptions, type AuditReport } from './audit.js';
import type { AuditHost } from './ports.js';

export type { AuditOptions, AuditProgress, AuditReport } from './audit.js';
export type { AuditFinding } from './deps.js';

/** Checks everything stored; see Audit.run. */
export function audit(instance: AuditHost, options: AuditOptions = {}): Promise<AuditReport> {
  const { ports, taskCommands, emitter, config } = instance;
  const { audits: store, tasks, agents, letters, bus, clock, random, names } = ports;
  const common = { tasks, letters, bus, clock, random, names, emitter, prefix: config.MUSTER_PREFIX };
  const repairLetterQueue = (queue: string): Promise<void> => indexSyncOf(instance).repair([queue]);
  const workflows = instance.workflowAudit();
  return Audit.run({ ...common, workflows, store, agents, taskCommands, repairLetterQueue }, options);
}

/** Maximum number of repairs listed in a journal entry. */
const MAX_JOURNAL_FINDINGS = 100;

/** Runs the audit and repairs what is safe to repair. The journal records the repairs and the actor. */
export function repair(
  instance: AuditHost,
  actor: string,
  options: Omit<AuditOptions, 'repair'>,
): Promise<AuditReport> {
  const { ports } = instance;
  const act = { actor, action: 'audit.repair', object: options.run ?? 'everything' };
  return recorded(
    ports,
    act,
    () => audit(instance, { ...options, repair: true }),
    ({ drift, findings }) => {
      const mended = findings.filter((finding) => finding.mended === true);
      const named = mended.slice(0, MAX_JOURNAL_FINDINGS).map(({ subject, what }) => `${subject}: ${what}`);
      return { drift, mended: mended.length, ...(named.length === 0 ? {} : { what: named }) };
    },
  );
}
