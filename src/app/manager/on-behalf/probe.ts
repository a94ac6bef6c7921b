// The breaker check for a task that an HTTP or bus-only agent has claimed. The result of a probe may be reported to
// another process, so the probe stays reserved for as long as the agent holds the task.

import { isLeftToOthers, reserveProbes } from '../../../core/policies/breakers/capability.js';
import { breakerOwner } from '../../../core/policies/breakers/owner.js';
import { isProbeStuck } from '../../../core/policies/breakers/stuck-probe.js';
import type { ClaimedTask } from '../../../core/queue/attempt/claimed.js';
import { failureOf, unstarted } from '../../../core/queue/attempt/settle.js';
import { isCompensation } from '../../../core/queue/task/rules/of-workflow.js';
import { proberOf, settleFor, settleForDeps } from '../../../core/tasks/on-behalf/settle.js';
import { decline } from '../../../core/worker/intake/decline.js';
import type { Instance } from '../../instance.js';

/** false: a breaker is open and the task is not its probe. The task is then deferred or routed again, without using an attempt. */
export async function passesBreakers(instance: Instance, holder: string, task: ClaimedTask): Promise<boolean> {
  const { breakers, ports } = instance;
  const { id, token } = task.grant;
  const { capability, tenant, parameters } = task.message;
  if (breakers.known.isQuiet || isCompensation(id, parameters)) return true;
  // While the store is unavailable, the attempt cannot be settled, so it counts as running.
  const isRunning = (): Promise<boolean> =>
    ports.tasks.token(id, holder).then(
      (current) => current === token,
      () => true,
    );
  const of = { capability, tenant, ...breakerOwner(await instance.agents(), holder) };
  const isStuck = () => isProbeStuck(instance, { id, root: task.root, agent: of.agent, release: of.release });
  const probes = await reserveProbes(breakers, of, { by: proberOf(holder, token), isRunning, isStuck });
  if (!(probes instanceof Error)) return true;
  if (isLeftToOthers(breakers, of, task.message.assigned_to)) {
    await decline(instance, task.grant, undefined, holder);
    return false;
  }
  const held = await ports.tasks.runningAttempt(id);
  if (held?.token === token)
    await settleFor(await settleForDeps(instance), held, unstarted(failureOf(probes, ports.clock.now())));
  return false;
}
