// Which records are outcomes, and who may read them. Pure functions.
import { clip } from '../../../base/clip.js';
import { redactText } from '../../../base/telemetry/redact.js';
import { CALLER_LABEL } from '../../ports/exposure/contract.js';
import { CONVERSATION_LABEL, RULE } from '../../ports/reserved-names.js';
import { REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { Task } from '../../tasks/contract.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import type { RecentOutcome } from './contract.js';

const MAX_TEXT = 600;
const MAX_CODE = 100;
/** Secrets are redacted before a string is cut, since a part of one may be unrecognizable. This bounds that work. */
const MAX_REDACTED = 20_000;

export type Reader = Pick<Task, 'capability' | 'tenant' | 'labels' | 'untrusted'>;

/** The labels that separate the users of one tenant: the caller of an exposed capability, and the chat. */
export const PRIVATE_LABELS = [CALLER_LABEL, CONVERSATION_LABEL] as const;

/** Invariant: a reader receives nothing from a task that this rejects. `untrusted`: see OutcomeOptions. */
export function mayRead(reader: Reader, task: Task, untrusted: boolean | undefined): boolean {
  return (
    task.tenant === reader.tenant &&
    PRIVATE_LABELS.every((label) => task.labels?.[label] === reader.labels?.[label]) &&
    (task.untrusted === undefined || (untrusted ?? task.untrusted.source === reader.untrusted?.source))
  );
}

/** An outcome without its task. `at`: Unix ms. */
export type Lesson = Pick<RecentOutcome, 'kind' | 'text' | 'code' | 'question'> & { readonly at: number };

/** A task that was cancelled, or that ended because of its dependency, says nothing about its capability. */
export const hasEndedBadly = ({ status, reason }: Task): boolean =>
  status === 'dead' ? reason !== 'dependency_failed' : status === 'cancelled' && reason === 'refused';

export function lessonOfEnd(task: Task): Lesson | undefined {
  if (!hasEndedBadly(task)) return undefined;
  const { code = 'ERROR', message = '' } = task.error ?? {};
  const at = Date.parse(task.finished_at!);
  const text = shown(message);
  return task.status === 'dead'
    ? { kind: 'failed', at, text, code: clip(code, MAX_CODE) }
    : { kind: 'refused', at, text };
}

/** Muster's own approvals, of budgets and untrusted tasks, have keys that begin with '#'. */
export const isAskedByHandler = (effect: string): boolean => effect[effect.indexOf(':') + 1] !== '#';

/** `effect` is the key of the answer. */
export function lessonOfAnswer(effect: string, { at, note = '', by, asked }: StoredAnswer): Lesson | undefined {
  const kind = effect.startsWith(REFUSAL) ? 'refused' : 'approved';
  if (kind === 'approved' && (note.trim() === '' || by?.startsWith(RULE))) return undefined;
  return { kind, at, text: shown(note), ...(asked?.question && { question: shown(asked.question) }) };
}

const shown = (text: string): string => clip(redactText(text.slice(0, MAX_REDACTED)), MAX_TEXT);
