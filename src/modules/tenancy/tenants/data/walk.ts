// Visits everything that belongs to a tenant, for a dry run, an export and an erasure alike.
//
// Invariant: a record is visited before the one through which it is attributed to the tenant, and an error ends the
// walk. An erasure can therefore be interrupted at any point, and the next one finds everything that is left.

import { sleep } from '../../../../base/time/clock.js';
import { isFinal, type Task } from '../../../../core/tasks/contract.js';
import { waitForIngest } from '../../../../core/tasks/unstored.js';
import type { TenantHost } from '../ports.js';
import { removeTenant } from '../remove.js';
import { hasRelayedCompensations, visitTransactions, visitUndelivered } from './application.js';
import { visitGraphThreads, visitPlainWorkflows } from './belongings.js';
import { visitChats } from './chats.js';
import type { Problem } from './contract.js';
import { visitHistories, visitLetters } from './letters.js';
import { TenantOwnership } from './ownership.js';
import { visitQueues } from './queues.js';
import { visitBreakers, visitConversations, visitCosts, visitDecisions, visitEvents } from './records.js';
import { mayBeQueued, type Survey, visitKeys, visitSchedules, visitTriggers, visitUnfinished } from './stop.js';
import { visitCharts, visitDeliveries, visitMismatches } from './traces.js';
import { visitNotifications, visitStaleRows, visitTrees } from './trees.js';
import { dataOf, type TenantVisit, type Visit, type Visitor } from './visit.js';
import { exportWaitlisted } from './waitlisted.js';

/**
 * How long after its end a task can still cause writes. An agent gives an aborted handler 5 s to return, and a process
 * that has assigned a task checks for 6 s that Redis has not lost it, and would store it again.
 */
export const QUIET_MS = 7000;
/** RabbitMQ takes back a message that an agent has not acknowledged for this long. */
const UNACKED_MS = 31 * 60_000;

/** Resolves to the number of tasks that the tenant had at the start, including notifications about them. */
export async function walkTenant(instance: TenantHost, tenant: string, visitor: Visitor): Promise<number> {
  const { ports } = instance;
  const data = dataOf(instance);
  const visit: TenantVisit = {
    ...visitor,
    instance,
    tenant,
    data,
    owns: new TenantOwnership(tenant, ports.tasks, data[0]),
  };
  const { found, purpose } = visit;
  const isIngested = await checkStores(visit);

  await visitKeys(visit);
  await visitSchedules(visit);
  await visitTriggers(visit);
  await visitUndelivered(visit);
  // Before the stored tasks, which a waitlisted one may join meanwhile.
  if (purpose === 'export') await exportWaitlisted(visit);
  const survey = purpose === 'export' ? undefined : await visitUnfinished(visit);
  // Before the tasks: a manager submits the task of an open turn that has none.
  await visitChats(visit);
  if (purpose === 'erase' && !(await awaitQuiet(visit, survey!))) return survey!.tasks;
  if (purpose === 'erase' && !(await hasRelayedCompensations(visit))) return survey!.tasks;
  if (purpose === 'erase')
    for (const store of ports.recoveries ?? []) await store.forget((await ports.schedules.now()) - QUIET_MS);
  const isSettled = survey === undefined ? () => true : await emptyQueues(visit, survey);
  // A manager would store an erased task again from its copy, and it would run again.
  if (purpose === 'erase' && !isIngested) return survey!.tasks;

  await visitEvents(visit);
  await visitDeliveries(visit);
  await visitMismatches(visit, tenant);
  if (purpose !== 'export') await visitCharts(visit);
  await visitDecisions(visit);
  await visitHistories(visit);
  await visitGraphThreads(visit);
  await visitPlainWorkflows(visit);
  await visitLetters(visit);
  await visitTransactions(visit, 'tenant', [tenant]);
  await visitCosts(visit);
  for await (const some of data[0].answers(tenant)) await found('answers', some);
  for (const store of data)
    for await (const some of store.references((id) => visit.owns.work(id))) await found('unique_keys', some);
  await visitBreakers(visit);
  if (await visitNotifications(visit, isSettled)) {
    await visitConversations(visit);
    if (survey?.tasks !== 0) await visitTrees(visit, isSettled);
    await visitStaleRows(visit);
  }
  const record = await ports.tenants.find(tenant);
  await found('settings', {
    count: record === undefined ? 0 : 1,
    lines: () => (record === undefined ? [] : [{ kind: 'settings', settings: record }]),
    erase: () => removeTenant(instance, tenant),
  });
  return survey?.tasks ?? 0;
}

