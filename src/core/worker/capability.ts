// Defines a capability: a name, and zod schemas for its input and output. Callers import the definition; agents add a
// handler.

import type { z } from 'zod';
import { retryPolicy } from '../../base/async/retry.js';
import { dateRestorer } from '../../base/json/dates.js';
import { publishedSchema } from '../../base/json/published-schema.js';
import { variationOf } from '../../base/json/schema-variation.js';
import { name as nameSchema } from '../../base/names.js';
import type { Config } from '../../base/process/config.js';
import { checkOptions, type NamesOf } from '../../base/validation/options.js';
import { requireZod } from '../../base/validation/require-zod.js';
import { refuseOptions } from '../../base/validation/surplus.js';
import { validate } from '../../base/validation/validate.js';
import { toRecord } from '../policies/breakers/capability.js';
import { type BreakerLimits, capabilityBreaker } from '../policies/breakers/contract.js';
import { checkUnits } from '../policies/costs/units.js';
import { limitText } from '../policies/limits/uses.js';
import { exposure, exposureOption } from '../ports/exposure/contract.js';
import { untrustedOption } from '../queue/task/untrusted/contract.js';
import { type CapabilityRecord, routeBy } from '../registry/contract.js';
import { checkLabelFields } from '../registry/label-fields.js';
import {
  type CapabilityContract,
  type CapabilityOptions,
  type DefinedOptions,
  definedOptions,
} from '../tasks/capability-contract.js';
import { expirationMs, labelFields, limitKeys } from '../tasks/contract.js';
import type { RunningFlow } from '../workflows/flow/running-flow.js';
import type { Attempt } from './attempt/attempt.js';
import type { Context } from './attempt/context.js';
import { pulse } from './lease/pulse.js';
import { type Readings, readInput } from './readings/input.js';

export const CAPABILITY_OPTIONS: NamesOf<CapabilityOptions<z.ZodType, z.ZodType>> = {
  input: true,
  output: true,
  chunk: true,
  description: true,
  costEstimate: true,
  tags: true,
  timeoutMs: true,
  expirationMs: true,
  retry: true,
  breaker: true,
  expose: true,
  untrusted: true,
  limits: true,
  mayDecide: true,
  labelFields: true,
  routeBy: true,
};

/** A capability. `In` is the input that callers pass, and `Out` the result that they receive. */
export interface Capability<In, Out, Handled = In, Returned = Out, Chunk = unknown>
  extends CapabilityContract<In, Out, Handled, Returned, Chunk> {
  /** Attaches a handler, and returns an offer to pass to agent(). */
  handle(handler: Handler<Handled, Returned>): Offer;
}

/** Returns the result or throws. Throw an error with `retryable: false` to fail the task without a retry. */
export type Handler<Handled, Returned> = (input: Handled, context: Context) => Returned | Promise<Returned>;

/** A capability with its handler. */
export interface Offer {
  /** The name of the capability. */
  readonly name: string;
  /** What the agent publishes about it in the registry. */
  readonly record: CapabilityRecord;
  /** The capability's timeout for one attempt. */
  readonly timeoutMs: number | undefined;
  /** The capability's circuit breaker settings. */
  readonly breaker?: false | BreakerLimits;
  /** The schema of the chunks that the handler emits. */
  readonly chunk?: z.ZodType | undefined;
  /** Whether the handler may decide approvals. */
  readonly mayDecide?: boolean;
  /** @internal Called when an agent starts. Throws if its settings do not permit the offer. */
  readonly checkSettings?: (config: Config) => void;
  /** @internal Whether the input matches its schema. */
  readonly accepts?: (input: unknown) => boolean;
  /**
   * Validates the input, runs the handler, and validates the output. Throws INVALID_INPUT if either does not match its
   * schema.
   */
  invoke(input: unknown, context: Context): Promise<unknown>;
}

/** Defines a capability. Throws INVALID_INPUT if the name, a schema or another option is invalid. */
export function capability<
  In extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Out extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Chunk extends z.ZodType = z.ZodType,
