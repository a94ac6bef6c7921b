// Format 1 records no waits, so they are inferred from the suspended task.

import { runIdOfKey } from '../../../queue/submit/prepare.js';
import { APPROVAL, EVENT } from '../../../queue/task/rules/reserved-keys.js';
import type { Task } from '../../../tasks/contract.js';
import { keyOfStep } from '../rules.js';

/** A step that was repeated more often is shown without its task. */
const MAX_TIMES = 10;

interface ImpliedWait {
  readonly waits_for?: 'approval' | 'event' | 'task';
  readonly task?: string;
}

/** Each wait target of a suspended task contains the name of its step, or is a task that the step submitted. */
export function waitOfFormat1(id: string, step: string, task: Task | undefined): ImpliedWait {
  const targets = task?.status === 'suspended' ? task.waiting_for : [];
  if (targets.includes(`${APPROVAL}:${step}`)) return { waits_for: 'approval' };
  if (targets.includes(`${EVENT}:${step}`)) return { waits_for: 'event' };
  const tasks = targets.filter((target) => !target.startsWith('#'));
  for (let time = 1; time <= MAX_TIMES && tasks.length > 0; time++) {
    const own = runIdOfKey(keyOfStep(id, step, time));
    if (tasks.includes(own)) return { waits_for: 'task', task: own };
  }
  return {};
}
