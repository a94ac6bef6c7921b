// Counts the published tasks that a cap has refused and that cannot be waitlisted, because the manager may not
// declare the queue. Until an agent takes them, only their task queues know them.
import { repeat, type Service } from '../../../base/async/service.js';
import type { Bus } from '../../../base/bus/port.js';
import { taskQueue } from '../../../base/bus/topology.js';
import type { Clock } from '../../../base/time/clock.js';
import type { Emitter } from '../../emitter.js';
import { tasksIn } from './groups.js';
import type { BacklogStore } from './store.js';

const CHECK_MS = 10_000;

interface OverflowDeps {
  readonly ports: { readonly tasks: BacklogStore; readonly bus: Bus; readonly clock: Clock };
  readonly config: { readonly MUSTER_PREFIX: string };
  readonly emitter: Emitter;
}

/** A manager service. It follows each capability from its first refusal until its queues are empty. */
export function overflowCounter({ ports: { tasks, bus, clock }, config, emitter }: OverflowDeps): Service {
  const turn = async (): Promise<void> => {
    const overflows = await tasks.overflows();
    if (overflows.size === 0) return;
    const { groups } = await tasks.backlog();
    for (const capability of overflows.keys()) {
      const names = ([0, 1, 2, 3] as const).map((priority) => taskQueue(config.MUSTER_PREFIX, capability, priority));
      const queues = await Promise.all(names.map((name) => bus.inspect(name)));
      const messages = queues.reduce((sum, queue) => sum + (queue?.messages ?? 0), 0);
      const stored = tasksIn(groups.filter((group) => group.capability === capability && group.kind === 'ready'));
      await tasks.setOverflow(capability, messages === 0 ? undefined : Math.max(0, messages - stored));
    }
  };
  return repeat('overflow', turn, { clock, emitter, everyMs: CHECK_MS });
}
