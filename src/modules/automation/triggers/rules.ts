// When a trigger submits a task, when it stops, and how loops of triggers end. Pure functions.

import { subscriptionQueue } from '../../../base/bus/topology.js';
import type { Config } from '../../../base/process/config.js';
import { isoTime } from '../../../base/time/clock.js';
import { formatDuration } from '../../../base/time/duration.js';
import { withLimitTexts } from '../../../core/policies/limits/uses.js';
import type { Labels } from '../../../core/tasks/contract.js';
import { MINUTE_MS } from '../../views/throughput/store.js';
import type { CheckedTrigger, EventTrigger, FailureTrigger, Trigger } from './contract.js';
import type { Activity, Receipts, StoredTrigger } from './store.js';

const HOUR_MS = 3_600_000;

export const isEventTrigger = (spec: CheckedTrigger): spec is EventTrigger => 'most_per_minute' in spec;

export const hasEvents = (trigger: StoredTrigger): trigger is StoredTrigger<EventTrigger> =>
  isEventTrigger(trigger.spec);

export const subscriptionOf = ({ spec, queue }: StoredTrigger): string => `trigger.${spec.name}.${queue}`;

/** The queue that a trigger reads: its own for a topic, or that of another application. */
export function queueOf(prefix: string, trigger: StoredTrigger): string | undefined {
  const { when } = trigger.spec;
  if ('queue' in when) return when.queue;
  return 'topic' in when ? subscriptionQueue(prefix, subscriptionOf(trigger)) : undefined;
}

/** GitHub's limit. The limits of tasks apply to the work, which may need only a few fields. */
const MAX_BODY_BYTES = 25 * 2 ** 20;
export const maxBodyBytes = ({ MUSTER_MAX_PAYLOAD }: Config): number => Math.max(MAX_BODY_BYTES, MUSTER_MAX_PAYLOAD);

/** A delivery without an id is never a duplicate. Only its own tries share `token`. */
export const receiptsWithoutId = (token: string): Receipts => ({ keys: [token], keepMs: 60_000 });

/**
 * The messages of another application's queue exist nowhere else, so a filter drops them only on request. A stored
 * delivery was accepted by an earlier definition, so a later one never drops it.
 */
export const keepsUnmatched = (
  { when }: EventTrigger,
  { isAccepted = false }: { isAccepted?: boolean } = {},
): boolean => ('queue' in when ? when.unmatched !== 'drop' : isAccepted);

export const RETIRED = 'the trigger was removed or given another topic while the event waited';

export const REFILTERED = "the trigger's filter was changed while the event waited";
/** How long an event waits in the queue of a trigger. */
const MAX_WAIT_MS = 30 * 24 * HOUR_MS;

/** The earlier filters of a trigger that gets the definition `next` at `now`. */
export function earlierFilters(
  before: StoredTrigger | undefined,
  next: CheckedTrigger,
  now: number,
): StoredTrigger['earlier'] {
  const when = before?.spec.when;
  if (when === undefined || !('topic' in when) || !('topic' in next.when) || when.topic !== next.when.topic)
    return undefined;
  const kept = before!.earlier?.filter(({ until }) => until > now - MAX_WAIT_MS);
  return JSON.stringify(when.match) === JSON.stringify(next.when.match)
    ? kept
    : [...(kept ?? []), { match: when.match, until: now }];
}

/** A trigger on `#` would otherwise react to its own deliveries. */
export const OF_DELIVERIES: readonly string[] = ['trigger.fired', 'trigger.failed'];

export type WatchedTrigger = StoredTrigger<FailureTrigger>;
export const isWatched = (trigger: StoredTrigger): trigger is WatchedTrigger => !isEventTrigger(trigger.spec);

/** The labels of a webhook's or event's work: its trigger, and the triggers whose work caused the event. */
export const TRIGGER_LABEL = 'trigger';
export const CAUSES_LABEL = 'trigger_causes';
/** Replaces TRIGGER_LABEL on a stored delivery, so that a list of a trigger's work has only work. */
export const DELIVERY_LABEL = 'trigger_delivery';
/** The maximum length of a label. */
const MAX_CAUSES_CHARS = 256;

export const labelsOf = (name: string, causes: readonly string[]): Labels => ({
  [TRIGGER_LABEL]: name,
  ...(causes.length > 0 && { [CAUSES_LABEL]: causes.join(' ') }),
});

export function labelsOfDelivery(name: string, causes: readonly string[]): Labels {
  const { [TRIGGER_LABEL]: _, ...rest } = labelsOf(name, causes);
  return { [DELIVERY_LABEL]: name, ...rest };
}

/** The triggers that led to a task with these labels, oldest first. */
export const causesOf = (labels: Labels = {}): string[] =>
  [labels[CAUSES_LABEL], labels[TRIGGER_LABEL] ?? labels[DELIVERY_LABEL]].flatMap((names) => names?.split(' ') ?? []);

/** Each trigger appears at most once in a chain of causes, so every chain ends. */
export function loopProblem(name: string, causes: readonly string[]): string | undefined {
  if (causes.includes(name)) return `the trigger's own work caused it (${[...causes, name].join(' -> ')})`;
  if (causes.join(' ').length > MAX_CAUSES_CHARS) return `a chain of ${causes.length} triggers caused it`;
  return undefined;
}

