// Checks one task against the rules in invariants.ts. Every state that the model can reach passes.

import { BUS_ONLY } from '../../../../base/instances.js';
import { MAIN_LINE } from '../../../../core/policies/limits/rules.js';
import { LOCKS_PLACE, readUses } from '../../../../core/policies/limits/uses.js';
import { waitQueueName } from '../../../../core/policies/limits/wait-queue-name.js';
import { DISPATCH_MS, isConfirmed } from '../../../../core/queue/deliver/rules/outbox.js';
import { ORDER_FAULTS } from '../../../../core/queue/submit/rules/order.js';
import { isFinal } from '../../../../core/tasks/contract.js';
import type { DependencySnapshot, RecordSnapshot, TaskSnapshot } from '../store.js';
import { type Finding, INVARIANTS, type MainPlace, type Repair, RULES, type RuleName } from './invariants.js';

/** Tolerance for the Redis clock moving backwards. */
const CLOCK_MS = 5000;
/** RabbitMQ requeues a delivery left unacked for 30 min (consumer_timeout), and checks this once a minute. */
const UNACKED_MS = 31 * 60_000;

/**
 * Returns a task's violations. While its run is still being submitted, reports only those that would cause harm later.
 */
export function checkTask(seen: TaskSnapshot): Finding[] {
  const { record } = seen;
  if (record === undefined) return seen.isRun ? [] : checkWithoutRecord(seen);
  return [
    ...checkPlaces(seen, record),
    ...checkOutbox(seen, record),
    ...checkDependencies(seen, record),
    ...checkOrder(seen, record),
    ...checkHolder(seen, record),
    ...checkLimit(seen, record),
    ...checkDeadline(seen, record),
    ...checkEnd(seen, record),
    ...checkHasRun(seen, record),
  ];
}

type RepairDetails = Partial<Extract<Repair, { do: 'mend' }>>;

function found(
  seen: TaskSnapshot,
  rule: RuleName,
  what: string,
  how: RepairDetails | { readonly next: string } = {},
): Finding {
  const about = { rule, subject: seen.id, kind: 'task', what, harm: RULES[rule].harm } as const;
  return 'next' in how ? { ...about, next: how.next } : { ...about, repair: { ...how, do: 'mend', id: seen.id } };
}

function checkWithoutRecord(seen: TaskSnapshot): Finding[] {
  const findings: Finding[] = [];
  if (seen.left.length > 0) {
    const next = seen.left.includes('body')
      ? `read the body of '${seen.id}' with redis-cli get, and resubmit it`
      : `delete the remaining keys of '${seen.id}' with redis-cli unlink`;
    findings.push(found(seen, 'record', `its record is missing; remaining keys: ${seen.left.join(', ')}`, { next }));
  }
  for (const unique of seen.uniques)
    findings.push(found(seen, 'unique', `a unique key references it, but it is not stored`, { unique }));
  for (const place of indexesOf(seen))
    findings.push(found(seen, 'orphan', `${place} references it, but it is not stored`));
  for (const slot of seen.slots)
    findings.push(found(seen, 'orphan', `it holds a slot of limit '${slot}', but is not stored`, { slot }));
  for (const { line } of seen.lines)
    findings.push(found(seen, 'orphan', `it is in wait queue ${line}, but is not stored`, { line }));
  for (const holder of seen.heldBy)
    findings.push(found(seen, 'orphan', `it is held by ${holder}, but is not stored`, { holder }));
  return findings;
}

function indexesOf(seen: TaskSnapshot): string[] {
  const places: [string, boolean][] = [
    ...seen.ready.map((at, priority): [string, boolean] => [`the ready set of P${priority}`, at !== undefined]),
    ['the timer index', seen.timer !== undefined],
    ['the suspended index', seen.suspended],
    ['the deadline index', seen.deadline !== undefined],
    ['the releasing index', seen.releasing],
    ['the retention index', seen.retained],
    ['the index of unpublished dead letters', seen.burying],
    ['the run list', seen.listed],
  ];
  return places.filter(([, there]) => there).map(([place]) => place);
}

