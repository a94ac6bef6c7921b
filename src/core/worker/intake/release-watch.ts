// Keeps an agent away from the queues of the capabilities whose new work goes to another release
// (docs/internals/adr/0027). The store refuses such an agent's claims, so a late or failed check costs only a message.

import { type Loop, repeat } from '../../../base/async/service.js';
import type { CoreInstance } from '../../instance.js';
import type { RegistryChange } from '../../registry/store.js';
import type { Scheduler } from './scheduler.js';

/** While superseded, in case a notification is lost. */
const POLL_MS = 5000;
/** The changes of a rolling deployment share a check. */
const AFTER_CHANGE_MS = 100;

export interface Supersession {
  readonly release: string;
  readonly capabilities: readonly string[];
  readonly superseded: readonly string[];
}

/** Whether a change in the registry may give an agent new work, or take it away. */
export function affectsStanding(change: RegistryChange, { release, capabilities, superseded }: Supersession): boolean {
  switch (change.kind) {
    case 'promoted':
      return true;
    case 'joined':
    case 'changed': {
      const isContested = ({ name }: { name: string }) => capabilities.includes(name) && !superseded.includes(name);
      return change.agent.release !== release && change.agent.capabilities.some(isContested);
    }
    case 'left':
      return superseded.length > 0;
    case 'draining':
      return !change.draining || superseded.length > 0;
    default:
      return false;
  }
}

export class ReleaseWatch implements Supersession {
  readonly release: string;
  readonly capabilities: readonly string[];
  superseded: readonly string[] = [];
  readonly #instance: CoreInstance;
  readonly #scheduler: Scheduler;
  readonly #loop: Loop;
  #isDue = false;

  constructor(instance: CoreInstance, scheduler: Scheduler, release: string, capabilities: readonly string[]) {
    this.release = release;
    this.capabilities = capabilities;
    this.#instance = instance;
    this.#scheduler = scheduler;
    const turn = async (): Promise<void> => {
      if (this.#isDue || this.superseded.length > 0) await this.check();
    };
    const options = { clock: instance.ports.clock, emitter: instance.emitter, everyMs: POLL_MS, startsWithWait: true };
    this.#loop = repeat('release', turn, options);
  }

  async start(): Promise<void> {
    await this.check();
    void this.#loop.start();
  }

  async check(): Promise<void> {
    this.#isDue = false;
    const superseded = await this.#instance.ports.releases.superseded(this.#instance.id, this.capabilities);
    if (superseded.join() === this.superseded.join()) return;
    this.superseded = superseded;
    this.#scheduler.setSuperseded(superseded);
  }

  onChange(change: RegistryChange): void {
    if (this.#isDue || !affectsStanding(change, this)) return;
    this.#isDue = true;
    this.#instance.ports.clock.after(AFTER_CHANGE_MS, () => this.#loop.runNow());
  }

  async stop(): Promise<void> {
    await this.#loop.stop();
  }
}
