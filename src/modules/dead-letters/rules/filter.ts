// Decides which dead letters match a filter.

import { agentOf } from '../../../base/instances.js';
import type { DeadLetter } from '../../../core/queue/dead-letters/contract.js';
import type { LabelFilter } from '../../../core/tasks/views/list.js';

/** All conditions that are given must match. */
export interface LetterFilter {
  readonly ids?: readonly string[];
  readonly capability?: string;
  readonly subscription?: string;
  readonly tenant?: string;
  readonly reason?: string;
  /** A fingerprint, or a prefix of one. */
  readonly fingerprint?: string;
  /** Time of death in ms, inclusive. */
  readonly since?: number;
  readonly until?: number;
  /** At least this many attempts. */
  readonly attempts?: number;
  /**
   * A case-insensitive substring of the error, the body or the agent name. For messages without a task, only the start
   * of the body is searched.
   */
  readonly text?: string;
  /** The labels that it must have. null matches any value. */
  readonly labels?: LabelFilter;
  /** Only the work that the message or submission with this id has started, and that message itself. */
  readonly sourceId?: string;
  readonly task?: string;
  readonly run?: string;
  /** An agent, or one of its instances. */
  readonly agent?: string;
  readonly version?: string;
  /** true: only messages without a known task. false: only dead tasks. */
  readonly unreadable?: boolean;
}

/** The ids that select a dead letter. */
export const namesOf = ({ id, task, published_as }: DeadLetter): string[] =>
  [id, task, published_as?.id].filter((name) => name !== undefined);

/** `labels` and `sourceId` need the store; see pagesOf(). */
export function matches(letter: DeadLetter, filter: Omit<LetterFilter, 'labels' | 'sourceId'>): boolean {
  const { ids, capability, reason, fingerprint, since, until, attempts, text, task, run, agent, version } = filter;
  const died = since === undefined && until === undefined ? 0 : Date.parse(letter.died_at);
  return (
    (ids === undefined || namesOf(letter).some((name) => ids.includes(name))) &&
    (capability === undefined || letter.capability === capability) &&
    (filter.subscription === undefined || letter.subscription === filter.subscription) &&
    (filter.tenant === undefined || letter.tenant === filter.tenant) &&
    (reason === undefined || letter.reason === reason) &&
    (fingerprint === undefined || letter.fingerprint.startsWith(fingerprint)) &&
    (since === undefined || died >= since) &&
    (until === undefined || died <= until) &&
    (attempts === undefined || letter.attempts >= attempts) &&
    (task === undefined || letter.task === task) &&
    (run === undefined || letter.run === run) &&
    (agent === undefined || isInstanceOf(letter.agent, agent)) &&
    (version === undefined || letter.agent_version === version) &&
    (filter.unreadable === undefined || (letter.task === undefined) === filter.unreadable) &&
    (text === undefined || containsText(letter, text.toLowerCase()))
  );
}

function isInstanceOf(instance: string | undefined, agent: string): boolean {
  if (instance === undefined) return false;
  return instance === agent || agentOf(instance) === agent;
}

/** Whether the indexed fields of a dead letter contain `text`, which must be lower case. */
export function containsText({ error, excerpt, agent, message_id, id }: DeadLetter, text: string): boolean {
  return [error.code, error.message, error.stack, excerpt, agent, message_id, id].some((part) =>
    part?.toLowerCase().includes(text),
  );
}
