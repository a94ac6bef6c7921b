// The first stages of a walk: everything that would create further data of the tenant.

import { waitForAll } from '../../../../base/async/wait-for-all.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { ApiKeys } from '../../../../core/access/api-keys.js';
import type { Waitlisted } from '../../../../core/policies/backlog/waitlist/held.js';
import { NOTIFY_CAPABILITY } from '../../../../core/ports/reserved-names.js';
import { hasUndoKey } from '../../../../core/queue/task/rules/of-workflow.js';
import { isFinal, type Task } from '../../../../core/tasks/contract.js';
import { type Notification, sealedNotification } from '../../../automation/notifications/contract.js';
import { submitNotification } from '../../../automation/notifications/submit.js';
import { Triggers } from '../../../automation/triggers/client.js';
import { selected } from './store.js';
import { type TenantVisit, taskPages, type Visit } from './visit.js';
import { readWaitlisted } from './waitlisted.js';

/** What the tenant's tasks show about the messages that they may have left in RabbitMQ. */
export interface Survey {
  tasks: number;
  /** When the last of them ended, in ms on the store's clock. */
  lastEnd: number;
  /** Of the tasks that mayBeQueued(). */
  readonly capabilities: Set<string>;
  readonly agents: Set<string>;
  /** The ids of the compensation tasks that have not completed. */
  readonly compensations: string[];
}

const CANCEL_BATCH_SIZE = 50;

export async function visitKeys({ instance, tenant, actor, found }: TenantVisit): Promise<void> {
  const { apiKeys: store, journal, clock, names } = instance.ports;
  const keys = new ApiKeys({ store, journal, clock, names, actor });
  for (const key of await keys.list()) {
    const tenants = key.scope?.tenants ?? [];
    if (key.state !== 'valid' || tenants.length === 0 || tenants.some((name) => name !== tenant)) continue;
    await found('api_keys', {
      count: 1,
      lines: () => [{ kind: 'api_key', key }],
      erase: () => keys.revoke(key.id, `tenant '${tenant}' is erased`),
    });
  }
}

export async function visitSchedules({ instance: { ports }, tenant, found }: TenantVisit): Promise<void> {
  for (const { spec } of await ports.schedules.list())
    if (spec.task.tenant === tenant)
      await found('schedules', {
        count: 1,
        lines: () => [{ kind: 'schedule', schedule: spec }],
        erase: () => ports.schedules.remove(spec.name),
      });
}

export async function visitTriggers({ instance, tenant, actor, found }: TenantVisit): Promise<void> {
  for (const { spec } of await instance.ports.triggers.list())
    if (spec.task.tenant === tenant)
      await found('triggers', {
        count: 1,
        lines: () => [{ kind: 'trigger', trigger: spec }],
        erase: () => new Triggers(instance, actor).remove(spec.name),
      });
}

/** Compensation undoes effects outside Muster, such as a payment, so it runs before its workflow is erased. */
const isOfCompensation = ({ id, parent }: Task): boolean => hasUndoKey(id) || hasUndoKey(parent ?? '');

/** Whether a message of the task may still be in a queue. An agent that finds no record for a message runs the task. */
export function mayBeQueued({ status, reason, attempt, ready_at, submitted_priority, moved_from }: Task): boolean {
  if ((submitted_priority ?? moved_from) !== undefined) return true;
  if (status === 'completed' || (ready_at === undefined && attempt === 0)) return false;
  return status !== 'dead' || attempt === 0 || reason === 'deadline';
}

/**
 * Stores the tenant's waitlisted tasks without dispatching them, so that visitUnfinished() cancels them. Only runs are
 * held, because mayBeQueued() would overlook the original message of a held task.
 */
function visitWaitlisted(visit: TenantVisit, survey: Survey): Promise<void> {
  return readWaitlisted(visit, async (own, waitlists) => {
    const store = async (message: Waitlisted) =>
      waitlists.store([message], 'run' in message.entry ? await waitlists.holdingTime() : undefined);
    await visit.found('messages', { count: own.length, erase: () => waitForAll(own.map(store)) });
    if (visit.purpose === 'count') await forecast(visit, survey, own);
  });
}

/** A dry run does not store waitlisted tasks, so this counts them in place of the later stages. */
async function forecast({ found }: Visit, survey: Survey, messages: readonly Waitlisted[]): Promise<void> {
  const tasks = messages.flatMap(({ outlines }) => outlines);
  await found('unfinished', { count: tasks.length });
  await found('tasks', { count: tasks.length });
  for (const { capability, assigned_to } of tasks) {
    survey.capabilities.add(capability);
    if (assigned_to !== undefined) survey.agents.add(assigned_to);
  }
}

