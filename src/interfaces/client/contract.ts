// Declares a capability in a module that a web front end can import without the SDK.
import type { z } from 'zod';
import {
  type CapabilityContract,
  type CapabilityOptions,
  definedOptions,
} from '../../core/tasks/capability-contract.js';

/**
 * The name and schemas of a capability, which both clients can submit. An agent offers it with
 * `capability(order.name, order.options)`, which also validates them.
 */
export function contract<
  In extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Out extends z.ZodType = z.ZodType<z.core.util.JSONType>,
  Chunk extends z.ZodType = z.ZodType,
>(
  name: string,
  options: CapabilityOptions<In, Out, Chunk> = {},
): CapabilityContract<z.input<In>, z.output<Out>, z.output<In>, z.input<Out>, z.output<Chunk>> {
  return { name, options: definedOptions(options) as never };
}