/** Resolves to false if published tasks wait for a manager. */
export async function checkStores({ instance, data, problem }: Visit): Promise<boolean> {
  const { ports } = instance;
  if (ports.postgres === undefined && (await data[0].hasUsedPostgres()))
    problem({
      what: 'This installation has stored data in PostgreSQL, which this process cannot reach',
      next: 'Set MUSTER_POSTGRES_URL, and repeat this',
    });
  // After Redis has lost data, lists show archived work only once its marks are back.
  for (const archive of ports.archives ?? []) while (!(await archive.checkMarks()));
  // A published task has no owner until it is stored.
  const { unstored } = await waitForIngest(instance, undefined);
  if (unstored > 0)
    problem({
      what: 'No manager has read the latest published tasks, which may be affected',
      next: "Check with 'muster status' that a manager runs, and repeat this",
    });
  return unstored === 0;
}

/** Resolves to false if a compensation of the tenant is unfinished or has failed. Erasing it would lose what it must undo. */
async function awaitQuiet({ instance: { ports }, problem }: Visit, survey: Survey): Promise<boolean> {
  const { tasks, letters, schedules, clock } = ports;
  const waitMs = survey.lastEnd + QUIET_MS - (await schedules.now());
  if (waitMs > 0) await sleep(clock, waitMs);
  const problems: Problem[] = [];
  for (const id of survey.compensations) {
    const { status = 'completed', deaths } = (await tasks.find(id)) ?? {};
    const what = `The compensation '${id}' of a workflow`;
    if (!isFinal(status))
      problems.push({
        what: `${what} has not finished`,
        next: `Repeat this when it has, or give it up with 'muster task cancel ${id}'`,
      });
    else if (
      status === 'dead' &&
      ((await tasks.unpublishedDeadLetters([id])).length > 0 || (await letters.find(`${id}:${deaths}`)) !== undefined)
    )
      problems.push({ what: `${what} has failed`, next: 'Replay or discard its dead letter, and repeat this' });
  }
  for (const one of problems) problem(one);
  return problems.length === 0;
}

/** Visits the messages of the tenant's tasks. Resolves to whether a task may be erased then. */
async function emptyQueues(visit: Visit, survey: Survey): Promise<(task: Task) => boolean> {
  const { schedules } = visit.instance.ports;
  const now = await schedules.now();
  const { unread, buffered } = await visitQueues(visit, survey);
  const reported = new Set<string>();
  return (task) => {
    const { id, capability, status, finished_at, started_at = '', ready_at = '' } = task;
    // A task of a run that was never completely submitted cannot be cancelled, and never runs.
    const endedAt = Date.parse(finished_at ?? task.submitted_at);
    if ((!isFinal(status) && status !== 'blocked') || endedAt > now - QUIET_MS) return false;
    if (!mayBeQueued(task)) return true;
    if (unread.has(capability)) return false;
    const isBuffered =
      ready_at > started_at && endedAt > now - UNACKED_MS && buffered.get(capability)?.has(id) === false;
    if (isBuffered && !reported.has(capability)) {
      reported.add(capability);
      visit.problem({
        what: `A busy agent of '${capability}' may hold messages of cancelled tasks, and would run them if they were erased`,
        next: 'Repeat this when that agent has a free slot, or in 30 minutes',
      });
    }
    return !isBuffered;
  };
}
