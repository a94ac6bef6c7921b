// Counts the steps of a graph across the attempts of its task. LangGraph starts `recursionLimit` again in each invocation.
//
// Invariant: the count starts again only where a program would invoke the graph without Muster too, which is with an
// input, with an answer, and after the limit has stopped it.
import type { CheckpointMetadata } from '@langchain/langgraph-checkpoint';

interface Count {
  /** The first step that counts. */
  readonly origin: number;
  /** How many questions had been decided then. */
  readonly decisions: number;
}

type Metadata = CheckpointMetadata<{ muster_steps?: Count }>;

/** For one invocation. */
export class StepLimits {
  readonly #decisions: number;
  /** By namespace. */
  readonly #origins = new Map<string, number>();

  constructor(decisions: number) {
    this.#decisions = decisions;
  }

  onLoaded(namespace: string, { step, muster_steps: count }: Metadata): void {
    this.#origins.set(namespace, count?.decisions === this.#decisions ? count.origin : step + 1);
  }

  /** The metadata of a new checkpoint with the count, or undefined if the graph has used up its steps. */
  counted(namespace: string, metadata: Metadata, limit = Number.POSITIVE_INFINITY): Metadata | undefined {
    if (metadata.source === 'input') this.#origins.set(namespace, metadata.step);
    const origin = this.#origins.get(namespace) ?? metadata.step;
    if (metadata.step - origin > limit) return undefined;
    return { ...metadata, muster_steps: { origin, decisions: this.#decisions } };
  }
}
