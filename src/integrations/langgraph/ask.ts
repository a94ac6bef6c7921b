// Calls an agent from a node of a graph.

import type { Client, SubmitOptions } from '../../app/client/client.js';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorRecord } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import { namedBy } from '../../core/adapter/index.js';
import type { CapabilityContract } from '../../core/tasks/capability-contract.js';
import { MAX_STEP } from '../../core/tasks/contract.js';
import { hostOf, type NodeRuntime } from './contexts.js';

export type AskOptions = Omit<SubmitOptions, 'idempotencyKey' | 'parent' | 'unique'>;

/** The namespace of a running node is `<node>:<id>`, preceded by those of its enclosing nodes, separated by '|'. */
const nodeNameOf = (namespace = ''): string | undefined =>
  namespace.split('|').at(-1)!.split(':', 1)[0]!.slice(0, MAX_STEP) || undefined;

/** The number of ask() calls in each run of a node. */
const calls = new WeakMap<object, number>();

/**
 * Submits a task, waits for it, and resolves to its result. Rejects like client.result() if it fails. `runtime` is the
 * second argument of the node. A node that runs again after a crash or an interrupt gets the same result for the same
 * input. A node that failed asks again. While the node waits, the agent uses its slot for other tasks.
 */
export async function ask<In, Out, Handled, Returned>(
  client: Client,
  capability: CapabilityContract<In, Out, Handled, Returned>,
  input: In,
  runtime: NodeRuntime,
  options?: AskOptions,
): Promise<Out>;
export async function ask(
  client: Client,
  capability: string,
  input: unknown,
  runtime: NodeRuntime,
  options?: AskOptions,
): Promise<unknown>;
export async function ask(
  client: Client,
  capability: string | CapabilityContract<unknown, unknown>,
  input: unknown,
  runtime: NodeRuntime,
  options: AskOptions = {},
): Promise<unknown> {
  const node = runtime?.executionInfo;
  if (node === undefined)
    throw InvalidInput('The runtime', 'it is not the second argument of a node: (state, runtime) => ask(..., runtime)');
  const call = (calls.get(node) ?? 0) + 1;
  calls.set(node, call);
  const positionKey = `graph/${node.taskId}/${call}`;
  const named = namedBy(capability);
  const how = { ...options, step: options.step ?? nodeNameOf(node.checkpointNs) };
  const host = hostOf(runtime);
  if (host?.asks !== undefined)
    return host.asks.ask({ named, input, options: how, node, signal: runtime.signal, positionKey });
  // The client of a request keeps the task in the request's trace and budget.
  const own = host?.context.client ?? client;
  const submit = (key?: string) => own.submit(named as never, input, { ...how, ...(key && { idempotencyKey: key }) });
  // Without stored state, a node runs again only after it failed.
  if (host !== undefined || node.threadId === undefined) return own.result(await submit());
  const task = await submit(positionKey).catch((error: unknown) => {
    // An earlier run of this node made this call with another input.
    if (errorRecord(error).code !== 'IDEMPOTENCY_CONFLICT') throw error;
    return submit(`${positionKey}/${digestOf([named.name, input, options])}`);
  });
  return own.result(task);
}
