// Reads triggers for the SDK, the CLI and the HTTP API, and shows what one would do with an event.

import { EVENT_NAMES } from '../../../app/catalog.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { show } from '../../../base/names.js';
import { matchesTopic } from '../../../core/messaging/events/rules.js';
import { type BacklogDeps, readBacklogs } from './backlog.js';
import { isReceived } from './check-filter.js';
import type { EventTrigger, Plan, QueueMessage, SampleEvent, Trigger, WebhookCondition } from './contract.js';
import { UNFINISHED_STATES } from './deliver.js';
import { TriggerNotFound } from './errors.js';
import { type Arrival, identified, reasonToIgnore, workOf } from './plan.js';
import type { TriggerReader } from './ports.js';
import { DELIVERY_LABEL, hasEvents, isEventTrigger, isWatched, toTrigger } from './rules.js';
import { SENDERS } from './senders.js';
import type { StoredTrigger } from './store.js';
import { largeJsonOf } from './submit.js';

const MAX_STORED_DELIVERIES = 1000;

export type ViewDeps = BacklogDeps & Pick<TriggerReader, 'tasks'>;

/** Sorted by name. */
export async function allTriggers(deps: ViewDeps): Promise<Trigger[]> {
  return viewsOf(deps, await deps.triggers.list());
}

/** With its latest deliveries. */
export async function findTrigger(deps: ViewDeps, name: string): Promise<Trigger | undefined> {
  const stored = await deps.triggers.find(name);
  if (stored === undefined || isWatched(stored)) return stored && toTrigger(stored);
  const [[view], deliveries] = await Promise.all([viewsOf(deps, [stored]), deps.triggers.deliveries(name)]);
  return { ...view!, deliveries };
}

export async function viewsOf(deps: ViewDeps, all: readonly StoredTrigger[]): Promise<Trigger[]> {
  const [activity, backlogs] = await Promise.all([deps.triggers.activity(), readBacklogs(deps, all)]);
  const views = all.map(async (stored) => {
    const { name } = stored.spec;
    const view = { ...toTrigger(stored, activity.get(name)), ...backlogs.find((one) => one.name === name) };
    const waiting = hasEvents(stored) ? await countStored(deps, name) : 0;
    return waiting === 0 ? view : { ...view, backlog: (view.backlog ?? 0) + waiting };
  });
  return Promise.all(views);
}

/** The deliveries that wait as tasks, for the rate limit or their recipient. */
async function countStored({ tasks }: ViewDeps, name: string): Promise<number> {
  const filter = { labels: { [DELIVERY_LABEL]: name }, states: UNFINISHED_STATES, outline: true };
  return (await tasks.page({ ...filter, limit: MAX_STORED_DELIVERIES })).tasks.length;
}

/** Changes nothing. Rejects with TRIGGER_NOT_FOUND, or with the error that would fail the delivery. */
export async function tryTrigger(
  stores: Pick<TriggerReader, 'triggers' | 'config' | 'values'>,
  name: string,
  sample: SampleEvent,
): Promise<Plan> {
  const spec = (await stores.triggers.find(name))?.spec;
  if (spec === undefined) throw TriggerNotFound(name);
  if (!isEventTrigger(spec)) throw InvalidInput('The trigger', `'${name}' watches failures, and receives no events`);
  const { when } = spec;
  const arrival = arrivalOf(spec, sample);
  const isOfTopic = !('topic' in when) || (matchesTopic(when.topic, arrival.type!) && isReceived(arrival.type!));
  const reason = isOfTopic ? reasonToIgnore(spec, arrival) : `it receives no events on ${arrival.type}`;
  if (reason !== undefined) return { action: 'ignore', reason };
  const work = workOf(spec, arrival);
  const input = work.action === 'send' ? work.send.data : work.task.parameters;
  await largeJsonOf(stores, input, spec.task.unique?.debounce_ms !== undefined);
  return work;
}

function arrivalOf(spec: EventTrigger, sample: SampleEvent): Arrival {
  const { when } = spec;
  if ('queue' in when) {
    const given = { exchange: '', routing_key: sample.type ?? when.queue, headers: {}, properties: {} };
    const message = { ...given, ...sample.delivery } as QueueMessage;
    return identified(spec, { type: message.routing_key, event: sample.event, message });
  }
  if (sample.delivery !== undefined) throw InvalidInput('The sample', 'delivery: only for a trigger on a queue');
  return 'topic' in when ? published(when.topic, sample) : posted(when, sample);
}

/** Muster's own events have their fields at the top level, and published ones have them in `data`. */
function published(pattern: string, { event: data, type = pattern.replace(/[*#]/g, 'test') }: SampleEvent): Arrival {
  const head = { event: type, at: new Date(0).toISOString(), source: 'test' };
  const isOwn = (EVENT_NAMES as readonly string[]).includes(type);
  return { id: 'test', type, event: isOwn ? { ...head, ...Object(data) } : { ...head, data } };
}

function posted({ webhook, types }: WebhookCondition, { event, type: given }: SampleEvent): Arrival {
  const { idOf, typeOf } = SENDERS[webhook];
  const type = typeOf(() => given ?? types?.[0], event);
  if (given !== undefined && given !== type)
    throw InvalidInput('The sample', `a ${webhook} webhook has its type in its body; put ${show(given)} there`);
  return { id: idOf(() => 'test', event), type, event };
}
