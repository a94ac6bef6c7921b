// Checks a task's input against the schema that its agent registered, as an SDK agent does before its handler runs.

import { InvalidInput } from '../../../base/errors/errors.js';
import { checkAgainst } from '../../../base/json/schema.js';
import { undoneBy, WORKFLOW_TAG } from '../../../core/queue/task/rules/of-workflow.js';
import type { CapabilityRecord } from '../../../core/registry/contract.js';

/** Throws INVALID_INPUT. */
export type InputCheck = (capability: string, input: unknown) => void;

export function inputCheckOf(capabilities: readonly CapabilityRecord[]): InputCheck {
  return (capability, input) => {
    const offered = capabilities.find(({ name }) => name === capability);
    // The task that compensates for a workflow has an input of its own.
    if (undoneBy(input) !== undefined && offered?.tags.includes(WORKFLOW_TAG)) return;
    const problems = checkAgainst(offered?.parameters ?? {}, input);
    if (problems.length > 0) throw InvalidInput(`The input of '${capability}'`, problems.join('; '));
  };
}
