// client.triggers: work that starts when something fails, a webhook or message arrives, or an event is published.

import { reportFailure } from '../../../base/async/service.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { isLoopback } from '../../../base/net/loopback.js';
import { sleep } from '../../../base/time/clock.js';
import { validate } from '../../../base/validation/validate.js';
import { type Namer, OPERATOR } from '../../../core/context/caller-context.js';
import { isForeign, type Owned, ownedBy, requireOwn } from '../../../core/queue/submit/tenant-names.js';
import { backlogDepsOf } from './backlog.js';
import { checkTrigger } from './check.js';
import { LOOP } from './consumer.js';
import {
  type CheckedTrigger,
  type Plan,
  type SampleEvent,
  sampleEvent,
  type Trigger,
  type TriggerSpec,
  triggerName,
} from './contract.js';
import { TriggerNotFound } from './errors.js';
import { ownerOf, storedTriggerName } from './owner.js';
import type { TriggerHost } from './ports.js';
import { unbindTopic } from './retired-queues.js';
import { earlierFilters, isEventTrigger, isWatched, toTrigger } from './rules.js';
import { REMOVAL, type StoredTrigger } from './store.js';
import { allTriggers, findTrigger, tryTrigger, type ViewDeps, viewsOf } from './views.js';

const MAX_TRIGGERS = 500;
/** How long set() waits for a manager to subscribe to a topic, and how often it checks. */
const SUBSCRIBE_MS = 5000;
const POLL_MS = 100;

const topicOf = (spec: CheckedTrigger | undefined): string | undefined =>
  spec !== undefined && 'topic' in spec.when ? spec.when.topic : undefined;

/** Throws INVALID_INPUT unless the trigger may read this queue. */
function checkQueue(name: string, queue: string, all: readonly StoredTrigger[], caller: Owned): void {
  if (caller.tenant !== undefined)
    throw InvalidInput('The trigger', "when.queue: a tenant's work may not read a queue, which others may share");
  const other = all.find(({ spec }) => spec.name !== name && 'queue' in spec.when && spec.when.queue === queue);
  if (other !== undefined)
    throw InvalidInput(
      'The trigger',
      `when.queue: the trigger ${other.spec.name} reads '${queue}', and each would take messages from the other; let one handler choose the work, or bind a second queue`,
    );
}

/** Rules that start work, as `client.triggers`. See docs/guides/webhooks.md. */
export class Triggers {
  readonly #instance: TriggerHost;
  readonly #identity: string;
  readonly #caller: Namer;

  /** Use client.triggers. */
  constructor(instance: TriggerHost, identity: string, caller = OPERATOR) {
    this.#caller = caller;
    this.#instance = instance;
    this.#identity = identity;
  }

