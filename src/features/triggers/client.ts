// client.triggers: tasks that managers submit when something fails.

import { InvalidInput } from '../../base/errors/errors.js';
import { checkJson } from '../../base/json/encode.js';
import { urlProblem } from '../../base/net/addresses.js';
import { isLoopback } from '../../base/net/loopback.js';
import { validate } from '../../base/validation/validate.js';
import { checkBudgetTerms } from '../budgets/open.js';
import type { Instance } from '../instance.js';
import { prepareTask } from '../tasks/prepare.js';
import { InputNotMovable } from '../values/errors.js';
import { type Trigger, type TriggerSpec, triggerName, triggerSpec } from './contract.js';
import { TriggerNotFound } from './errors.js';
import { rulesOf } from './health-check.js';
import { toTrigger } from './rules.js';
import type { StoredTrigger } from './store.js';

const MAX_TRIGGERS = 500;

export class Triggers {
  readonly #instance: Instance;
  readonly #identity: string;

  /** Use client.triggers. */
  constructor(instance: Instance, identity: string) {
    this.#instance = instance;
    this.#identity = identity;
  }

  /**
   * Stores or replaces a trigger. A replaced trigger keeps its task count, and resumes if it had stopped. Rejects with
   * INVALID_INPUT, including for a URL that MUSTER_CALLBACK_HOSTS does not allow.
   */
  async set(spec: TriggerSpec, by = this.#identity): Promise<Trigger> {
    checkJson(spec, 'The trigger');
    const checked = validate(triggerSpec, spec, 'The trigger');
    const { config, ports, emitter } = this.#instance;
    // As with callbacks, remote users of the API must not be able to reach private networks through a manager.
    const isLocal = isLoopback(config.MUSTER_API_HOST);
    const { name, when, task } = checked;
    const problem = 'url' in when ? urlProblem(when.url, rulesOf(config, isLocal)) : undefined;
    if (problem !== undefined) throw InvalidInput('The trigger', `url: ${problem}`);
    checkBudgetTerms(task);
    const limits = { maxPayload: config.MUSTER_MAX_PAYLOAD, tooLarge: InputNotMovable };
    prepareTask('trigger', task, `00-${'1'.repeat(32)}-${'1'.repeat(16)}-01`, limits);
    for (;;) {
      const all = await ports.triggers.list();
      const before = all.find((one) => one.spec.name === name);
      if (before === undefined && all.length >= MAX_TRIGGERS)
        throw InvalidInput('The trigger', `the limit of ${MAX_TRIGGERS} triggers is reached; remove one first`);
      const { fired = 0, firings = [], lastTask, endedAt } = before ?? {};
      const next: StoredTrigger = {
        spec: checked,
        setBy: by,
        setAt: await ports.schedules.now(),
        isLocal,
        failures: 0,
        fired,
        firings: before?.stoppedAt === undefined ? firings : [],
        ...(lastTask !== undefined && { lastTask }),
        ...(endedAt !== undefined && { endedAt }),
      };
      if (!(await ports.triggers.swap(name, before, next))) continue;
      emitter.emit('trigger.set', { trigger: name, capability: task.capability, by });
      return toTrigger(next);
    }
  }

  /** Returns a trigger with its status, or undefined if it does not exist. */
  async get(name: string): Promise<Trigger | undefined> {
    const stored = await this.#instance.ports.triggers.find(name);
    return stored === undefined ? undefined : toTrigger(stored);
  }

  /** All triggers, sorted by name. */
  async list(): Promise<readonly Trigger[]> {
    return (await this.#instance.ports.triggers.list()).map(toTrigger);
  }

  /** Resumes a stopped trigger. Rejects with TRIGGER_NOT_FOUND. */
  async resume(name: string, by = this.#identity): Promise<Trigger> {
    const next = await this.#change(name, ({ stoppedAt: _, ...rest }) => ({ ...rest, firings: [], failures: 0 }));
    this.#instance.emitter.emit('trigger.resumed', { trigger: name, by });
    return toTrigger(next!);
  }

  /** Deletes a trigger, but not the tasks that it submitted. Rejects with TRIGGER_NOT_FOUND. */
  async remove(name: string, by = this.#identity): Promise<void> {
    await this.#change(name, () => undefined);
    this.#instance.emitter.emit('trigger.removed', { trigger: name, by });
  }

  async #change<To extends StoredTrigger | undefined>(name: string, to: (from: StoredTrigger) => To): Promise<To> {
    const { triggers } = this.#instance.ports;
    for (;;) {
      const from = await triggers.find(validate(triggerName, name, 'The trigger'));
      if (from === undefined) throw TriggerNotFound(name);
      const next = to(from);
      if (await triggers.swap(name, from, next)) return next;
    }
  }
}
