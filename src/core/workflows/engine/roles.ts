// The roles of the steps that one attempt begins. A step is the application's own unless a library says otherwise.

import type { StepRole } from '../histories/contract.js';
import type { Entry } from '../histories/history.js';
import { impliedRole } from '../histories/release-0.2/implied-role.js';

export class Roles {
  readonly #declared = new Map<string, StepRole>();
  readonly #labels = new Map<string, string>();

  /** Call it before the step starts. */
  declare(name: string, role: StepRole, label?: string): void {
    this.#declared.set(name, role);
    if (label !== undefined) this.#labels.set(name, label);
  }

  of(name: string): StepRole {
    return this.#declared.get(name) ?? 'application';
  }

  /** The start or end of a step with its role. The usual role is omitted, unless the name would imply another. */
  marked(entry: Entry): Entry {
    if (entry.kind !== 'wait' && !('ms' in entry)) return entry;
    const name = entry.kind === 'wait' ? entry.step : entry.name;
    const role = this.of(name);
    if (role === 'application' && impliedRole(name) === role) return entry;
    const label = this.#labels.get(name);
    return { ...entry, role, ...(label !== undefined && { label }) };
  }
}