  /**
   * Stores or replaces a trigger. A replaced trigger keeps its task count, and resumes if it had stopped. Rejects with
   * INVALID_INPUT, including for a URL that MUSTER_CALLBACK_HOSTS does not allow. A topic trigger receives
   * the events that are published after this resolves, unless its `problem` says that no manager has subscribed. The `problem`
   * of a queue trigger names a missing queue or permission.
   */
  async set(spec: TriggerSpec, by = this.#identity): Promise<Trigger> {
    const { config, ports, emitter } = this.#instance;
    // As with callbacks, remote users of the API must not be able to reach private networks through a manager.
    const isLocal = isLoopback(config.MUSTER_API_HOST);
    const given = checkTrigger(spec, config, isLocal);
    const namer = this.#caller.namerFor(given.task.tenant);
    const name = await storedTriggerName(ports.triggers, given.name, namer);
    const task = { ...given.task, ...ownedBy(given.task.tenant ?? namer.tenant) };
    const checked = { ...given, name, task } as CheckedTrigger;
    for (;;) {
      const all = await ports.triggers.list();
      const before = all.find((one) => one.spec.name === name);
      requireOwn('trigger', name, before && ownerOf(before.spec), ownerOf(checked));
      if ('queue' in checked.when) checkQueue(name, checked.when.queue, all, namer);
      if ('reply' in checked && namer.tenant !== undefined)
        throw InvalidInput('The trigger', "reply: a tenant's work may not use a destination, which others may share");
      if (before === undefined && all.length >= MAX_TRIGGERS)
        throw InvalidInput('The trigger', `the limit of ${MAX_TRIGGERS} triggers is reached; remove one first`);
      const continued = before !== undefined && isWatched(before) && !isEventTrigger(checked) ? before : undefined;
      const { fired = 0, firings = [], lastTask, endedAt } = continued ?? {};
      // The same topic keeps its queue, with the events that wait in it.
      const { queue = ports.names.name(8), isSubscribed } =
        topicOf(before?.spec) === topicOf(checked) ? (before ?? {}) : {};
      const wasRemoved = before === undefined && (await ports.triggers.receipt(name, [REMOVAL.key])) !== undefined;
      const generation = wasRemoved ? ports.names.name(8) : before?.generation;
      const setAt = await ports.schedules.now();
      const earlier = earlierFilters(before, checked, setAt);
      const next: StoredTrigger = {
        spec: checked,
        setBy: by,
        setAt,
        isLocal,
        failures: 0,
        fired,
        firings: before?.stoppedAt === undefined ? firings : [],
        ...(lastTask !== undefined && { lastTask }),
        ...(endedAt !== undefined && { endedAt }),
        ...(generation !== undefined && { generation }),
        ...(topicOf(checked) !== undefined && { queue, isSubscribed }),
        ...(earlier !== undefined && { earlier }),
      };
      if (!(await this.#swap(name, before, next))) continue;
      emitter.emit('trigger.set', { trigger: name, capability: task.capability, by });
      if (!isEventTrigger(checked)) return toTrigger(next);
      if ('queue' in checked.when) return this.#reported(next, checked.when.queue);
      return toTrigger(await this.#subscribed(next), (await ports.triggers.activity()).get(name));
    }
  }

  /** Managers declare the queue of a topic, since other users of the broker may lack the permission. */
  async #subscribed(stored: StoredTrigger): Promise<StoredTrigger> {
    if (stored.queue === undefined || stored.isSubscribed === true) return stored;
    const { triggers } = this.#instance.ports;
    const isSubscribed = await this.#untilManager(
      async () => (await triggers.find(stored.spec.name))?.isSubscribed === true,
    );
    return isSubscribed ? { ...stored, isSubscribed } : stored;
  }

  /** The trigger, once a manager has tried to read its queue. */
  async #reported(stored: StoredTrigger, queue: string): Promise<Trigger> {
    const { triggers } = this.#instance.ports;
    await this.#untilManager(async () => (await triggers.reports())[stored.spec.name]?.queue === queue);
    return (await viewsOf(this.#viewDeps(), [stored]))[0]!;
  }

  /** Resolves to false if no manager runs, or none has acted in time. */
  async #untilManager(hasActed: () => Promise<boolean>): Promise<boolean> {
    const { agents, clock } = this.#instance.ports;
    for (let waited = 0; waited < SUBSCRIBE_MS; waited += POLL_MS) {
      await sleep(clock, POLL_MS);
      if (await hasActed()) return true;
      if ([...(await agents.managers())].length === 0) break;
    }
    return false;
  }

  #viewDeps(): ViewDeps {
    return { ...backlogDepsOf(this.#instance), tasks: this.#instance.ports.tasks };
  }

  /** Returns a trigger with its status and latest deliveries, or undefined if it does not exist. */
  async get(name: string): Promise<Trigger | undefined> {
    return findTrigger(this.#viewDeps(), await this.#storedName(name));
  }

  /** All triggers, sorted by name. */
  async list(): Promise<readonly Trigger[]> {
    const all = await allTriggers(this.#viewDeps());
    return all.filter((trigger) => !isForeign(ownerOf(trigger), this.#caller));
  }

  /** Shows what a trigger would do with an event, and starts nothing. Rejects with TRIGGER_NOT_FOUND, INVALID_INPUT or PAYLOAD_TOO_LARGE. */
  async test(name: string, sample: SampleEvent): Promise<Plan> {
    name = await this.#storedName(name);
    const { ports, config, values } = this.#instance;
    return tryTrigger({ triggers: ports.triggers, config, values }, name, validate(sampleEvent, sample, 'The sample'));
  }

  /** Resumes a stopped trigger. Rejects with TRIGGER_NOT_FOUND. */
  async resume(name: string, by = this.#identity): Promise<Trigger> {
    name = await this.#storedName(name);
    const next = await this.#change(name, ({ stoppedAt: _, ...rest }) => ({ ...rest, firings: [], failures: 0 }));
    this.#instance.emitter.emit('trigger.resumed', { trigger: name, by });
    return toTrigger(next!, (await this.#instance.ports.triggers.activity()).get(name));
  }

  /**
   * Deletes a trigger, but not the tasks that it submitted. The events that still wait for it become dead letters. Rejects
   * with TRIGGER_NOT_FOUND.
   */
  async remove(name: string, by = this.#identity): Promise<void> {
    name = await this.#storedName(name);
    await this.#change(name, () => undefined);
    this.#instance.emitter.emit('trigger.removed', { trigger: name, by });
  }

  #storedName(name: string): Promise<string> {
    return storedTriggerName(this.#instance.ports.triggers, name, this.#caller);
  }

  async #change<To extends StoredTrigger | undefined>(name: string, to: (from: StoredTrigger) => To): Promise<To> {
    const { triggers } = this.#instance.ports;
    for (;;) {
      const from = await triggers.find(validate(triggerName, name, 'The trigger'));
      if (from === undefined) throw TriggerNotFound(name);
      const next = to(from);
      if (await this.#swap(name, from, next)) return next;
    }
  }

  /** If the change leaves a topic, a manager drains its queue. */
  async #swap(name: string, from: StoredTrigger | undefined, to: StoredTrigger | undefined): Promise<boolean> {
    const { ports, emitter } = this.#instance;
    if (from?.queue === undefined || from.queue === to?.queue) return ports.triggers.swap(name, from, to);
    await ports.triggers.retire(from);
    if (!(await ports.triggers.swap(name, from, to))) return false;
    // The manager unbinds it too, but the events until then would become dead letters.
    if (ports.bus.state === 'ready' && from.isSubscribed === true)
      await unbindTopic(this.#instance, from).catch((error) => reportFailure(emitter, LOOP, error));
    return true;
  }
}
