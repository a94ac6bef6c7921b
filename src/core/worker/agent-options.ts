// The options of an agent, and the card with which it describes itself in the registry.

import type { DefaultsLevel } from '../../base/defaults.js';
import type { NamesOf } from '../../base/validation/options.js';
import type { AgentCard } from '../registry/contract.js';
import type { DrainMode } from './intake/pace.js';

export interface AgentOptions {
  /** The display name, also used as the service name in traces. Default: the id. */
  readonly name?: string;
  /** A name that it shares with its replicas, and by which requests reach one of them. The pool of its login is one too. */
  readonly pool?: string;
  /**
   * The version of your program. It is shown with the agent and in dead letters, and used to detect a bad release when
   * a capability starts to fail.
   */
  readonly version?: string;
  /**
   * The release of your code, such as a commit. Work that waits stays on the release that began it, and new work goes to
   * the current one (docs/guides/releases.md). Default: the setting MUSTER_RELEASE.
   */
  readonly release?: string;
  /** Has no effect. */
  readonly defaults?: DefaultsLevel;
  /** How many tasks run concurrently. Default: the setting WORKER_CONCURRENCY. */
  readonly concurrency?: number;
  /**
   * How many plain handlers may wait in memory. With this many suspended, the agent takes no further tasks of their
   * capabilities, except those that they need. As many may wait through `context.client`, lending their slots; a further
   * such wait fails with TOO_MANY_WAITING. With 0, those keep their slots.
   * Default: 10,000.
   */
  readonly waiting?: number;
  /** How many slots are reserved for P0 tasks. Default: 0. */
  readonly reserveP0?: number;
  /**
   * How the agent receives tasks. 'pull': it fetches one for each free slot, in priority order. 'push': the
   * broker sends them ahead, which is faster for short tasks. 'auto' (default): it chooses by task duration.
   */
  readonly fetchMode?: DrainMode;
  /**
   * How many requests and broadcasts are handled concurrently, in addition to tasks. Default: the greater of 16 and
   * `concurrency`, and `reserveP0` more for P0.
   */
  readonly requests?: number;
  /** Tags that a task can ask for with `requires`, and by which `client.agents` and `muster agent list` filter. */
  readonly tags?: readonly string[];
  /** Arbitrary JSON that is shown with the agent. */
  readonly metadata?: AgentCard['metadata'];
  /**
   * The agent's HTTP base URL. Managers probe `healthz` under it. An unhealthy agent receives no requests, and no tasks
   * with `route: 'least-connections'`.
   */
  readonly baseUrl?: string;
  /**
   * A delivery is acknowledged to RabbitMQ after this time even if its task is still running. From then on, the lease
   * in Redis protects the task. Default: 10 min (RabbitMQ closes the channel after 30 min).
   */
  readonly ackAfterMs?: number;
}

export const AGENT_OPTIONS: NamesOf<AgentOptions> = {
  name: true,
  version: true,
  release: true,
  defaults: true,
  pool: true,
  concurrency: true,
  waiting: true,
  reserveP0: true,
  fetchMode: true,
  requests: true,
  tags: true,
  metadata: true,
  baseUrl: true,
  ackAfterMs: true,
};

/** The agent's description in the registry. */
export function cardOf(
  id: string,
  { name, version, release, tags, metadata, baseUrl }: AgentOptions,
  capabilities: AgentCard['capabilities'],
  capacity: number,
): AgentCard {
  return {
    agent_id: id,
    agent_name: name ?? id,
    version,
    ...(release && { release }),
    base_url: baseUrl,
    capabilities,
    capacity,
    tags: [...(tags ?? [])],
    metadata: { ...metadata },
  };
}
