// Determines which tasks and runs finished without human intervention. Pure functions.

import { splitTaskId } from '../../../base/names.js';
import { NONE } from '../../../base/telemetry/define-metric.js';
import type { EventData } from '../../../core/messaging/events/parse-event.js';
import { RULE } from '../../../core/ports/reserved-names.js';
import { type Autonomy, type AutonomySeries, HUMAN_ACTIONS, type HumanAction, TARGET } from './contract.js';
import { type Counts, DAY_MS, type Marks, type Series } from './store.js';

const MAX_TYPES = 200;

/** An event reduced to what matters here: a person acted on a task, or a task or run ended. */
export type Signal =
  | {
      readonly kind: 'help';
      /** A task or run, or `#vote:<id>`. */
      readonly id: string;
      readonly deed: HumanAction;
      /** The person acted on something that this task or run depends on. */
      readonly isIndirect?: boolean;
    }
  | {
      readonly kind: 'end';
      readonly id: string;
      readonly of: 'task' | 'run';
      readonly type: string;
      readonly completed: boolean;
      /** The human action that ended it. */
      readonly deed?: HumanAction;
    };

/** Converts events to signals, by event name. A converter returns undefined for an event that does not count. */
export const SIGNAL_READERS: Readonly<Record<string, (data: EventData) => Signal | undefined>> = {
  // Without an attempt, an operator has supplied the result.
  'task.completed': (data) => (data.undoes === undefined && data.attempt !== 0 ? endOf(data, true) : undefined),
  // A task whose dependency failed never ran, and resumes when that dependency is replayed.
  'task.dead': (data) => (data.reason === 'dependency_failed' ? undefined : endOf(data, false)),
  'task.cancelled': (data) => {
    if (data.reason === 'refused') return endOf(data, false);
    return data.by !== undefined && isPerson(data) ? endOf(data, false, 'cancelled') : undefined;
  },
  'run.finished': ({ run, status, workflow_type: type }) => ({
    kind: 'end',
    id: String(run),
    of: 'run',
    completed: status === 'completed',
    type: typeof type === 'string' && type !== '' ? type : NONE,
  }),
  'task.approved': (data) => (isPerson(data) ? interventionOf(data, 'approved') : undefined),
  'task.refused': (data) => (isPerson(data) ? interventionOf(data, 'refused') : undefined),
  'person.decided': ({ task, vote, deed }) =>
    HUMAN_ACTIONS.includes(deed as HumanAction)
      ? interventionOf({ task: vote === undefined ? task : `#vote:${vote}` }, deed as HumanAction)
      : undefined,
  'task.redriven': (data) => interventionOf(data, 'replayed'),
  'letter.edited': (data) => interventionOf(data, 'edited'),
  'lock.freed': (data) => (data.cause === 'forced' ? interventionOf(data, 'freed') : undefined),
};

const endOf = ({ task, capability }: EventData, completed: boolean, deed?: HumanAction): Signal | undefined =>
  typeof task !== 'string' || typeof capability !== 'string'
    ? undefined
    : { kind: 'end', id: task, of: 'task', type: capability, completed, ...(deed && { deed }) };

const interventionOf = ({ task }: EventData, deed: HumanAction): Signal | undefined =>
  typeof task === 'string' ? { kind: 'help', id: task, deed } : undefined;

/** Excludes rules, and agents acting from a handler. An agent is recognized by the prefix of its instance name. */
function isPerson({ by, source }: EventData): boolean {
  return typeof by !== 'string' || !(by.startsWith(RULE) || String(source).startsWith(`${by}-`));
}

/** The run that a task belongs to, or undefined for a standalone task. */
const runOf = (id: string): string | undefined => {
  const { run, key } = splitTaskId(id);
  return key === '' ? undefined : run;
};

const hasOwnReplay = (marks: Marks): boolean => marks.includes('replayed') && !marks.includes('uncounted');

/** The ids whose marks count() needs. */
export function idsOf(signals: readonly Signal[]): string[] {
  const ids = signals.flatMap(({ id, ...one }) => {
    const run = one.kind === 'help' || one.deed !== undefined ? runOf(id) : undefined;
    return run === undefined ? [id] : [id, run];
  });
  return [...new Set(ids)];
}

