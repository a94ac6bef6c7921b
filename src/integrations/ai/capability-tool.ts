// Describes a capability as a tool of the AI SDK.

import { dateRestorer } from '../../base/json/dates.js';
import { describedSchema } from '../../base/json/published-schema.js';
import type { Named } from '../../core/adapter/index.js';
import { sdkSchema } from './protocol.js';

export interface CapabilityTool {
  readonly definition: { readonly description: string | undefined; readonly inputSchema: object };
  /** Converts what the model wrote to the input of the task, which is validated when it is submitted. */
  inputOf(written: unknown): unknown;
}

export function capabilityTool({ options }: Named): CapabilityTool {
  const schema =
    options?.input === undefined ? { type: 'object', properties: {} } : describedSchema(options.input, 'input');
  // Providers accept only an object as the input of a tool.
  const isWrapped = schema.type !== 'object';
  const { $defs, ...input } = schema;
  const jsonSchema = isWrapped ? { type: 'object', properties: { input }, required: ['input'], $defs } : schema;
  const withDates = dateRestorer(options?.input, 'input') ?? ((value) => value);
  return {
    definition: { description: options?.description, inputSchema: sdkSchema(jsonSchema) },
    inputOf: (written) => withDates(isWrapped ? Object(written).input : written),
  };
}
