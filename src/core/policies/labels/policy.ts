// Gives a new task the labels that its capability takes from the input, so that it is found while it waits.
//
// The declarations are cached. A task that is stored without them gets its labels when it starts (add.ts).

import type { Clock } from '../../../base/time/clock.js';
import type { Draft, Policy } from '../../queue/policy.js';
import type { LabelEntry } from '../../queue/task/labels.js';
import type { AgentStore } from '../../registry/store.js';
import type { LabelFields, TaskMessage } from '../../tasks/contract.js';
import { changesTo, labelsOfInput, withLabels } from './rules.js';

const FRESH_MS = 5000;
/** Submissions to other partitions must not keep waiting for the one that has the registry. */
const UNAVAILABLE_MS = 60_000;

export class LabelsPolicy implements Policy {
  readonly name = 'labels';
  readonly #agents: Pick<AgentStore, 'labelFields'>;
  readonly #clock: Clock;
  #declared: ReadonlyMap<string, LabelFields> = new Map();
  #freshUntil = Number.NEGATIVE_INFINITY;
  #reading: Promise<void> | undefined;

  constructor(agents: Pick<AgentStore, 'labelFields'>, clock: Clock) {
    this.#agents = agents;
    this.#clock = clock;
  }

  load(): Promise<void> | undefined {
    if (this.#clock.monotonic() >= this.#freshUntil) this.#reading ??= this.#read();
    return this.#reading;
  }

  async #read(): Promise<void> {
    let freshMs = FRESH_MS;
    try {
      this.#declared = await this.#agents.labelFields();
    } catch {
      // The submission reports an outage of its own partition.
      freshMs = UNAVAILABLE_MS;
    }
    this.#freshUntil = this.#clock.monotonic() + freshMs;
    this.#reading = undefined;
  }

  /** An agent of this process has registered. */
  forget(): void {
    this.#freshUntil = Number.NEGATIVE_INFINITY;
  }

  labelsOf(capability: string, input: unknown): LabelEntry[] {
    const fields = this.#declared.get(capability);
    return fields === undefined ? [] : labelsOfInput(fields, input);
  }

  prepare(_task: Draft, message: TaskMessage): void {
    if (!this.#declared.has(message.capability)) return;
    const changes = changesTo(message, this.labelsOf(message.capability, message.parameters));
    if (changes.length > 0) Object.assign(message, withLabels(message, changes));
  }
}