/** Adds the signals to `counts` in order, and returns the marks that changed. `before` holds the stored marks. */
export function count(
  signals: readonly Signal[],
  before: ReadonlyMap<string, Marks>,
  counts: Map<Series, Counts>,
): Map<string, Marks> {
  const changed = new Map<string, Marks>();
  const marksOf = (id: string): Marks => changed.get(id) ?? before.get(id) ?? [];
  const help = (id: string | undefined, deed: Marks[number] | undefined): void => {
    if (id !== undefined && deed !== undefined && !marksOf(id).includes(deed)) changed.set(id, [...marksOf(id), deed]);
  };
  for (const one of signals) {
    const { id } = one;
    if (one.kind === 'help') {
      // 'replayed' without 'uncounted' means that the task itself failed, and was counted then.
      if (one.deed === 'replayed')
        help(id, one.isIndirect === true && !hasOwnReplay(marksOf(id)) ? 'uncounted' : undefined);
      if (one.deed === 'replayed' && one.isIndirect !== true && marksOf(id).includes('uncounted'))
        changed.set(
          id,
          marksOf(id).filter((mark) => mark !== 'uncounted'),
        );
      help(id, one.deed);
      help(runOf(id), one.deed);
      continue;
    }
    if (one.deed !== undefined) {
      help(id, one.deed);
      help(runOf(id), one.deed);
    }
    const marks = marksOf(id);
    const deeds = marks.filter((mark) => mark !== 'counted' && mark !== 'uncounted');
    // It was already counted when it failed, as not autonomous.
    const again = marks.includes('counted') || (one.of === 'task' && hasOwnReplay(marks));
    const ended: Counts = {
      ...(again ? {} : { ended: 1, alone: one.completed && deeds.length === 0 ? 1 : 0 }),
      ...Object.fromEntries(deeds.map((deed) => [deed, 1])),
    };
    addCounts(counts, `${one.of}s`, ended);
    addCounts(counts, `${one.of} ${one.type}`, ended);
    const left: Marks = one.of === 'run' && !one.completed ? ['counted'] : [];
    if (marks.length > 0 || left.length > 0) changed.set(id, left);
  }
  return changed;
}

export function addCounts(sums: Map<Series, Counts>, series: Series, counts: Counts): void {
  const sum = sums.getOrInsert(series, {});
  for (const [what, n] of Object.entries(counts) as [keyof Counts, number][]) sum[what] = (sum[what] ?? 0) + n;
}

/** `days` holds the counts of consecutive days, starting at day `first`. */
export function autonomyOf(first: number, days: readonly ReadonlyMap<Series, Counts>[]): Autonomy {
  const sums = new Map<Series, Counts>();
  for (const day of days) for (const [series, counts] of day) addCounts(sums, series, counts);
  const seriesOf = (series: Series): AutonomySeries => {
    const sum = sums.get(series) ?? {};
    return {
      ...shareOf(sum),
      days: days.map((day, i) => ({
        day: new Date((first + i) * DAY_MS).toISOString().slice(0, 10),
        ...shareOf(day.get(series) ?? {}),
      })),
      deeds: HUMAN_ACTIONS.map((deed) => ({ deed, times: sum[deed] ?? 0 }))
        .filter(({ times }) => times > 0)
        .sort((a, b) => b.times - a.times),
    };
  };
  const typesOf = (kind: 'task ' | 'run ') =>
    [...sums]
      .filter(([series]) => series.startsWith(kind))
      .sort(([a, { ended: many = 0 }], [b, { ended: more = 0 }]) => more - many || (a < b ? -1 : 1))
      .slice(0, MAX_TYPES)
      .map(([series]) => ({ type: series.slice(kind.length), ...seriesOf(series) }));
  return {
    target: TARGET,
    tasks: seriesOf('tasks'),
    runs: seriesOf('runs'),
    capabilities: typesOf('task '),
    workflows: typesOf('run '),
  };
}

function shareOf({ ended = 0, alone = 0 }: Counts): Pick<AutonomySeries, 'ended' | 'by_itself' | 'share'> {
  return { ended, by_itself: alone, share: ended === 0 ? null : Math.round((alone / ended) * 10_000) / 10_000 };
}
