// Parses the reply of snapshot.lua into task snapshots.
import { compact } from '../../../base/objects.js';
import type { RecordSnapshot, TaskSnapshot } from './store.js';

/** One task in the reply. snapshot.lua documents the elements. */
export type TaskReply = readonly [
  readonly string[] | 0,
  readonly number[],
  readonly string[],
  readonly string[],
  readonly string[],
  number,
  number,
  string,
  readonly string[],
  readonly string[],
  readonly string[],
  TaskSnapshot['locks'],
  readonly [string, number] | 0,
  NonNullable<TaskSnapshot['orderFault']> | '',
];

const number = (text: string | undefined): number | undefined =>
  text === undefined || text === '' ? undefined : Number(text);

export function toTaskSnapshot(id: string, now: number, reply: TaskReply): TaskSnapshot {
  const [
    stored,
    flags,
    scores,
    heldBy,
    uniques,
    open,
    dependents,
    runStatus,
    slots,
    lines,
    turns,
    locks,
    lane,
    orderFault,
  ] = reply;
  const [body, outcome, leased, isRun, runReleasing, after, hasOpen, unseen, unindexed, miscounted] = flags.map(
    (flag) => flag === 1,
  );
  const [p0, p1, p2, p3, timer, deadline, releasing, retention, listed, burying, suspended] = scores.map(number);
  const record = stored === 0 ? undefined : toRecordSnapshot(stored);
  const parts = { body, outcome, open: hasOpen, after, dependents: dependents > 0 };
  const left = Object.entries(parts).flatMap(([part, there]) => (there === true ? [part] : []));
  return {
    id,
    now,
    record,
    body: body === true,
    outcome: outcome === true,
    left: record === undefined && isRun !== true ? left : [],
    run: record?.inRun === true && runStatus !== '' ? runStatus : undefined,
    runReleasing: runReleasing === true,
    isRun: isRun === true,
    ready: [p0, p1, p2, p3],
    timer,
    suspended: suspended !== undefined,
    deadline,
    releasing: releasing !== undefined,
    retained: retention !== undefined,
    listed: listed !== undefined,
    ...(unindexed === true && { unindexed }),
    ...(miscounted === true && { miscounted }),
    burying: burying !== undefined,
    heldBy,
    uniques,
    slots,
    lines: lines.map((line) => ({ line, turn: turns.includes(line) })),
    locks,
    lane: lane === 0 ? undefined : { waitsAt: lane[0] === '' ? undefined : lane[0], isIn: lane[1] === 1 },
    orderFault: orderFault === '' ? undefined : orderFault,
    unseen: unseen === true,
    leased: leased === true,
    open,
    edges: [],
    dependents,
  };
}

function toRecordSnapshot(stored: readonly string[]): RecordSnapshot {
  const [
    state,
    priority,
    holder,
    timeout,
    deadline,
    notBefore,
    inRun,
    reason,
    unique,
    limit,
    tenant,
    deaths,
    finished,
    started,
    token,
    gate,
    lackingList,
  ] = stored;
  const fell = (state === 'dead' || state === 'cancelled') && reason?.startsWith('dependency_') === true;
  const optional = {
    death: state === 'dead' && !fell ? { number: Number(deaths), at: Number(finished) } : undefined,
    began: state === 'running' ? { at: Number(started), token: Number(token) } : undefined,
    holder: holder === '' ? undefined : holder,
    timeoutMs: number(timeout),
    deadlineAt: number(deadline),
    notBefore: number(notBefore),
    withheldBy: gate === '' ? undefined : gate,
    lackingList: lackingList || undefined,
    limit: limit === '' ? undefined : limit,
    tenant: tenant === '' ? undefined : tenant,
    unique: unique === undefined || unique === '' ? undefined : uniqueOf(unique),
  };
  return {
    state: state as RecordSnapshot['state'],
    priority: Number(priority),
    fell,
    inRun: inRun === '1',
    ...(compact(optional) as Partial<RecordSnapshot>),
  };
}

/** Reads 's:<digest>' (until started) or 'f:<digest>' (until finished). */
function uniqueOf(text: string): NonNullable<RecordSnapshot['unique']> {
  return { digest: text.slice(2), until: text.startsWith('s') ? 'started' : 'finished' };
}
