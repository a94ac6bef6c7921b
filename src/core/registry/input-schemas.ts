// Muster checks the input of an HTTP or bus-only agent against the schemas in its card. A keyword that it cannot apply
// would let invalid input run, so such a card is refused.
import { InvalidInput } from '../../base/errors/errors.js';
import { enforceable } from '../../base/json/enforceable-schema.js';
import { KEYWORDS, mapSchema } from '../../base/json/schema-keywords.js';
import { unknownName } from '../../base/validation/closest.js';
import { checkLabelFields } from '../policies/labels/rules.js';
import type { AgentCard } from './contract.js';

const MAX_REPORTED = 10;

/** Throws INVALID_INPUT. `card`: with expanded schemas. */
export function requireEnforceable({ capabilities, validates_input }: AgentCard): void {
  for (const { name, label_fields, parameters } of capabilities) checkLabelFields(name, label_fields, parameters);
  if (validates_input === true) return;
  for (const { name, parameters } of capabilities) {
    const problems = [...problemsOf(parameters)].slice(0, MAX_REPORTED);
    if (problems.length === 0) continue;
    const next = `name your own keywords x-..., or add "validates_input": true to the card if the agent checks its input`;
    throw InvalidInput(`The input schema of '${name}'`, `${problems.join('; ')}. Correct it, ${next}`);
  }
}

function problemsOf(parameters: unknown): Set<string> {
  const { schema, unenforced } = enforceable(parameters);
  const problems = new Set(unenforced.map((at) => `${at} has a value that Muster cannot apply`));
  mapSchema(schema, (part) => {
    for (const keyword of Object.keys(part))
      if (!KEYWORDS.includes(keyword) && !keyword.startsWith('x-')) problems.add(unknownName(keyword, KEYWORDS));
    return part;
  });
  return problems;
}
