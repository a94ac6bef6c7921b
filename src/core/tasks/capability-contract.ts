// The caller's view of a capability: its name, and the schemas of its input and output.

import type { z } from 'zod';
import type { RetryPolicy } from '../../base/async/retry.js';
import { type Duration, plainTimes, type WithDurations } from '../../base/time/temporal.js';
import type { BreakerLimits } from '../policies/breakers/contract.js';
import type { NamedLimit } from '../policies/limits/uses.js';
import type { Exposure } from '../ports/exposure/contract.js';
import type { UntrustedGuard } from '../queue/task/untrusted/contract.js';

export interface CapabilityOptions<In extends z.ZodType, Out extends z.ZodType, Chunk extends z.ZodType = z.ZodType> {
  /** A zod schema for the handler's input, checked before every attempt. Default: any JSON. */
  readonly input?: In;
  /** A zod schema for what the handler returns, checked after every attempt. Default: any JSON. */
  readonly output?: Out;
  /** A zod schema for the chunks that the handler emits. It also types client.stream(). Default: any JSON. */
  readonly chunk?: Chunk;
  /** What the capability does, for people and for agents that search for one. */
  readonly description?: string;
  /** A hint for people: "~100 tokens", "~30s compute". */
  readonly costEstimate?: string;
  /** Keywords for search. */
  readonly tags?: readonly string[];
  /** The timeout of one attempt, unless the task overrides it. Default: no limit. */
  readonly timeoutMs?: Duration;
  /**
   * How long a task may wait for its first attempt, unless it has its own `expirationMs`. It applies once an agent has
   * offered the capability (docs/guides/scheduling.md). Default: no limit.
   */
  readonly expirationMs?: Duration;
  /** How failed attempts are retried. A task's own policy overrides it, field by field (docs/guides/retries.md). */
  readonly retry?: RetryPolicy;
  /**
   * Overrides the circuit breaker settings for this capability. `ignore` lists error codes that do not count as
   * failures. false disables the breaker (docs/guides/breakers.md).
   */
  readonly breaker?: false | WithDurations<BreakerLimits>;
  /**
   * The protocols over which callers outside the fleet may start the capability, such as ['a2a', 'mcp']. With
   * `{ protocols, budget }`, each of their tasks gets that budget. Default: none.
   */
  readonly expose?: Exposure;
  /**
   * Guards the handler against work that came from outside the fleet. 'ask' holds such a task until a person approves
   * it, 'refuse' fails it, and 'allow' runs it. Default: 'ask' once another handler or a model has read the outside text,
   * and 'allow' before that or with `expose` (docs/guides/untrusted.md).
   */
  readonly untrusted?: UntrustedGuard | 'allow';
  /**
   * The limits that every task of this capability counts towards, in addition to the task's own. They apply once an
   * agent offers the capability (docs/guides/limits.md).
   */
  readonly limits?: readonly NamedLimit[];
  /** Lets the handler approve and refuse, and raise budgets. Default: false, since those decisions are for people. */
  readonly mayDecide?: boolean;
  /**
   * The input fields that become labels of its tasks: `['repo']`, or `{ customer: 'order.customer_id' }` to name the
   * labels (docs/guides/task-trees.md).
   */
  readonly labelFields?: readonly string[] | Readonly<Record<string, string>>;
  /** A label of its tasks, such as 'language'. Learned routing compares agents separately for each value. */
  readonly routeBy?: string;
}

/** The options of a defined capability, whose durations are in ms. */
export interface DefinedOptions<In extends z.ZodType, Out extends z.ZodType, Chunk extends z.ZodType = z.ZodType>
  extends CapabilityOptions<In, Out, Chunk> {
  /** The timeout of one attempt. */
  readonly timeoutMs?: number;
  /** How long a task may wait for its first attempt. */
  readonly expirationMs?: number;
  /** The circuit breaker settings. */
  readonly breaker?: false | BreakerLimits;
}

export function definedOptions(given: CapabilityOptions<z.ZodType, z.ZodType>): DefinedOptions<z.ZodType, z.ZodType> {
  const { breaker, ...options } = plainTimes(given);
  return breaker === undefined ? options : { ...options, breaker: breaker && plainTimes(breaker) };
}

/** `In` is the caller's input type, and `Out` the caller's result type. An agent adds the handler. */
export interface CapabilityContract<In, Out, Handled = In, Returned = Out, Chunk = unknown> {
  /** The name under which tasks are submitted. */
  readonly name: string;
  /** The options that it was defined with. */
  readonly options: DefinedOptions<z.ZodType<Handled, In>, z.ZodType<Out, Returned>, z.ZodType<Chunk>>;
}
