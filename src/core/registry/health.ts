// Derives an agent's health from its recent probes.
import type { AgentRecord } from './contract.js';

export type Health = AgentRecord['health_status'];

/** After this many consecutive failed probes, an agent is no longer selected. */
export const UNHEALTHY_AFTER = 3;

/** The lowest failure count that yields this health. A new leader resumes counting from it. */
export function failuresOf(health: Health): number {
  return health === 'unhealthy' ? UNHEALTHY_AFTER : health === 'degraded' ? 1 : 0;
}

/** Healthy after one success, degraded after one failure (possibly a lost packet), unhealthy after several in a row. */
export function healthOf(failures: number): Health {
  if (failures === 0) return 'healthy';
  return failures >= UNHEALTHY_AFTER ? 'unhealthy' : 'degraded';
}

/** The probe URL: `healthz` under the agent's base_url. */
export function probeUrl(base: string): URL {
  const url = new URL(base);
  url.search = '';
  url.hash = '';
  if (!url.pathname.endsWith('/')) url.pathname += '/';
  return new URL('healthz', url);
}
