// Decides whether a wait has ended, how, and when. Pure functions of the history and of what the stores returned.
import { errorMessage, propertyOf } from '../../../base/errors/record.js';
import { isoTime } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import { type TaskCycle, taskCycleText } from '../../queue/submit/rules/cycle.js';
import { WaitCycle, WaitTimeout } from '../../queue/task/errors.js';
import { APPROVAL, EVENT, REFUSAL } from '../../queue/task/rules/reserved-keys.js';
import type { StoredAnswer } from '../../tasks/rules/approvals.js';
import {
  type Asked,
  type Entry,
  type MessageEntry,
  type Numbered,
  questionOf,
  type WaitEntry,
} from '../histories/history.js';
import type { Progress } from '../histories/progress/progress.js';
import { failedWith } from './failures.js';
import type { ApprovalStep, Completion, Step, WaitStep } from './step.js';
import { shownQuestion } from './waits.js';

/** A wait that is in the history, and that the code of this attempt has reached. */
export interface OpenWait {
  readonly step: WaitStep;
  readonly entry: Numbered<WaitEntry>;
}

/** The place of a completion in the history. */
export interface Order {
  /** Its recorded time, which is not before its wait began. */
  readonly at: number;
  readonly happenedAt: number;
  readonly position: number;
}

export const byOrder = (a: Order, b: Order): number =>
  a.at - b.at || a.happenedAt - b.happenedAt || a.position - b.position;

export function orderOf({ entry }: Pick<OpenWait, 'entry'>, { at, position }: Omit<Completion, 'end'>): Order {
  return { at: Math.max(at, entry.at), happenedAt: at, position: position ?? entry.number };
}

/** The keys among the effects of a task under which a wait may be answered. */
export function answerKeys({ step }: OpenWait): string[] {
  if (step.kind === 'approval') return [`${APPROVAL}:${step.key}`, `${REFUSAL}:${step.key}`];
  // Format 1 stores events there.
  return step.kind === 'event' && step.inbox === undefined ? [`${EVENT}:${step.name}`] : [];
}

/** Whether a completion at time `at` ends the wait before its time limit does. */
export const isInTime = ({ entry }: OpenWait, at: number): boolean => at <= (entry.until ?? at);

/** How a wait ends when its time limit expires. undefined: the limit has not expired. */
export function expiry({ step, entry }: OpenWait, now: number): Completion | undefined {
  const { until: at, asked, target } = entry;
  if (at === undefined || at > now) return undefined;
  if (step.kind === 'approval')
    return { at, end: { output: false, asked: asked!, decision: { outcome: 'expired', at: isoTime(at) } } };
  if (step.kind !== 'task') return { at, end: {} };
  return { at, end: failedWith(WaitTimeout(target!, Number(step.limit), 'This handler continues without it.')) };
}

export function ofMessage(message: Numbered<MessageEntry>): Completion {
  const { at, number, data, to, untrusted } = message;
  return {
    at,
    position: number,
    end: { output: data, ...(to === 'inbox' && { message: number }), ...(untrusted && { untrusted }) },
  };
}

/** Waits that end within this time end together. */
const SAME_MOMENT_MS = 1000;

/**
 * The entries that give an unread message to an expired wait for it, among the waits for messages with which the code
 * ended. `steps`: in the order in which the code began them.
 */
export function lateMessage(steps: readonly Step[], progress: Progress): Entry[] | undefined {
  const lastAt = [...progress.steps.values()].at(-1)?.at ?? 0;
  for (const step of steps.toReversed()) {
    if (step.kind !== 'event' || step.inbox === undefined) break;
    const { kind, name } = step;
    const recorded = progress.steps.get(name);
    const [message] = progress.messages.unread(step.inbox);
    if (recorded?.message !== undefined) break;
    if (recorded === undefined || message === undefined) continue;
    // The workflow continued to wait after this expiry, so the message is simply late.
    if (lastAt - (recorded.at ?? 0) > SAME_MOMENT_MS) continue;
    const { at, end } = ofMessage(message);
    const ms = Math.max(0, (recorded.ms ?? 0) + at - (recorded.at ?? at));
    return [
      { kind: 'repeat', names: [name] },
      { kind, name, ...end, at, ms },
    ];
  }
  return undefined;
}

