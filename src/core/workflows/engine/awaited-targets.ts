// The targets on which a task is suspended, and how they have changed since its last cached suspension.

import type { TargetChanges } from '../../queue/attempt/store.js';
import { APPROVAL, EVENT, INBOX, LOCK_TARGET, VOTE_TARGET } from '../../queue/task/rules/reserved-keys.js';
import type { WaitEntry } from '../histories/history.js';

/** undefined: only a time ends this wait. */
export function targetOf({ for: kind, target, inbox, step }: WaitEntry): string | undefined {
  switch (kind) {
    case 'task':
      return target;
    case 'vote':
      return VOTE_TARGET + target;
    case 'lock':
      return LOCK_TARGET + target;
    case 'approval':
      return `${APPROVAL}:${target}`;
    case 'event':
      return inbox === undefined ? `${EVENT}:${step}` : `${INBOX}:${inbox}`;
    default:
      return undefined;
  }
}

export class AwaitedTargets {
  readonly #byStep = new Map<string, string>();
  /** How many steps wait for each. */
  readonly #counts = new Map<string, number>();
  /** undefined until the first call of takeChanges(). */
  #changed: Set<string> | undefined;

  get all(): string[] {
    return [...this.#counts.keys()];
  }

  has(target: string): boolean {
    return this.#counts.has(target);
  }

  add(entry: WaitEntry): void {
    const target = targetOf(entry);
    if (this.#byStep.get(entry.step) === target) return;
    this.delete(entry.step);
    if (target === undefined) return;
    this.#byStep.set(entry.step, target);
    this.#count(target, 1);
  }

  delete(step: string): void {
    const target = this.#byStep.get(step);
    this.#byStep.delete(step);
    if (target !== undefined) this.#count(target, -1);
  }

  /**
   * For a cached suspension. It has all targets the first time, and if none has changed: the store may then have
   * recalled the task because it had other targets.
   */
  takeChanges(): { readonly for: string[]; readonly changes?: TargetChanges } {
    const changed = [...(this.#changed ?? [])];
    this.#changed = new Set();
    if (changed.length === 0) return { for: this.all };
    const removed = changed.filter((target) => !this.#counts.has(target));
    return { for: changed.filter((target) => this.#counts.has(target)), changes: { removed, size: this.#counts.size } };
  }

  #count(target: string, by: 1 | -1): void {
    const count = (this.#counts.get(target) ?? 0) + by;
    if (count === 0) this.#counts.delete(target);
    else this.#counts.set(target, count);
    this.#changed?.add(target);
  }
}
