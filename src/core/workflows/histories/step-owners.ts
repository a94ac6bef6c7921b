// Keeps apart the steps of workflows that hand one task to each other, and so share a history. A name belongs to the
// workflow that used it first. Another workflow records its step as '<name> (<capability>)'.
import type { StepKind } from './contract.js';

/** The holder of the entries before the first that names one. */
export const FIRST_HOLDER = '';

export class StepOwners {
  /** The workflow that writes the entries at present: FIRST_HOLDER, or a capability. */
  holder = FIRST_HOLDER;
  readonly #receivers = new Set<string>();
  /** By name. */
  readonly #owners = new Map<string, string>();

  passTo(holder: string): void {
    this.holder = holder;
    this.#receivers.add(holder);
  }

  /**
   * The steps of `context` stay with the task, and so do its events. An approval has its own rule: it covers one
   * capability.
   */
  add(name: string, kind: StepKind): void {
    const isShared = kind === 'event' || kind === 'approval' || (name.startsWith('#') && kind !== 'lock');
    if (!isShared && !this.#owners.has(name)) this.#owners.set(name, this.holder);
  }

  holderOf(capability: string): string {
    return this.#receivers.has(capability) ? capability : FIRST_HOLDER;
  }

  /** The name under which the history has a step of this capability's workflow. */
  stored(capability: string, name: string): string {
    // The end of a section follows its lock.
    const owner = this.#owners.get(name.replace(/^#unlock /, '#lock '));
    return owner === undefined || owner === this.holderOf(capability) ? name : `${name} (${capability})`;
  }

  /** The reverse of stored(). undefined: the step belongs to another workflow. */
  given(capability: string, stored: string): string | undefined {
    if (this.stored(capability, stored) !== stored) return undefined;
    const name = stored.slice(0, -` (${capability})`.length);
    return this.stored(capability, name) === stored ? name : stored;
  }
}
