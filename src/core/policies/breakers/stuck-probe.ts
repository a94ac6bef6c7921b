// Detects a breaker's probe that cannot end, because an open breaker holds back a task that it needs.
import { reportFailure } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';
import { membersOf } from '../../queue/graph/cancellation/members.js';
import type { TreeTask } from '../../queue/task/lookup.js';
import { openOf } from './capability.js';

export interface ProbingAttempt {
  readonly id: string;
  readonly root: string;
  readonly agent: string;
  readonly release?: string | undefined;
  /** The tasks that its handler is known to wait for. It may wait for any of its descendants too. */
  readonly awaited?: readonly string[] | undefined;
}

const WAITING: readonly TreeTask['status'][] = ['ready', 'retrying', 'limited'];

/** Never rejects. */
export async function isProbeStuck(
  instance: CoreInstance,
  { id, root, agent, release, awaited = [] }: ProbingAttempt,
): Promise<boolean> {
  const { ports, breakers, emitter } = instance;
  const isHeldBack = ({ status, capability, tenant }: TreeTask): boolean =>
    WAITING.includes(status) && openOf(breakers, { capability, tenant, agent, release }).length > 0;
  try {
    const [members, others] = await Promise.all([membersOf(ports.tasks, root), ports.tasks.findTreeTasks(awaited)]);
    return [...members.filter(({ path }) => path.includes(id)), ...others].some(isHeldBack);
  } catch (error) {
    reportFailure(emitter, 'check a probe', error);
    return false;
  }
}
