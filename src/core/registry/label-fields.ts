// Checks the input fields that a capability declares as labels.
import { InvalidInput } from '../../base/errors/errors.js';
import { isRecord } from '../../base/is-record.js';
import { show } from '../../base/names.js';
import { unknownName } from '../../base/validation/closest.js';
import type { LabelFields } from '../tasks/contract.js';

/** Throws INVALID_INPUT for a field that the JSON Schema of the input does not have, which is usually misspelled. */
export function checkLabelFields(capability: string, fields: LabelFields | undefined, schema: unknown): void {
  for (const path of Object.values(fields ?? {})) {
    let at = schema;
    for (const key of path.split('.')) {
      if (!isRecord(at) || !isRecord(at.properties) || at.additionalProperties) break;
      if (!Object.hasOwn(at.properties, key))
        throw InvalidInput(
          `The label field ${show(path)} of '${capability}'`,
          `its input has no such field: ${unknownName(key, Object.keys(at.properties))}`,
        );
      at = at.properties[key];
    }
  }
}
