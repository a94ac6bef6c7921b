// Validates payloads against the schemas that agents have registered.
import { type Check, compileSchema, isUnchecked } from '../../base/json/schema.js';
import type { AgentRecord } from '../../core/registry/contract.js';

/** After one check could not finish, the rest of the batch is refused too, or each would take the whole time limit. */
function untilUnchecked(check: Check): Check {
  let last: readonly string[] = [];
  return (payload) => {
    if (!isUnchecked(last)) last = check(payload);
    return last;
  };
}

/**
 * Returns a function that lists a payload's schema violations. Each schema is compiled once. If agents register
 * different schemas for a capability, the payload must match one of them.
 */
export function schemaChecks(
  agents: readonly AgentRecord[],
): (capability: string, payload: unknown) => readonly string[] {
  const checks = new Map<string, readonly Check[]>();
  const compile = (capability: string): Check[] => {
    const schemas = agents
      .filter(({ status }) => status !== 'offline')
      .flatMap((agent) => agent.capabilities.filter(({ name }) => name === capability))
      .map(({ parameters }) => JSON.stringify(parameters));
    return [...new Set(schemas)].map((schema) => untilUnchecked(compileSchema(schema)));
  };
  return (capability, payload) => {
    const problems = checks.getOrInsertComputed(capability, compile).map((check) => check(payload));
    return problems.length === 0 || problems.some((some) => some.length === 0) ? [] : problems[0]!;
  };
}
