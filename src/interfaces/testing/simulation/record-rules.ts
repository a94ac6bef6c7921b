// The history entries that a script causes, other than changes of tasks. Limits and schedules are read from the data
// rather than from the reply, so that the history is correct even if the script has a bug.

import type { Reply } from '../../../base/redis/embedded/replies.js';
import { LIMIT } from '../../../core/policies/limits/keys.js';
import type { ScheduleSpec } from '../../../core/schedules/contract.js';
import { SCHEDULE } from '../../../core/schedules/keys.js';
import type { StoredData } from '../stored-data.js';
import type { Entry, EntryOf } from './history.js';

export type Unsigned<E = Entry> = E extends unknown ? Omit<E, 'at' | 'by'> : never;

/** The arguments that all scripts of tasks, limits and schedules begin with. */
const TASK_PREAMBLE = 3;
const BREAKER_PREAMBLE = 2;
/** The outcomes of schedule-fire.lua that leave the schedule as it was. */
const UNCHANGED = ['stale', 'waits', 'overlaps'];

/** The first comment of each script describes its arguments and its reply. */
export function entriesOf(data: StoredData, path: string, args: readonly string[], reply: Reply): Unsigned[] {
  const [subject, ...rest] = args.slice(TASK_PREAMBLE) as [string, ...string[]];
  switch (path) {
    case 'core/queue/attempt/settle':
      return settlements(rest, reply as Reply[]);
    case 'core/policies/limits/limit-set':
    case 'core/policies/limits/limit-clear': {
      const most = data.fields(LIMIT, data.keys.limit(subject)).concurrency;
      return [{ what: 'limit', key: subject, ...(most !== undefined && { most }) }];
    }
    case 'core/schedules/schedule-put':
      return reply === 'stored' ? [scheduleSeen(data, subject, 'put')] : [];
    case 'core/schedules/schedule-change':
      return reply === 1 ? [scheduleSeen(data, subject, rest[0]!)] : [];
    case 'core/schedules/schedule-fire': {
      const outcome = outcomeOf(reply);
      const [_revision, _kind, _decidedOn, moment] = rest;
      return UNCHANGED.includes(outcome) ? [] : [{ ...scheduleSeen(data, subject, outcome), moment: Number(moment) }];
    }
    case 'core/policies/breakers/probe': {
      const [breaker, holder, leaseMs] = args.slice(BREAKER_PREAMBLE) as [string, string, string];
      return outcomeOf(reply) === 'granted' ? [{ what: 'probe', breaker, holder, leaseMs: Number(leaseMs) }] : [];
    }
    case 'core/policies/breakers/probed': {
      const [breaker, holder] = args.slice(BREAKER_PREAMBLE) as [string, string];
      return [{ what: 'probed', breaker, holder }];
    }
    default:
      return [];
  }
}

const outcomeOf = (reply: Reply): string => (Array.isArray(reply) ? reply[0] : reply) as string;

function settlements(args: readonly string[], replies: readonly Reply[]): Unsigned[] {
  return replies.map((reply, i) => {
    const [task, token, verdict] = args.slice((i * args.length) / replies.length) as [string, string, string];
    return { what: 'settled', task, token: Number(token), verdict, outcome: outcomeOf(reply) };
  });
}

function scheduleSeen(data: StoredData, name: string, outcome: string): Unsigned<EntryOf<'scheduled'>> {
  const {
    spec,
    next_at: nextAt,
    queued_at,
    queued_later,
    fired = 0,
    skipped = 0,
  } = data.fields(SCHEDULE, data.keys.schedule(name));
  const everyMs = (spec as ScheduleSpec | undefined)?.every_ms;
  return {
    what: 'scheduled',
    name,
    outcome,
    fired,
    skipped,
    queued: (queued_at === undefined ? 0 : 1) + (queued_later?.split(' ').length ?? 0),
    ...(everyMs !== undefined && { everyMs }),
    ...(nextAt !== undefined && { nextAt }),
  };
}
