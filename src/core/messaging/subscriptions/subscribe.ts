// Starts a subscription of the SDK. See docs/guides/events.md.
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { fieldsOfBody } from '../../../base/json/body.js';
import { NAME_PATTERN, taskId } from '../../../base/names.js';
import { validate } from '../../../base/validation/validate.js';
import type { CoreInstance } from '../../instance.js';
import { TreeFilter } from '../../tasks/tree-filter.js';
import type { EventReceiver } from '../events/topics.js';
import { type EventRetryPolicy, eventRetryPolicy } from './contract.js';
import { DurableSubscriber } from './durable.js';
import type { Topic } from './topic.js';
import { type TransientOptions, TransientSubscriber } from './transient.js';

/** The options of Client.subscribe(). */
export interface SubscribeOptions {
  /** A name under which events are kept while no subscriber runs. Subscribers with the same name share the events. */
  readonly durable?: string | undefined;
  /** How many events are handled concurrently. 1 keeps their order. Default: 32 with `durable`, otherwise 10,000. */
  readonly concurrency?: number | undefined;
  /** With `durable`: how a failed event is retried. Default: 20 attempts, in about six minutes. */
  readonly retry?: EventRetryPolicy | undefined;
  /** With `durable`: removes the patterns that the subscription had before. Default: false, which adds to them. */
  readonly replace?: boolean | undefined;
}

/** A running subscription. `await using` cancels it at the end of the block. */
export interface Subscribed extends AsyncDisposable {
  /** Stops receiving events, and waits up to MUSTER_DRAIN_MS for the running handlers. */
  cancel(): Promise<void>;
}

const DURABLE_CONCURRENCY = 32;
const MAX_CONCURRENCY = 10_000;
const settings = z.object({
  concurrency: z.int().min(1).max(MAX_CONCURRENCY).optional(),
  retry: eventRetryPolicy.optional(),
  replace: z.boolean().optional(),
});

/** `root`: any task or run of the only tree whose events are wanted. Rejects with INVALID_INPUT. */
export async function subscribe(
  instance: CoreInstance,
  wanted: readonly (string | Topic)[],
  handler: EventReceiver,
  { durable, root, ...given }: SubscribeOptions & { readonly root?: string | undefined },
): Promise<Subscribed> {
  const { concurrency, retry, replace } = validate(settings, given, 'The subscription');
  const topics = wanted.filter((one): one is Topic => typeof one === 'object' && one !== null);
  const patterns = topics.length > 0 ? topics.map(({ name }) => name) : (wanted as readonly string[]);
  const refuse = (problem: string): Error => InvalidInput('The subscription', problem);
  if (wanted.length === 0 || patterns.length < wanted.length) throw refuse('give either patterns or declared topics');
  if (durable === undefined && (retry !== undefined || replace === true))
    throw refuse("'retry' and 'replace' need a 'durable' name, since only such a subscription is stored");
  if (durable !== undefined && !NAME_PATTERN.test(durable)) throw refuse(`'${durable}' is not a name`);
  if (durable !== undefined && root !== undefined)
    throw refuse("'root' cannot be used with 'durable', whose events may outlast the tree; omit one of them");

  const subscriber = {
    name: durable ?? patterns.join(' '),
    handler,
    topics,
    maxBytes: instance.config.MUSTER_MAX_PAYLOAD,
  };
  if (
    durable !== undefined &&
    instance.listeners.some((one) => one instanceof DurableSubscriber && one.conflictsWith(subscriber, patterns))
  )
    throw refuse(
      `'${durable}' already has another handler with other patterns, and either would get the events of both. Give each its own name, or one handler a list of patterns`,
    );
  const listener =
    durable === undefined
      ? new TransientSubscriber(instance, subscriber, {
          patterns,
          concurrency: concurrency ?? MAX_CONCURRENCY,
          filter: root === undefined ? undefined : await treeFilter(instance, root),
        })
      : new DurableSubscriber(instance, subscriber, {
          patterns,
          concurrency: concurrency ?? DURABLE_CONCURRENCY,
          retry: retry ?? {},
          replace: replace === true,
        });
  const cancel = (): Promise<void> => {
    if (listener instanceof TransientSubscriber) listener.discard();
    return instance.listeners.cancel(listener);
  };
  instance.ending.throwIfAborted();
  instance.listeners.add(listener, listener.handlers);
  try {
    await listener.start();
  } catch (error) {
    void cancel();
    throw error;
  }
  return { cancel, [Symbol.asyncDispose]: () => instance.whileClockRuns(cancel()) };
}

async function treeFilter(instance: CoreInstance, root: string): Promise<TransientOptions['filter']> {
  const tree = await TreeFilter.of(instance, validate(taskId, root, 'The root'));
  const maxBytes = instance.config.MUSTER_MAX_PAYLOAD;
  return (messages, isOver) =>
    tree.test(
      messages.map((message) => fieldsOfBody(message, maxBytes)),
      isOver,
    );
}
