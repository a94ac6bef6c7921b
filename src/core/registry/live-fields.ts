// The frequently changing fields of an agent's record, and a cache for records that are read repeatedly.

import { capabilityOf } from '../policies/breakers/rules.js';
import type { AgentCard, AgentRecord } from './contract.js';

/** A record without the live fields. */
export interface StoredRecord extends AgentCard {
  readonly instance: string;
  readonly kind: AgentRecord['kind'];
  readonly created_at: string;
  readonly updated_at: string;
}
export interface CachedRecord {
  readonly json: string;
  readonly stored: StoredRecord;
  /** The last returned record; returned again while nothing has changed. */
  record?: AgentRecord;
}
/** The capabilities with an open breaker, by agent. Usually empty. */
export function openBreakers(names: readonly string[]): ReadonlyMap<string, string[]> {
  const found = new Map<string, string[]>();
  for (const name of [...names].sort()) {
    const { agent, capability } = capabilityOf(name) ?? {};
    if (agent !== undefined && capability !== undefined) found.set(agent, [...(found.get(agent) ?? []), capability]);
  }
  return found;
}

type LiveFields = Pick<
  AgentRecord,
  'status' | 'health_status' | 'draining' | 'in_flight' | 'last_heartbeat' | 'stalled_since'
> & {
  readonly open_breakers: string[] | undefined;
};

export function upToDate({ stored, record }: CachedRecord, fields: LiveFields): AgentRecord {
  const same =
    record !== undefined &&
    record.in_flight === fields.in_flight &&
    record.last_heartbeat === fields.last_heartbeat &&
    record.stalled_since === fields.stalled_since &&
    record.status === fields.status &&
    record.health_status === fields.health_status &&
    record.draining === fields.draining &&
    record.open_breakers?.join() === fields.open_breakers?.join();
  if (same) return record;
  const { open_breakers, ...rest } = fields;
  return { ...stored, ...rest, open_breakers };
}
