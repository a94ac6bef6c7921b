// Reports the progress of a workflow outside its history: in events, and in the failure count of its task.

import { inBackground } from '../../../base/async/service.js';
import { oweEvent } from '../../queue/replies/owed-events.js';
import { isInternal, type Numbered, type StepEntry } from '../histories/history.js';
import { WAKE_MS } from '../histories/outside.js';
import type { History } from './history.js';
import type { Host } from './host.js';
import { throughOutages } from './outage.js';

export class WorkflowReporter {
  readonly #host: Host;
  readonly #history: History;
  #hasProgressed = false;

  constructor(host: Host, history: History) {
    this.#host = host;
    this.#history = history;
  }

  onRecorded(step: Numbered<StepEntry>): void {
    const { name, kind, error, ms = 0 } = step;
    if (error !== undefined) return;
    if (!this.#hasProgressed && this.#history.progress.repeats.isAdvance(step)) {
      // Otherwise a month-long workflow would be dead after a few failures or lost agents, however far apart.
      if (this.#host.attempt > 1) this.#host.resetFailureCount();
      this.#hasProgressed = true;
    }
    if (isInternal(name)) return;
    const { id: workflow, type: workflow_type } = this.#history.workflow;
    const completed = { workflow, workflow_type, step: name, kind, duration_ms: ms };
    this.#host.client.instance.emitter.emit('workflow.step.completed', completed);
  }

  /** Call before the task completes. */
  async onCompleted(): Promise<void> {
    const { id: workflow, type: workflow_type, startedAt, updatedAt } = this.#history.workflow;
    const { emitter, ports } = this.#host.client.instance;
    const { messages, steps } = this.#history.progress;
    if (messages.allUnread(steps).length > 0) {
      // Brings forward the check in which a manager makes dead letters of them.
      const written = ports.workflows.write(workflow, { set: { hasMessages: true }, checkInMs: WAKE_MS });
      inBackground(emitter, 'report unread messages', written);
    }
    const ended = { status: 'completed', phase: 'completed', duration_ms: updatedAt - startedAt } as const;
    const event = { event: 'workflow.ended', at: updatedAt, data: { workflow, workflow_type, ...ended } } as const;
    const owe = () => oweEvent(ports.tasks, workflow, event);
    emitter.emit(event.event, event.data, await throughOutages(this.#host.client.instance, this.#host.signal, owe));
  }
}
