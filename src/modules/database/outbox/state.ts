// Reads the lag of the outbox from the database itself, so that it is also known while no manager runs.

import { StoreUnreachable } from '../../../base/errors/errors.js';
import type { Config } from '../../../base/process/config.js';
import { type Cancel, systemClock } from '../../../base/time/clock.js';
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
  let cancel: Cancel | undefined;
  const late = new Promise<never>((_, reject) => {
    const problem = `The application's database has not responded for ${TIMEOUT_MS / 1000} s`;
    cancel = systemClock.after(TIMEOUT_MS, () => reject(StoreUnreachable(problem, 'check its load and the network')));
  });
  try {
    const state = await Promise.race([read(config, config.MUSTER_OUTBOX_URL), late]);
    return state === undefined ? { failure: 'No manager has created the outbox in this database.' } : { state };
  } catch (error) {
    return { failure: describeFailure(error) };
  } finally {
    cancel?.();
  }
}

async function read(config: Config, url: string): Promise<OutboxState | undefined> {
  const { tables, close } = openDatabase(config, url, { onlyReads: true });
  return new OutboxStore(tables).state().finally(close);
}
