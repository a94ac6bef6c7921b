// Decisions: the journal entries that say who approved or refused what. The script that applies a decision adds it to
// the outbox, together with the question that it answers, and the journal takes it from there.
import { z } from 'zod';
import { clip } from '../../base/clip.js';
import { redactLabels, redactPayload, redactText } from '../../base/telemetry/redact.js';
import type { NewJournalEntry } from './entry.js';

/** append.lua receives this list. */
export const DECISION_ACTIONS = [
  'task.approve',
  'task.refuse',
  'task.skip',
  'task.complete',
  'budget.raise',
  'session.approve',
  'session.reject',
] as const;

/** These are not decisions, but a login with a grant of schedules records them through the same outbox. */
export const SCHEDULE_ACTIONS = [
  'schedule.add',
  'schedule.put',
  'schedule.pause',
  'schedule.resume',
  'schedule.run',
  'schedule.remove',
] as const;

/** Longer questions, inputs and answers are truncated. */
const MAX_TEXT = 16_000;

const decision = z.object({
  /** Random, and unique to the call that decides. */
  id: z.string(),
  actor: z.string(),
  /** The outbox admits no other action, because agents can write to it. */
  action: z.enum([...DECISION_ACTIONS, ...SCHEDULE_ACTIONS]),
  object: z.string(),
  reason: z.string().optional(),
  details: z.record(z.string(), z.unknown()),
  /** Further details, if the approval was required to start the task. */
  ifStart: z.record(z.string(), z.unknown()).optional(),
});
export type Decision = z.infer<typeof decision>;

/** One call may answer several approvals of a handler. Each has its own `key`. */
export const pendingDecision = z.object({
  decision,
  key: z.string().optional(),
  asked: z.object({ question: z.string().nullable(), risk: z.number().nullable() }).optional(),
});
export type PendingDecision = z.infer<typeof pendingDecision>;

/** The person or program that decides. */
export interface Decider {
  /** The actor that the journal records. */
  readonly by: string;
  /** The label of the caller's API key, or the user name in the caller's token. */
  readonly byLabel?: string | undefined;
}

/** The work that a decision is about. */
export interface Subject {
  readonly id: string;
  readonly run: string;
  readonly root?: string | undefined;
  readonly capability: string;
  readonly tenant?: string | undefined;
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

export function detailsOf({ byLabel }: Decider, subject: Subject | undefined): Decision['details'] {
  if (subject === undefined) return { actor_label: byLabel };
  const { id, run, root = run, capability, tenant, labels = {} } = subject;
  const shown = Object.keys(labels).length === 0 ? undefined : redactLabels(labels);
  return { task: id, root, capability, tenant, labels: shown, actor_label: byLabel };
}

/** A JSON value as the journal records it: without secrets, and as a truncated string if it is large. */
export function recordable(value: unknown): unknown {
  const redacted = redactPayload(value);
  const json = JSON.stringify(redacted) ?? '';
  return json.length <= MAX_TEXT ? redacted : clip(json, MAX_TEXT);
}

export const idOf = ({ decision, key = '' }: PendingDecision): string => `${decision.id}:${key}`;

export function entryOf({ decision, key, asked }: PendingDecision): NewJournalEntry {
  const { actor, action, object, reason, details, ifStart } = decision;
  const { question = null, risk = null } = asked ?? {};
  return {
    actor,
    action,
    object,
    ...(reason !== undefined && { reason }),
    outcome: 'done',
    details: {
      ...(key === undefined ? ifStart : { key }),
      ...(question !== null && { question: clip(redactText(question), MAX_TEXT) }),
      ...(risk !== null && { risk }),
      ...details,
    },
  };
}

export const isDecision = ({ action, outcome, details }: NewJournalEntry): boolean =>
  (DECISION_ACTIONS as readonly string[]).includes(action) && outcome === 'done' && details?.no_effect !== true;

/** The tenant and labels of the work that an entry is about. */
export function ownerOf({ details: { tenant, labels } = {} }: NewJournalEntry): Pick<Subject, 'tenant' | 'labels'> {
  return {
    tenant: typeof tenant === 'string' ? tenant : undefined,
    labels: typeof labels === 'object' && labels !== null ? (labels as Record<string, string>) : undefined,
  };
}
