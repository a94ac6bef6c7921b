// Reads the outbox from the database itself, so that its lag and its tasks are also known while no manager runs.

import { unlessLate } from '../../../base/async/within.js';
import { StoreUnreachable } from '../../../base/errors/errors.js';
import { warnOnce } from '../../../base/errors/warn-once.js';
import type { Config } from '../../../base/process/config.js';
import { systemClock } from '../../../base/time/clock.js';
import type { ReadOutbox } from '../../../core/ports/outbox.js';
import type { CoreReader } from '../../../core/stores.js';
import { PendingTasks } from '../../../core/tasks/pending.js';
import { isIngestQueueRead } from '../../../core/tasks/unstored.js';
import { describeFailure, openDatabase } from '../tables.js';
import type { OutboxState } from './contract.js';
import { OutboxStore } from './store.js';

const TIMEOUT_MS = 4000;

/** Neither field is set without MUSTER_OUTBOX_URL. */
export interface OutboxReading {
  readonly state?: OutboxState;
  /** Why there is no state. */
  readonly failure?: string;
}

/** Never rejects. It opens a connection, so a frequent caller caches the result. */
export async function readOutbox(config: Config): Promise<OutboxReading> {
  if (config.MUSTER_OUTBOX_URL === undefined) return {};
  try {
    const state = await read(config, config.MUSTER_OUTBOX_URL, (store) => store.state());
    return state === undefined ? { failure: 'No manager has created the outbox in this database.' } : { state };
  } catch (error) {
    return { failure: describeFailure(error) };
  }
}

export function outboxReader(config: Config): ReadOutbox {
  const url = config.MUSTER_OUTBOX_URL;
  return async (database, ids) => {
    if (url === undefined) return undefined;
    const search = async (store: OutboxStore) =>
      (await store.databaseName()) === database ? store.waiting(ids) : undefined;
    return read(config, url, search).catch((error): undefined => {
      warnOnce(`The outbox cannot be searched for a task: ${describeFailure(error)}`);
    });
  };
}

/** For a process that only reads the stores, and so has no instance. */
export const pendingTasksOf = (stores: CoreReader): PendingTasks =>
  new PendingTasks({
    tasks: stores.tasks,
    relays: stores.relays,
    clock: systemClock,
    readOutbox: outboxReader(stores.config),
    awaitIngest: () => isIngestQueueRead(stores, systemClock),
  });

async function read<T>(config: Config, url: string, query: (store: OutboxStore) => Promise<T>): Promise<T> {
  const { tables, close } = openDatabase(config, url, { onlyReads: true });
  const problem = `The application's database has not responded for ${TIMEOUT_MS / 1000} s`;
  const late = () => Promise.reject(StoreUnreachable(problem, 'check its load and the network'));
  return unlessLate(systemClock, TIMEOUT_MS, query(new OutboxStore(tables)).finally(close), late);
}
