// Describes agents whose event loop is blocked.
import type { AgentRecord } from './contract.js';

export const STALL_ADVICE =
  'restart the agent, and move blocking code to a worker thread; with MUSTER_MAX_STALL_MS, other agents take over such tasks';

/** The status that the CLI and the dashboard show. */
export type ShownStatus = AgentRecord['status'] | 'stalled' | 'draining';

export function shownStatus(agent: Pick<AgentRecord, 'status' | 'stalled_since' | 'draining'>): ShownStatus {
  const { status, stalled_since, draining } = agent;
  if (status === 'offline') return status;
  if (stalled_since !== undefined) return 'stalled';
  return draining ? 'draining' : status;
}
