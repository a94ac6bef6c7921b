// The retention policy in memory.

import type { Proposals, RetentionPolicy, RetentionStore } from '../../../core/ports/retention/store.js';
import { longest } from './rules.js';

export class MemoryRetentionStore implements RetentionStore {
  #proposals: Proposals = {};
  #policy: RetentionPolicy;
  readonly #onChange: (policy: RetentionPolicy) => void;

  /** `initial` applies until a manager proposes a policy. */
  constructor(initial: RetentionPolicy, onChange: (policy: RetentionPolicy) => void = () => undefined) {
    this.#onChange = onChange;
    this.#policy = initial;
  }

  async policy(): Promise<RetentionPolicy> {
    return this.#policy;
  }

  get known(): RetentionPolicy {
    return this.#policy;
  }

  async proposals(): Promise<Proposals> {
    return this.#proposals;
  }

  async swap(read: Proposals, proposals: Proposals): Promise<boolean> {
    if (JSON.stringify(read) !== JSON.stringify(this.#proposals)) return false;
    this.#proposals = proposals;
    this.#policy = longest(Object.values(proposals)) ?? this.#policy;
    this.#onChange(this.#policy);
    return true;
  }
}
