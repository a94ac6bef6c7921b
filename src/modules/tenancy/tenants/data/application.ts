// The stages of a walk for Muster's tables in the application's database, and for events that wait for a subscriber.

import { StoreUnreachable } from '../../../../base/errors/errors.js';
import { isStoreOutage } from '../../../../base/errors/store-outage.js';
import type { Tables } from '../../../../base/postgres/tables.js';
import { hasUndoKey } from '../../../../core/queue/task/rules/of-workflow.js';
import { describeFailure, openDatabase } from '../../../database/tables.js';
import { outboxRowsOf, type TenantRows, transactionsOf } from '../../../database/tenant-rows.js';
import type { TenantVisit, Visit } from './visit.js';

/** Call before the tenant's tasks are cancelled, since these rows and events would start new ones. */
export async function visitUndelivered(visit: TenantVisit): Promise<void> {
  const { instance, tenant, purpose } = visit;
  const { subscriptions, schedules } = instance.ports;
  await visitOutbox(visit, (row) => purpose !== 'erase' || !isOfCompensation(row));
  // Reading the queues instead would miss the events that subscribers hold, and disturb the order of the others.
  if (purpose === 'erase') await subscriptions.markErased(tenant, await schedules.now());
}

export async function visitOutbox(visit: Visit, includes: (row: unknown) => boolean): Promise<void> {
  const { instance, owns, problem } = visit;
  if (instance.config.MUSTER_OUTBOX_URL === undefined && (await instance.ports.relays.list()).length > 0)
    problem({
      what: "This installation has tables in the application's database, which this process cannot reach",
      next: 'Set MUSTER_OUTBOX_URL, and repeat this',
    });
  await visitRows(visit, (tables) => outboxRowsOf(tables, owns, includes));
}

const isOfCompensation = (row: unknown): boolean => hasUndoKey(String(Object(row).origin?.parent));

/** What a compensation has submitted, such as a refund, must run. Resolves to whether none of it waits for the relay. */
export async function hasRelayedCompensations(visit: Visit): Promise<boolean> {
  const { owns, problem } = visit;
  let waiting = 0;
  const found: Visit['found'] = async (_, { count }) => {
    waiting += count;
  };
  await visitRows({ ...visit, found }, (tables) => outboxRowsOf(tables, owns, isOfCompensation));
  if (waiting > 0)
    problem({
      what: "Tasks that the tenant's compensations have submitted wait in the outbox",
      next: 'Check that a manager runs with MUSTER_OUTBOX_URL, and repeat this',
    });
  return waiting === 0;
}

/** Call once none of the tasks can run again, since its steps would write again without their keys. */
export const visitTransactions = (visit: Visit, by: 'tenant' | 'task', values: readonly string[]): Promise<void> =>
  visitRows(visit, (tables) => transactionsOf(tables, by, values));

async function visitRows(
  { instance: { config }, found }: Visit,
  find: (tables: Tables) => AsyncIterable<TenantRows>,
): Promise<void> {
  if (config.MUSTER_OUTBOX_URL === undefined) return;
  // Only a manager creates the tables.
  const { tables, close } = openDatabase(config, config.MUSTER_OUTBOX_URL, { onlyReads: true });
  try {
    for await (const { table, rows, remove } of find(tables))
      await found('database_rows', {
        count: rows.length,
        lines: () => rows.map((row) => ({ kind: 'database_row', table, row })),
        erase: remove,
      });
  } catch (error) {
    if (!isStoreOutage(error)) throw error;
    throw StoreUnreachable(
      `The application's database cannot be used (${describeFailure(error)})`,
      'use the MUSTER_OUTBOX_URL of a manager',
      { cause: error },
    );
  } finally {
    await close();
  }
}
