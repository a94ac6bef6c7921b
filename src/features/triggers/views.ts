// Reads triggers for the SDK, the CLI and the HTTP API, and shows what one would do with an event.
import { InvalidInput } from '../../base/errors/errors.js';
import type { Plan, SampleEvent, Trigger } from './contract.js';
import { TriggerNotFound } from './errors.js';
import { planOf } from './plan.js';
import { isEventTrigger, isWatched, toTrigger } from './rules.js';
import { SENDERS } from './senders.js';
import type { TriggerStore } from './store.js';

/** Sorted by name. */
export async function allTriggers(triggers: TriggerStore): Promise<Trigger[]> {
  const [all, activity] = await Promise.all([triggers.list(), triggers.activity()]);
  return all.map((stored) => toTrigger(stored, activity.get(stored.spec.name)));
}

/** With its latest deliveries. */
export async function findTrigger(triggers: TriggerStore, name: string): Promise<Trigger | undefined> {
  const stored = await triggers.find(name);
  if (stored === undefined || isWatched(stored)) return stored && toTrigger(stored);
  const [activity, deliveries] = await Promise.all([triggers.activity(), triggers.deliveries(name)]);
  return { ...toTrigger(stored, activity.get(name)), deliveries };
}

/** Changes nothing. Rejects with TRIGGER_NOT_FOUND or INVALID_INPUT. */
export async function tryTrigger(triggers: TriggerStore, name: string, { event, type }: SampleEvent): Promise<Plan> {
  const spec = (await triggers.find(name))?.spec;
  if (spec === undefined) throw TriggerNotFound(name);
  if (!isEventTrigger(spec)) throw InvalidInput('The trigger', `'${name}' watches failures, and receives no events`);
  const { when } = spec;
  if ('topic' in when) {
    const topic = type ?? when.topic;
    return planOf(spec, { id: 'test', type: topic, event: { event: topic, data: event } });
  }
  const inBody = SENDERS[when.webhook].typeOf(() => undefined, event);
  return planOf(spec, { id: 'test', type: type ?? inBody ?? when.types?.[0], event });
}
