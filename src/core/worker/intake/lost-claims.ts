// Hands back tasks that Redis lists for this instance but that are not here. That happens when a claim response or an
// assignment message is lost to a broken connection or a timeout. The instance's lease is still valid, so no other
// process would recover these tasks.

import { repeat, type Service } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';
import { handBack } from '../../queue/attempt/settle.js';

const CHECK_MS = 5000;
/** A task must be missing in two checks at least this far apart, because its message may be in flight. */
const CONFIRM_MS = 500;

export interface LostClaimsDeps {
  /** Whether a task is running here, or is about to start. */
  readonly isOurs: (id: string) => boolean;
  /** Called at each check for those tasks. A store that has lost its latest writes may list one that waits here. */
  readonly onListed?: (id: string) => void;
  /** Called before a task is handed back. Its assignment message may still arrive. */
  readonly onHandedBack: (id: string) => void;
}

export interface LostClaims extends Service {
  /** Checks now, because assignments that were on their way when the connection broke are lost. */
  onReconnected(): void;
}

export function lostClaims(instance: CoreInstance, { isOurs, onListed, onHandedBack }: LostClaimsDeps): LostClaims {
  const { ports, emitter, id: holder } = instance;
  const { tasks, clock } = ports;
  /** By task: when it was first found missing, on the monotonic clock. */
  let suspects: ReadonlyMap<string, number> = new Map();
  let hasReconnected = false;

  /** Hands back the tasks that are still missing. This does not count as a failed attempt. */
  const check = async (): Promise<number> => {
    // With a margin, because timers may fire slightly early.
    const nextMs = hasReconnected ? CONFIRM_MS + 10 : CHECK_MS;
    hasReconnected = false;
    const listed = await tasks.held(holder);
    for (const id of listed.filter(isOurs)) onListed?.(id);
    const missing = listed.filter((id) => !isOurs(id));
    const now = clock.monotonic();
    suspects = new Map(missing.map((id) => [id, suspects.get(id) ?? now]));
    let hasLost = false;
    for (const [id, since] of suspects) {
      const token = now - since >= CONFIRM_MS ? await tasks.token(id, holder) : undefined;
      // The task may have started here during the lookup.
      if (token === undefined || isOurs(id)) continue;
      onHandedBack(id);
      hasLost = true;
      await handBack(instance, { id, token, holder });
    }
    if (hasLost) await tasks.probeAssignments();
    return hasReconnected ? 0 : nextMs;
  };
  const loop = repeat('strays', check, { clock, emitter, everyMs: CHECK_MS, startsWithWait: true });
  return {
    start: () => loop.start(),
    stop: () => loop.stop(),
    onReconnected() {
      hasReconnected = true;
      loop.runNow();
    },
  };
}
