// Validates the state of a workflow.

import { InvalidInput } from '../../../base/errors/errors.js';
import { checkJson } from '../../../base/json/encode.js';
import type { StateData } from './contract.js';

/** The maximum size of the state as JSON, in bytes. */
const MAX_STATE = 64 * 1024;

/** Throws INVALID_INPUT if the state is not an object, or is too large. */
export function checkedState(state: unknown): StateData {
  checkJson(state, 'The state');
  if (typeof state !== 'object' || state === null || Array.isArray(state))
    throw InvalidInput('The state of a workflow', 'it is not an object');
  if (Buffer.byteLength(JSON.stringify(state)) > MAX_STATE)
    throw InvalidInput('The state of a workflow', `it is larger than ${MAX_STATE} bytes; store a reference instead`);
  return state as StateData;
}
