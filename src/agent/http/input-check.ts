// Checks a task's input against the schema that its HTTP agent registered, as an SDK agent does before its handler runs.
import { InvalidInput } from '../../base/errors/errors.js';
import { type Check, compileSchema } from '../../base/json/schema.js';
import type { CapabilityRecord } from '../../features/registry/contract.js';
import { undoneBy } from '../../features/tasks/rules/of-workflow.js';
import { WORKFLOW_TAG } from '../../features/workflows/rules.js';

/** Throws INVALID_INPUT. */
export type InputCheck = (capability: string, input: unknown) => void;

const MAX_SCHEMAS = 1000;

export class InputChecks {
  /** By the JSON text of the schema, least recently used first. */
  readonly #compiled = new Map<string, Check>();

  of(capabilities: readonly CapabilityRecord[]): InputCheck {
    return (capability, input) => {
      const offered = capabilities.find(({ name }) => name === capability);
      // The task that compensates for a workflow has an input of its own.
      if (undoneBy(input) !== undefined && offered?.tags.includes(WORKFLOW_TAG)) return;
      const schema = JSON.stringify(offered?.parameters ?? {});
      const problems = schema === '{}' ? [] : this.#compile(schema)(input);
      if (problems.length > 0) throw InvalidInput(`The input of '${capability}'`, problems.join('; '));
    };
  }

  #compile(schema: string): Check {
    const check = this.#compiled.get(schema) ?? compileSchema(schema);
    this.#compiled.delete(schema);
    this.#compiled.set(schema, check);
    if (this.#compiled.size > MAX_SCHEMAS) this.#compiled.delete(this.#compiled.keys().next().value!);
    return check;
  }
}