>(
  name: string,
  options: CapabilityOptions<In, Out, Chunk> = {},
): Capability<z.input<In>, z.output<Out>, z.output<In>, z.input<Out>, z.output<Chunk>> {
  validate(nameSchema, name, `The capability name`);
  checkOptions('capability', options, CAPABILITY_OPTIONS);
  const defined = definedOptions(options);
  requireZod(options.input, `The input schema of '${name}'`);
  requireZod(options.output, `The output schema of '${name}'`);
  requireZod(options.chunk, `The chunk schema of '${name}'`);
  if (options.retry !== undefined) validate(retryPolicy, options.retry, `The retry policy of '${name}'`);
  if (options.breaker !== undefined && options.breaker !== false)
    validate(capabilityBreaker, defined.breaker, `The breaker of '${name}'`);
  validate(untrustedOption.optional(), options.untrusted, `The option 'untrusted' of '${name}'`);
  validate(limitKeys.optional(), options.limits, `The option 'limits' of '${name}'`);
  validate(expirationMs.optional(), defined.expirationMs, `The option 'expirationMs' of '${name}'`);
  validate(routeBy.optional(), options.routeBy, `The option 'routeBy' of '${name}'`);
  labelFieldsOf(name, options);
  const expose = validate(exposureOption.optional(), options.expose, `The option 'expose' of '${name}'`);
  if (expose !== undefined && 'protocols' in expose) checkUnits(expose.budget ?? {});
  return {
    name,
    options: defined as never,
    handle(handler, surplus?: unknown) {
      refuseOptions('handle', surplus);
      return offer(name, defined, handler as Handler<unknown, unknown>);
    },
  };
}

function labelFieldsOf(name: string, { labelFields: given, input }: CapabilityOptions<z.ZodType, z.ZodType>) {
  if (given === undefined) return undefined;
  const named = Array.isArray(given) ? Object.fromEntries(given.map((path) => [path, path])) : given;
  const fields = validate(labelFields, named, `The option 'labelFields' of '${name}'`);
  checkLabelFields(name, fields, input && publishedSchema(input, 'input'));
  return { label_fields: fields };
}

/** undefined: the input is not stored, as in a request, or in a call from the handler of another capability. */
function readingsOf(context: Context, name: string): Readings | undefined {
  const { capability: running, flow } = Object(context) as Partial<Attempt>;
  if (running !== name || context.kind !== 'task') return undefined;
  return (flow as RunningFlow | undefined)?.readings ?? (context as Attempt).openReadings();
}

function offer(name: string, options: DefinedOptions<z.ZodType, z.ZodType>, handler: Handler<unknown, unknown>): Offer {
  const { input, output } = options;
  const result = output === undefined ? undefined : publishedSchema(output, 'output');
  const withDates = dateRestorer(input, 'input');
  return {
    name,
    record: {
      name,
      description: options.description ?? '',
      parameters: input === undefined ? {} : publishedSchema(input, 'input'),
      result,
      cost_estimate: options.costEstimate,
      tags: [...(options.tags ?? [])],
      retry: options.retry,
      ...(options.timeoutMs === undefined ? {} : { timeout_ms: options.timeoutMs }),
      ...(options.expirationMs === undefined ? {} : { expiration_ms: options.expirationMs }),
      ...(options.breaker === undefined ? {} : { breaker: toRecord(options.breaker) }),
      ...(options.untrusted === 'allow'
        ? { accepts_untrusted: true }
        : options.untrusted && { untrusted: options.untrusted }),
      ...(options.limits?.length ? { limits: options.limits.map(limitText) } : {}),
      ...labelFieldsOf(name, options),
      ...(options.routeBy === undefined ? {} : { route_by: options.routeBy }),
      ...(options.expose === undefined ? {} : { expose: exposure.parse(options.expose) }),
    },
    timeoutMs: options.timeoutMs,
    breaker: options.breaker,
    chunk: options.chunk,
    mayDecide: options.mayDecide === true,
    accepts(value) {
      try {
        return input?.safeParse(withDates === undefined ? value : withDates(value)).success ?? true;
      } catch {
        // A schema that throws is a fault of this code, which invoke() reports.
        return true;
      }
    },
    async invoke(value, context) {
      const given = withDates === undefined ? value : withDates(value);
      const readings = input !== undefined && variationOf(input) !== 'none' ? readingsOf(context, name) : undefined;
      const { value: checked } =
        readings === undefined
          ? { value: input === undefined ? value : validate(input, given, `The input of '${name}'`) }
          : await readInput(input!, given, name, readings);
      pulse();
      if (context?.kind === 'task') (context as Attempt).hasCalledHandler = true;
      const returned = await handler(checked, context);
      if ((context as Partial<Attempt> | undefined)?.skipReason !== undefined) return null;
      return output === undefined ? returned : validate(output, returned, `What the handler of '${name}' returned`);
    },
  };
}
