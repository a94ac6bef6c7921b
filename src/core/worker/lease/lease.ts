// The lease of an instance. A separate thread renews it, so that a handler that blocks the event loop does not make the
// process appear dead. If the lease is lost, other agents may take over the running tasks.

import { reportFailure } from '../../../base/async/service.js';
import type { Cancel, Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import type { RedisPlace } from '../../instance.js';
import type { AgentStore } from '../../registry/store.js';
import { attachToThread, type LeaseListener, type ThreadRenewal } from './lease-threads.js';
import { renew } from './renewal.js';

export interface LeaseDeps {
  readonly agents: AgentStore;
  readonly clock: Clock;
  readonly emitter: Emitter;
  readonly instance: string;
  readonly agentId: string;
  readonly leaseMs: number;
  /** The lease is given up once the event loop has been blocked for this long. 0: never. */
  readonly maxStallMs: number;
  /** The Redis that the thread connects to. undefined (in memory): the event loop renews the lease. */
  readonly redis: RedisPlace | undefined;
  /** Called when the lease has expired. The registry has removed this instance, and its tasks were reassigned. */
  readonly onLost: (why: string) => void;
  /** Called after a pause of the process in which the lease may have expired, before any loss is known. */
  readonly onDoubt: () => void;
}

export class Lease {
  readonly #deps: LeaseDeps;
  #thread: ThreadRenewal | undefined;
  #endHere: Cancel | undefined;
  #isRenewing = false;

  constructor(deps: LeaseDeps) {
    this.#deps = deps;
  }

  /**
   * Starts the thread. That takes about 200 ms of CPU time, which is best spent while the agent waits for its queues and
   * not while it starts its first tasks.
   */
  prepare(): void {
    const { redis, instance, agentId, leaseMs, maxStallMs, emitter, onLost, onDoubt } = this.#deps;
    const listener: LeaseListener = {
      lost: onLost,
      doubted: onDoubt,
      stalled: (ms) => emitter.emit('agent.stalled', { agent: agentId, blocked_ms: ms }),
      failed: (why) => {
        emitter.emit('loop.failed', { loop: 'lease', error: why });
        // Without the thread, renew from the event loop.
        this.#thread = undefined;
        if (this.#isRenewing) this.#renewHere(true);
      },
    };
    if (redis !== undefined) this.#thread = attachToThread({ redis, leaseMs, maxStallMs }, instance, listener);
  }

  /** Call it once the agent has joined the registry. */
  start(): void {
    this.#isRenewing = true;
    if (this.#thread === undefined) this.#renewHere(false);
    else this.#thread.start();
  }

  #renewHere(takenOver: boolean): void {
    const { agents, clock, emitter, instance, leaseMs, onLost, redis } = this.#deps;
    this.#endHere?.();
    this.#endHere = renew({
      beat: () => agents.beat(instance, leaseMs),
      leaseMs,
      clock,
      onLost,
      onFailed: (error) => reportFailure(emitter, 'lease', error),
      takenOver,
      hasFailover: redis?.hasFailover === true,
    }).stop;
  }

  async stop(): Promise<void> {
    this.#isRenewing = false;
    this.#endHere?.();
    await this.#thread?.stop();
  }
}
