// Holds a task that began at level 0.2, where a safe rule refuses what that level allowed. A failure would start its
// compensation, and a retry would repeat the code before the refusal. So it waits until a person has changed the code.
import { reportFailure } from '../../../base/async/service.js';
import type { AttemptEnd } from '../../queue/attempt/rules/verdict.js';
import { APPROVAL, HISTORY_APPROVAL } from '../../queue/task/rules/reserved-keys.js';
import type { Host, Suspension } from '../../workflows/engine/host.js';

export interface Hold {
  readonly end: Suspension;
  /** `end`, once the question is stored. Without the question, the next attempt is refused and asks again. */
  readonly asked: Promise<AttemptEnd>;
}

export function askToContinue(host: Host, refusal: Error, keepsLocks: boolean): Hold {
  const { id, token } = host;
  const { instance } = host.client;
  const key = `${HISTORY_APPROVAL}level-0.2-${token}`;
  const question = `This task began at defaults 0.2, and is held. ${refusal.message} See "Upgrading from level 0.2" in CHANGELOG.md. After the change, approve to continue the task.`;
  const end = { kind: 'suspended', for: [`${APPROVAL}:${key}`], keepsLocks } as const;
  const asked = instance.ports.tasks.observe({ id, token, approvals: [{ key, question }] }).then(
    (): AttemptEnd => end,
    (error): AttemptEnd => {
      reportFailure(instance.emitter, 'hold a task', error);
      return { kind: 'handed_back' };
    },
  );
  return { end, asked };
}