/** A limited task's locks are checked more precisely by the `home` rule. */
const MAY_HAVE_LOCKS: ReadonlySet<string> = new Set(['limited', 'ready', 'running']);
const BETWEEN_ATTEMPTS: ReadonlySet<string> = new Set(['suspended', 'retrying']);

const PLACE_NAMES: Readonly<Record<MainPlace, string>> = {
  open: 'the open dependencies',
  timers: 'the timer index',
  suspended: 'the suspended index',
  line: 'the wait queue of its limit or its locks',
  ready: "its priority's ready set",
  held: 'the running tasks of its holder',
  outcome: 'the outcomes',
};

function checkPlaces(seen: TaskSnapshot, record: RecordSnapshot): Finding[] {
  const { state, priority, holder, fell } = record;
  const home = INVARIANTS[state].home;
  const there: Record<MainPlace, boolean> = {
    // The first tasks of a run wait until the whole run is stored. They have no set of open dependencies.
    open: seen.open > 0 || (state === 'blocked' && (seen.run === 'open' || seen.runReleasing)),
    timers: seen.timer !== undefined,
    suspended: seen.suspended,
    line: isQueued(seen, record),
    ready: seen.ready[priority] !== undefined,
    held: holder !== undefined && seen.heldBy.includes(holder),
    outcome: seen.outcome,
  };
  const findings: Finding[] = [];
  if (!seen.body)
    findings.push(
      found(seen, 'body', 'its body is missing', { next: `muster task cancel ${seen.id}, then resubmit it` }),
    );
  for (const place of Object.keys(there) as MainPlace[]) {
    if (place === home && !there[place]) {
      if (place === 'outcome') {
        const next = `muster task show ${seen.id}; resubmit it if you need its result`;
        findings.push(found(seen, 'outcome', `it is ${state}, but its outcome is missing`, { next }));
      } else {
        findings.push(found(seen, 'home', `it is ${state}, but is not in ${PLACE_NAMES[place]}`));
      }
    } else if (
      place !== home &&
      there[place] &&
      place !== 'held' &&
      !(place === 'open' && (fell || state === 'dead' || state === 'suspended'))
    ) {
      const next = { next: `muster task show ${seen.id}` };
      const safe = place !== 'outcome';
      findings.push(found(seen, 'elsewhere', `it is ${state}, but is in ${PLACE_NAMES[place]}`, safe ? {} : next));
    }
  }
  seen.ready.forEach((at, of) => {
    if (at !== undefined && of !== priority)
      findings.push(found(seen, 'elsewhere', `it has priority P${priority}, but is in the ready set of P${of}`));
  });
  for (const other of seen.heldBy) {
    if (state === 'running' && other === holder) continue;
    const by = state === 'running' ? `, but ${holder} is running it` : `, but is ${state}`;
    findings.push(found(seen, 'elsewhere', `it is held by ${other}${by}`, { holder: other }));
  }
  for (const { line } of seen.lines) {
    if (line === ownWaitQueue(seen, record) && (state === 'limited' || seen.lane === undefined)) continue;
    findings.push(found(seen, 'elsewhere', `it is ${state}, but is in wait queue ${line}`, { line }));
  }
  const mayHaveLocks = MAY_HAVE_LOCKS.has(state) || (seen.locks === 'kept' && BETWEEN_ATTEMPTS.has(state));
  if ((seen.locks === 'part' || seen.locks === 'kept') && !mayHaveLocks)
    findings.push(found(seen, 'elsewhere', `it is ${state}, but holds or waits for locks`));
  if (state === 'scheduled' && seen.timer !== undefined && seen.timer !== record.notBefore)
    findings.push(found(seen, 'home', `its timer is set to ${seen.timer}, not to its not_before ${record.notBefore}`));
  return findings;
}