/** 'hold': the task that it submitted has not ended. */
export type Step = 'fire' | 'hold' | 'stop';

/** What to do now that the condition holds. */
export function stepOf({ spec, firings, lastTask, endedAt, stoppedAt }: WatchedTrigger, now: number): Step {
  if (stoppedAt !== undefined || (lastTask !== undefined && endedAt === undefined)) return 'hold';
  return recent(firings, now).length >= spec.most_per_hour ? 'stop' : 'fire';
}

const recent = (firings: readonly number[], now: number): number[] => firings.filter((at) => at > now - HOUR_MS);

/** The state after the trigger's `n`th firing. Unchanged if another manager has already recorded it. */
export function afterFiring(
  trigger: WatchedTrigger,
  n: number,
  task: string,
  reason: string,
  now: number,
): WatchedTrigger {
  if (trigger.fired >= n) return trigger;
  const { endedAt: _, ...rest } = trigger;
  const firings = [...recent(trigger.firings, now), now];
  return { ...rest, fired: n, failures: 0, firings, lastTask: task, lastReason: reason };
}

/** The state after a health check. `error` is set if the check failed. */
export function afterCheck(trigger: WatchedTrigger, error: string | undefined): WatchedTrigger {
  const { problem: _, ...rest } = trigger;
  return { ...rest, failures: error === undefined ? 0 : trigger.failures + 1 };
}

/** The reason to fire after a failed health check, or undefined if there are too few failures. */
export function unhealthy({ spec: { when }, failures }: WatchedTrigger, error: string): string | undefined {
  if (!('url' in when) || failures < when.fails) return undefined;
  const { origin, pathname } = new URL(when.url);
  return `${origin}${pathname} failed ${failures} ${failures === 1 ? 'time' : 'times in a row'}: ${error}`;
}

/**
 * The ranges of minutes since 1970 to evaluate. Attempts are counted by clock minute, so the window usually starts
 * partway through a minute. It is evaluated both without that minute, so that older successes hide no failures, and
 * with it, so that no failure is missed. Only minutes after the last task ended count, since earlier failures do not
 * show whether that task helped.
 */
export function windowsOf({ spec: { when }, endedAt }: WatchedTrigger, now: number): readonly MinuteRange[] {
  if (!('capability' in when)) return [];
  const last = Math.floor(now / MINUTE_MS);
  const partial = Math.floor((now - when.within_ms) / MINUTE_MS);
  const after = endedAt === undefined ? 0 : Math.floor(endedAt / MINUTE_MS) + 1;
  const firsts = new Set([partial + 1, partial].map((first) => Math.max(first, after)));
  return [...firsts].filter((first) => first <= last).map((first) => [first, last]);
}

type MinuteRange = readonly [first: number, last: number];

/** The reason to fire for a capability's failure rate, or undefined if the condition does not hold. */
export function failing(
  { spec: { when } }: WatchedTrigger,
  { failed, all }: { readonly failed: number; readonly all: number },
): string | undefined {
  if (!('capability' in when) || all < when.at_least || failed * 100 <= when.failed_percent * all) return undefined;
  const percent = Math.round((failed / all) * 100);
  return `${percent} % of ${all} attempts of ${when.capability} failed in ${formatDuration(when.within_ms)}`;
}

/** `activity`: of a trigger on a webhook, a topic or a queue. */
export function toTrigger(stored: StoredTrigger, activity?: Activity): Trigger {
  return isWatched(stored) ? ofFailures(stored) : ofEvents(stored as StoredTrigger<EventTrigger>, activity);
}

function ofEvents({ spec, isSubscribed, setBy, setAt }: StoredTrigger<EventTrigger>, activity?: Activity): Trigger {
  return {
    ...spec,
    when: spec.when as Trigger['when'],
    task: withLimitTexts(spec.task),
    most_per_hour: spec.most_per_minute * 60,
    ...('webhook' in spec.when && { path: `/hooks/${spec.name}` }),
    status: 'watching',
    failures: 0,
    fired: activity?.fired ?? 0,
    ...(activity !== undefined && { last_at: activity.last.at, last_task: activity.last.task }),
    ...('topic' in spec.when && isSubscribed !== true && { problem: 'no manager has subscribed to its topic yet' }),
    set_by: setBy,
    set_at: isoTime(setAt),
  };
}

function ofFailures(stored: WatchedTrigger): Trigger {
  const { spec, failures, fired, firings, lastTask, lastReason, endedAt, problem, stoppedAt, setBy, setAt } = stored;
  const isWorking = lastTask !== undefined && endedAt === undefined;
  const lastAt = firings.at(-1);
  return {
    ...spec,
    task: withLimitTexts(spec.task),
    status: stoppedAt !== undefined ? 'stopped' : isWorking ? 'working' : 'watching',
    failures,
    fired,
    ...(lastAt !== undefined && { last_at: isoTime(lastAt) }),
    ...(lastTask !== undefined && { last_task: lastTask }),
    ...(lastReason !== undefined && { last_reason: lastReason }),
    ...(problem !== undefined && { problem }),
    ...(stoppedAt !== undefined && { stopped_at: isoTime(stoppedAt) }),
    set_by: setBy,
    set_at: isoTime(setAt),
  };
}
