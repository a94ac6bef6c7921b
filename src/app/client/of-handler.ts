// `context.client`: a client whose calls belong to an attempt. Each method is wrapped as effects.ts classifies it.
//
// Invariants: a write takes effect once per task, and no call begins or settles after the task was suspended.

import type { HandlerCalls } from '../../base/calls.js';
import { propertyOf } from '../../base/errors/record.js';
import type { RunHandle } from '../../core/tasks/client.js';
import { TaskHandle } from '../../core/tasks/handle.js';
import { withOutputTypes } from '../../core/tasks/read-result.js';
import { snapshotOf } from '../../core/workflows/engine/snapshot.js';
import type { Client } from './client.js';
import { CLIENT_EFFECTS, type Effect, FEATURE_EFFECTS, nameOf, type Write } from './effects.js';

type Method = (...args: unknown[]) => Promise<unknown>;
type Options = Readonly<Record<string, unknown>>;

/** These say when or how a call is made. They often derive from the time, and do not make it another call. */
const INCIDENTAL = [
  'notBefore',
  'deadlineAt',
  'delayMs',
  'deadlineMs',
  'expirationMs',
  'timeoutMs',
  'signal',
  'traceparent',
];

export function clientOfHandler(client: Client, calls: HandlerCalls): Client {
  const wrapping = <T extends object>(owner: string, target: T, effects: Readonly<Record<string, Effect>>): T => {
    const members = new Map<string, unknown>();
    const wrapped = (name: string): unknown => {
      const member = Reflect.get(target, name);
      if (Object.hasOwn(effects, name))
        return wrap({ client, calls, name: `${owner}.${name}` }, effects[name]!, (member as Method).bind(target));
      return wrapping(name, member as object, FEATURE_EFFECTS[name as keyof typeof FEATURE_EFFECTS]);
    };
    const isWrapped = (name: string): boolean =>
      Object.hasOwn(effects, name) || (owner === 'client' && Object.hasOwn(FEATURE_EFFECTS, name));
    return new Proxy(Object.create(Object.getPrototypeOf(target)), {
      get(own, name) {
        if (Object.hasOwn(own, name)) return own[name];
        if (typeof name !== 'string' || !isWrapped(name)) return Reflect.get(target, name);
        if (!members.has(name)) members.set(name, wrapped(name));
        return members.get(name);
      },
    });
  };
  return wrapping('client', client, CLIENT_EFFECTS);
}

interface Caller {
  readonly client: Client;
  readonly calls: HandlerCalls;
  /** Such as 'client.submit'. */
  readonly name: string;
}

function wrap(caller: Caller, effect: Effect, method: Method): (...args: unknown[]) => unknown {
  const { calls, name } = caller;
  const { gate } = calls;
  switch (effect) {
    case 'local':
      return method;
    case 'read':
      return (...args) => gate.pass(() => method(...args));
    case 'stream':
      return (...args) => {
        const entries = method(...args) as unknown as AsyncGenerator;
        const next = entries.next.bind(entries);
        return Object.assign(entries, { next: () => gate.pass(next) });
      };
    case 'section':
      return (first, work, ...rest) =>
        gate.pass(() => method(first, typeof work === 'function' ? gate.section(work as Method) : work, ...rest));
    case 'transaction':
      return (...args) => calls.watch(name, args[1], () => calls.finishing(method(...args)));
    case 'self-recorded':
      return (...args) => calls.watch(name, args[0], () => method(...args));
    default:
      return (...args) => calls.watchRecorded(name, nameOf(args[0]), () => record(caller, effect, method, args));
  }
}