function checkOutbox(seen: TaskSnapshot, { state, priority, withheldBy, lackingList }: RecordSnapshot): Finding[] {
  const at = seen.ready[priority];
  if (state !== 'ready' || at === undefined || withheldBy !== undefined) return [];
  if (lackingList !== undefined) return [found(seen, 'home', `it is ready, but is not in the list '${lackingList}'`)];
  const late = !isConfirmed(at) && at > seen.now + DISPATCH_MS + CLOCK_MS;
  return late
    ? [found(seen, 'outbox', `the broker did not confirm it, and it is not due for dispatch before ${at}`)]
    : [];
}

function checkDependencies(seen: TaskSnapshot, { state }: RecordSnapshot): Finding[] {
  // While a run is being submitted, not all of its tasks are stored.
  if (state !== 'blocked' || seen.run === 'open') return [];
  return seen.edges.flatMap((edge: DependencySnapshot) => {
    if (edge.key.startsWith('#')) return [];
    if (edge.state === undefined) {
      const next = `muster task cancel ${seen.id}`;
      return [found(seen, 'dependency', `it waits for '${edge.key}', which is not stored`, { next })];
    }
    if (edge.listed) return [];
    const what = `it waits for '${edge.key}' (${edge.state}), which does not list it as a dependent`;
    return [found(seen, 'edge', what, { dependency: edge.key })];
  });
}

function checkOrder(seen: TaskSnapshot, { state }: RecordSnapshot): Finding[] {
  const { orderFault } = seen;
  return orderFault === undefined ? [] : [found(seen, 'order', `it is ${state}, but ${ORDER_FAULTS[orderFault]}`)];
}

function checkHolder(seen: TaskSnapshot, { state, holder, began }: RecordSnapshot): Finding[] {
  const findings: Finding[] = [];
  if (state === 'running' && holder === undefined) {
    findings.push(found(seen, 'lease', 'it is running, but has no holder', { next: `muster task cancel ${seen.id}` }));
  } else if (state === 'running' && !seen.leased && holder!.startsWith(BUS_ONLY)) {
    // Releases up to 0.6 let such an agent start without a lease. RabbitMQ redelivers its task, unless it was acked.
    if (began !== undefined && seen.now - began.at > UNACKED_MS) {
      const what = `${holder} has no lease, and has been running it for longer than the RabbitMQ consumer timeout`;
      const repair = { do: 'hand_back', id: seen.id, holder: holder!, token: began.token } as const;
      findings.push({ ...found(seen, 'lease', what), repair });
    }
  } else if (state === 'running' && !seen.leased) {
    const about = found(seen, 'lease', `${holder} is running it, but its lease is not monitored`);
    findings.push({ ...about, repair: { do: 'rescue', holder: holder! } });
  }
  return findings;
}

/** The limit in whose wait queue the task belongs while it is limited. */
function queueLimit({ lane }: TaskSnapshot, record: RecordSnapshot): string | undefined {
  if (lane === undefined) return readUses(record.limit)[0]?.key;
  return lane.waitsAt === LOCKS_PLACE ? undefined : lane.waitsAt;
}

