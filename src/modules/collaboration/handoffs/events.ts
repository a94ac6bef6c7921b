// Events of handoffs.
import { event } from '../../../base/telemetry/define-event.js';
import type { OfTask } from '../../../core/queue/task/events.js';

export const handoffEvents = {
  /** An agent asked to hand off a running task. See docs/guides/collaboration.md. */
  'agent.handoff.requested': event<
    OfTask & { readonly handoff: string; readonly from: string; readonly agent?: string; readonly reason: string }
  >({
    level: 'info',
    message: (e) => `${e.from} asks ${e.agent ?? `an agent that offers ${e.capability}`} to take task ${e.task}`,
  }),
  /** The task was handed off. `by`: the receiving agent, or the capability if any agent may take the task. */
  'agent.handoff.accepted': event<OfTask & { readonly handoff: string; readonly from: string; readonly by: string }>({
    level: 'info',
    message: (e) => `task ${e.task} was handed off from ${e.from} to ${e.by}`,
  }),
  /** The handoff was declined, and the task stays with its agent. */
  'agent.handoff.declined': event<
    OfTask & { readonly handoff: string; readonly from: string; readonly by: string; readonly reason: string }
  >({
    level: 'info',
    message: (e) => `${e.by} declined to take task ${e.task} from ${e.from}`,
  }),
};