/** Cancels each task on its own, since a subtask may belong to another tenant. */
export async function visitUnfinished(visit: TenantVisit): Promise<Survey> {
  const survey = emptySurvey();
  await visitWaitlisted(visit, survey);
  for await (const page of taskPages(visit.instance, { outline: true }))
    await stopTasks(
      visit,
      survey,
      page.filter((task) => task.tenant === visit.tenant),
    );
  await stopNotifications(visit, survey);
  return survey;
}

export const emptySurvey = (): Survey => ({
  tasks: 0,
  lastEnd: 0,
  capabilities: new Set(),
  agents: new Set(),
  compensations: [],
});

/** Cancels the unfinished ones of these tasks, and adds all of them to the survey. */
export async function stopTasks(
  visit: Visit,
  survey: Survey,
  own: readonly Task[],
  beforeCancel?: (task: Task) => Promise<void>,
): Promise<void> {
  const { instance, found } = visit;
  const unfinished = own.filter(({ status }) => !isFinal(status));
  const erase = async (): Promise<void> => {
    for (const task of unfinished) await beforeCancel?.(task);
    await cancel(
      visit,
      unfinished.filter((task) => !isOfCompensation(task)),
    );
  };
  await found('unfinished', { count: beforeCancel === undefined ? unfinished.length : 0, erase });
  if (unfinished.length > 0) survey.lastEnd = await instance.ports.schedules.now();
  for (const task of own) {
    survey.tasks += 1;
    if (hasUndoKey(task.id) && task.status !== 'completed') survey.compensations.push(task.id);
    if (task.finished_at !== undefined) survey.lastEnd = Math.max(survey.lastEnd, Date.parse(task.finished_at));
    // The end of a dependency can make an unfinished task ready before it is cancelled.
    if (isFinal(task.status) && !mayBeQueued(task)) continue;
    for (const capability of [task.capability, ...(task.moved_from ?? [])]) survey.capabilities.add(capability);
    if (task.assigned_to !== undefined) survey.agents.add(task.assigned_to);
  }
}

export async function stopNotifications(visit: Visit, survey: Survey): Promise<void> {
  await visit.found('notifications', { count: 0, erase: () => clearOutboxes(visit) });
  for await (const page of notificationPages(visit))
    await stopTasks(visit, survey, page, (task) => notifyOthers(visit, task));
}

async function cancel({ instance, actor }: Visit, tasks: readonly Task[]): Promise<void> {
  const one = ({ id }: Task) =>
    instance.taskCommands.cancel(id, { by: actor }).catch((error) => {
      // Its run is not completely submitted, or it has been deleted since.
      if (errorRecord(error).code !== 'TASK_NOT_FOUND') throw error;
    });
  // In reverse order: cancelling a task may release its dependents, and most of them were submitted later.
  for (let to = tasks.length; to > 0; to -= CANCEL_BATCH_SIZE)
    await Promise.all(
      tasks
        .slice(Math.max(0, to - CANCEL_BATCH_SIZE), to)
        .reverse()
        .map(one),
    );
}

/** The tasks that deliver notifications about the tenant's work. */
export async function* notificationPages({ instance, owns }: Visit): AsyncGenerator<readonly Task[]> {
  for await (const page of taskPages(instance, { capability: NOTIFY_CAPABILITY }))
    yield await selected(page, async (task) => task.tenant === undefined && owns.message(task));
}

export const notificationOf = (task: Task): Notification => sealedNotification.parse(task.parameters).notification;

/** The notification without the tenant's items, unless that leaves none. */
async function forOthers({ owns }: Visit, notification: Notification): Promise<Notification[]> {
  const { own, others: items } = await owns.divide(notification.items);
  if (own.length === 0) return [notification];
  const count = own.reduce((left, item) => left - item.count, notification.count);
  return items.length === 0 ? [] : [{ ...notification, id: `${notification.id}r`, count, items }];
}

/** An undelivered notification may also report on other tenants. */
async function notifyOthers(visit: Visit, task: Task): Promise<void> {
  for (const rest of await forOthers(visit, notificationOf(task))) {
    const rule = await visit.instance.ports.notifications.find(rest.rule);
    if (rule !== undefined) await submitNotification(visit.instance, rule, rest);
  }
}

async function clearOutboxes(visit: Visit): Promise<void> {
  const store = visit.instance.ports.notifications;
  for (const listed of await store.list())
    for (let rule: typeof listed | undefined = listed; rule !== undefined; rule = await store.find(listed.spec.name)) {
      const { outbox: before } = rule;
      const outbox = (await Promise.all(before.map((notification) => forOthers(visit, notification)))).flat();
      if (before.every((one) => outbox.includes(one)) || (await store.swap(rule.spec.name, rule, { ...rule, outbox })))
        break;
    }
}
