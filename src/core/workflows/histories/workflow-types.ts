// Tracks which capabilities are workflows, from the offers that this process has seen. The knowledge is kept after the
// agents have left, or Redis has lost the registry.

import { Memoized } from '../../../base/async/memoized.js';
import type { Cancel } from '../../../base/time/clock.js';
import { WORKFLOW_TAG } from '../../queue/task/rules/of-workflow.js';
import type { AgentRecord, CapabilityRecord } from '../../registry/contract.js';
import type { AgentStore } from '../../registry/store.js';

export class WorkflowTypes {
  readonly #agents: AgentStore;
  readonly #isWorkflow = new Map<string, boolean>();
  readonly #subscribed = new Memoized(() => this.#subscribe());
  #loaded = new Memoized(() => this.#load());
  #off: Cancel | undefined;
  #isStopped = false;

  constructor(agents: AgentStore) {
    this.#agents = agents;
  }

  /** Reads the registry, unless this process is already subscribed to it. */
  load(): Promise<void> {
    return this.#loaded.get();
  }

  /** undefined: no agent is known to offer the capability. */
  async isWorkflow(capability: string): Promise<boolean | undefined> {
    await this.load();
    return this.#isWorkflow.get(capability);
  }

  /** The return value of workflow() identifies a workflow, even if no agent offers it. */
  markDefinition({ name, record }: { readonly name: string; readonly record?: Pick<CapabilityRecord, 'tags'> }): void {
    if (record?.tags.includes(WORKFLOW_TAG)) this.markWorkflow(name);
  }

  markWorkflow(capability: string): void {
    this.#isWorkflow.set(capability, true);
  }

  stop(): void {
    this.#isStopped = true;
    this.#off?.();
  }

  async #load(): Promise<void> {
    await this.#subscribed.get();
    this.#learn(await this.#agents.all());
  }

  async #subscribe(): Promise<void> {
    this.#off = await this.#agents.onChange(
      (change) => {
        if (change.kind === 'joined' || change.kind === 'changed') this.#learn([change.agent]);
      },
      () => {
        this.#loaded = new Memoized(() => this.#load());
      },
    );
    if (this.#isStopped) this.#off();
  }

  /** If agents disagree, the capability counts as a workflow: that costs time, but loses nothing. */
  #learn(agents: readonly AgentRecord[]): void {
    for (const { name, tags } of agents.flatMap(({ capabilities }) => capabilities))
      this.#isWorkflow.set(name, this.#isWorkflow.get(name) === true || tags.includes(WORKFLOW_TAG));
  }
}