/** The only wait queue that the task may be in. */
function ownWaitQueue(seen: TaskSnapshot, record: RecordSnapshot): string | undefined {
  const limit = queueLimit(seen, record);
  if (limit === undefined) return undefined;
  const main = waitQueueName({ priority: record.priority, limit, line: MAIN_LINE, tenant: record.tenant ?? '' });
  const isSideLine = (name: string): boolean => name !== main && name.replace(/#[^}]*/, MAIN_LINE) === main;
  return seen.lines.find(({ line }) => isSideLine(line))?.line ?? main;
}

/** Whether the task waits at a limit, for its locks, or behind the head of its lane. */
function isQueued(seen: TaskSnapshot, record: RecordSnapshot): boolean {
  const { lane } = seen;
  if (lane !== undefined && (!lane.isIn || lane.waitsAt === undefined)) return lane.isIn;
  const own = ownWaitQueue(seen, record);
  return own === undefined ? seen.locks === 'waits' : seen.lines.some(({ line }) => line === own);
}

function checkLimit(seen: TaskSnapshot, record: RecordSnapshot): Finding[] {
  const { state } = record;
  const findings: Finding[] = [];
  const holds = state === 'ready' || state === 'running' ? readUses(record.limit).map(({ key }) => key) : [];
  // A ready task holds its slots only if a release up to 0.6 admitted it.
  for (const key of state === 'running' ? holds : []) {
    if (!seen.slots.includes(key))
      findings.push(found(seen, 'slot', `it is ${state}, but holds no slot of its limit '${key}'`));
  }
  for (const slot of seen.slots) {
    if (!holds.includes(slot))
      findings.push(found(seen, 'slot', `it is ${state}, but holds a slot of limit '${slot}'`, { slot }));
  }
  if (state !== 'limited') return findings;
  const limit = queueLimit(seen, record);
  const own = seen.lines.find(({ line }) => line === ownWaitQueue(seen, record));
  if (own?.turn === false)
    findings.push(found(seen, 'turn', `it waits at limit '${limit}', but its tenant is not in the round-robin`));
  if (seen.unseen)
    findings.push(found(seen, 'admission', `limit '${limit}' has free capacity, but no admission check is scheduled`));
  return findings;
}

function checkDeadline(seen: TaskSnapshot, { state, timeoutMs, deadlineAt }: RecordSnapshot): Finding[] {
  const at = seen.deadline;
  const timed = state === 'running' && timeoutMs !== undefined;
  if (isFinal(state) || (!timed && deadlineAt === undefined)) {
    return at === undefined ? [] : [found(seen, 'deadline', `it is ${state}, but is in the deadline index`)];
  }
  if (at === undefined)
    return [found(seen, 'deadline', `${timed ? 'its timeout' : 'its deadline'} is missing from the deadline index`)];
  const right = timed ? deadlineAt === undefined || at <= deadlineAt : at === deadlineAt;
  return right ? [] : [found(seen, 'deadline', `it is indexed at ${at}, but its deadline is ${deadlineAt}`)];
}

function checkEnd(seen: TaskSnapshot, record: RecordSnapshot): Finding[] {
  const { state, inRun, fell } = record;
  const findings: Finding[] = checkUnique(seen, record);
  if (seen.burying && (state !== 'dead' || fell))
    findings.push(
      found(
        seen,
        'burying',
        `it is ${state}${fell ? ' because of a dependency' : ''}, but a dead letter is about to be published`,
      ),
    );
  const over = isFinal(state);
  if (over && seen.dependents > 0 && !seen.releasing)
    findings.push(
      found(seen, 'releasing', `it is ${state}, but ${seen.dependents} of its dependents were not notified`),
    );
  if (seen.releasing && !seen.isRun && (!over || seen.dependents === 0))
    findings.push(
      found(
        seen,
        'releasing',
        `it is ${state} with ${seen.dependents} dependents to notify, but is in the releasing index`,
      ),
    );
  if (seen.unindexed === true)
    findings.push(found(seen, 'listing', 'it is missing from the index of its root or of a label', { indexes: true }));
  if (seen.isRun) return findings;
  const kept = over && !inRun;
  if (seen.retained !== kept) {
    const what = kept ? 'will never be deleted' : 'is scheduled for deletion';
    findings.push(found(seen, 'retention', `it is ${state}, but ${what}`));
  }
  if (seen.listed === inRun)
    findings.push(
      found(seen, 'listing', inRun ? 'it is listed separately from its run' : 'it is missing from the run list'),
    );
  return findings;
}

function checkUnique(seen: TaskSnapshot, { state, unique }: RecordSnapshot): Finding[] {
  const waits = state === 'blocked' || state === 'scheduled' || state === 'limited' || state === 'ready';
  return seen.uniques.flatMap((digest) => {
    const own = unique?.digest === digest;
    if (own && (waits || (unique.until === 'finished' && !isFinal(state)))) return [];
    return [found(seen, 'unique', `it is ${state}, but holds a unique key`, { unique: digest })];
  });
}

function checkHasRun(seen: TaskSnapshot, { inRun }: RecordSnapshot): Finding[] {
  if (!inRun || seen.run !== undefined) return [];
  const next = `muster task cancel ${seen.id}, then resubmit the run`;
  return [found(seen, 'members', 'it belongs to a run that is not stored', { next })];
}