/** `values`: the effects of the task, by key. */
export function ofEvent(wait: OpenWait, { messages }: Progress, values: Values): Completion | undefined {
  const message = messages.events.get(wait.step.name);
  if (message !== undefined) return ofMessage(message);
  const [format1] = answerKeys(wait).map((key) => values.get(key));
  // Such an event has no time, and counts as the earliest.
  return format1 === undefined ? undefined : { at: 0, end: { output: JSON.parse(format1) } };
}

type Values = ReadonlyMap<string, string | undefined>;

/** 'void': the decision is for a different question, or its data is invalid. Approval must be requested again. */
export function ofApproval(wait: OpenWait, { messages }: Progress, values: Values): Completion | 'void' | undefined {
  const { key } = wait.step as ApprovalStep<unknown>;
  const [approval, refusal] = answerKeys(wait).map((each) => values.get(each));
  const copy = messages.answers.get(key);
  const copied =
    copy !== undefined && copy.number > wait.entry.number ? ofAnswer(wait, copy.text, !copy.isRefusal) : undefined;
  const stored = approval ?? refusal;
  // The copy of a void answer can reach the history after the approval was requested again. It must not hide the next one.
  if (stored === undefined || (copied !== undefined && copied !== 'void')) return copied;
  return ofAnswer(wait, stored, approval !== undefined);
}

function ofAnswer(wait: OpenWait, text: string, isApproved: boolean): Completion | 'void' {
  const step = wait.step as ApprovalStep<unknown>;
  const { at, by, note, data, asked: shown } = JSON.parse(text) as StoredAnswer;
  const asked = wait.entry.asked!;
  const isSame = (shown?.question ?? undefined) === questionOf(asked) && (shown?.risk ?? undefined) === asked.risk;
  if (shown !== undefined && !isSame) return 'void';
  if (isApproved && rejectionOf(step, data) !== undefined) return 'void';
  const decision = {
    outcome: isApproved ? 'approved' : 'refused',
    ...(by !== undefined && { by }),
    at: isoTime(at),
    ...(note !== undefined && { comment: note }),
    ...(data !== undefined && { data: data as never }),
  } as const;
  return { at, end: { output: isApproved, asked, decision } };
}

/** Why the schema rejects the data of an approval. A schema that cannot run rejects nothing, and fails the code. */
export function rejectionOf({ schema }: ApprovalStep<unknown>, data: unknown): string | undefined {
  try {
    if (schema !== undefined) validate(schema, data, 'The data');
    return undefined;
  } catch (error) {
    return propertyOf(error, 'code') === 'INVALID_INPUT' ? shownQuestion(errorMessage(error)) : undefined;
  }
}

/** After this many answers to a question that has then changed, it is not asked again. */
export const MAX_CHANGES = 3;

/** Whether a request for approval is the recorded one. Format 1 does not record what was asked. */
export function isSameRequest(recorded: Asked | undefined, asked: Asked): boolean {
  const fields = ['capability', 'question', 'digest', 'risk'] as const;
  return recorded === undefined || fields.every((field) => recorded[field] === asked[field]);
}

/** The task for which the first task of a cycle waits. */
export const awaitedIn = (cycle: TaskCycle): string => (cycle[1] ?? cycle[0]!)[0];

/** `cycles`: the waits for which the store refused to suspend this task, since they would deadlock. */
export function ofCycle({ entry }: OpenWait, cycles: readonly TaskCycle[], now: number): Completion | undefined {
  const circle = entry.until === undefined && cycles.find((each) => awaitedIn(each) === entry.target);
  if (!circle) return undefined;
  return { at: now, end: failedWith(WaitCycle(entry.target!, taskCycleText(circle), { details: { circle } })) };
}