async function record(caller: Caller, write: Write, method: Method, given: unknown[]): Promise<unknown> {
  const { client, calls, name } = caller;
  // The transaction may roll back, and the handler then has to make the call again.
  if (optionsOf(write, given)?.transaction !== undefined) return calls.finishing(method(...given));
  const content = contentOf(write, given);
  if (content === undefined) return method(...given);
  // The code may change its objects while the call is being recorded.
  const args = given.map((argument, i) => (i === 0 && write.isAddressed ? argument : snapshotOf(argument)));
  const options = optionsOf(write, args);
  const hasOwnKey = write.key !== undefined && options?.[write.key] !== undefined;
  const spec = {
    name,
    // The handler that receives a handoff makes its own calls.
    content: [calls.capability, content],
    by: client.identity,
    target: write.isAddressed && content[0],
    mayVary: hasOwnKey,
    isRequest: write.isRequest,
    startsWork: write.returns === 'task' || write.returns === 'run',
  };
  let original: { readonly value: unknown } | undefined;
  const stored = await calls.once(spec, async ({ key }) => {
    const isKeyed = key !== undefined && !hasOwnKey && acceptsKey(write, options, calls);
    const value = await (isKeyed ? callWithKey(write, method, args, key) : method(...args));
    original = { value };
    return storedForm(write, value);
  });
  const value = original === undefined ? restored(write, stored, args[0]) : original.value;
  if (write.returns === 'task') calls.onSubmitted([(value as TaskHandle).id]);
  if (write.returns === 'run') calls.onSubmitted([(value as RunHandle).id, ...(value as RunHandle).tasks]);
  return value;
}

/** The arguments that identify the call. undefined: they have no JSON, so the method will refuse them. */
function contentOf(write: Write, args: readonly unknown[]): unknown[] | undefined {
  const content = [(write.subject ?? (write.isAddressed ? nameOf : idOf))(args[0]), ...args.slice(1)];
  const options = optionsOf(write, args);
  if (options !== undefined) content[write.options!] = withoutIncidental(options);
  try {
    return JSON.parse(JSON.stringify(content));
  } catch (error) {
    if (error instanceof TypeError) return undefined;
    throw error;
  }
}

/** undefined: the method has none, or the method itself must judge what is in their place. */
function optionsOf({ options: position }: Write, args: readonly unknown[]): Options | undefined {
  if (position === undefined) return undefined;
  const given = args[position] === undefined && position > 0 ? {} : args[position];
  return typeof given === 'object' && given !== null ? (given as Options) : undefined;
}

/** A record that was read may stand for its task or workflow, and changes between attempts. */
const idOf = (subject: unknown): unknown => propertyOf(subject, 'id') ?? subject;

const withoutIncidental = (options: Options): Options =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !INCIDENTAL.includes(name)));

/**
 * Whether Muster may add an idempotency key, which makes a crash between the write and its record harmless. In a run,
 * the key would name the task. A task that has a key and the name of a step would pass for a subtask.
 */
function acceptsKey({ key, returns }: Write, options: Options | undefined, calls: HandlerCalls): boolean {
  if (key === undefined || options === undefined) return false;
  return returns === undefined || (calls.step ?? options.step ?? options.after ?? options.id) === undefined;
}

async function callWithKey(write: Write, method: Method, args: readonly unknown[], key: string): Promise<unknown> {
  const keyed = [...args];
  keyed[write.options!] = { ...optionsOf(write, args), [write.key!]: key };
  try {
    return await method(...keyed);
  } catch (error) {
    // An interrupted attempt has stored the task, with other incidental options.
    const id = propertyOf(propertyOf(error, 'details'), 'id');
    const isStored = propertyOf(error, 'code') === 'IDEMPOTENCY_CONFLICT' && typeof id === 'string';
    if (isStored && write.returns === 'task') return restored(write, { id }, args[0]);
    throw error;
  }
}

function storedForm({ returns }: Write, value: unknown): unknown {
  if (returns === 'task') return { ...(value as TaskHandle) };
  return returns === 'secret' ? { ...(value as object), key: undefined } : value;
}

function restored({ returns }: Write, stored: unknown, capability: unknown): unknown {
  if (returns !== 'task') return stored;
  const { id, deduplicated } = stored as TaskHandle;
  return withOutputTypes(new TaskHandle(id, deduplicated), Object(capability));
}
