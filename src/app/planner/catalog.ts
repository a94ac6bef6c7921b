// Selects the capabilities that a plan may use.
import { InvalidInput } from '../../base/errors/errors.js';
import { intendedSchema } from '../../base/json/intended-schema.js';
import { RUN_PATTERN } from '../../core/queue/task/rules/of-pattern.js';
import type { AgentRecord } from '../../core/registry/contract.js';
import type { JsonSchema } from '../../core/registry/short-schema.js';
import { PLAN_AND_RUN } from './contract.js';

export interface Usable {
  readonly name: string;
  readonly description: string;
  readonly input: JsonSchema;
  readonly result?: JsonSchema;
}

/** These submit tasks that an approver of the plan would not see. */
const INDIRECT: readonly string[] = [PLAN_AND_RUN, RUN_PATTERN];
/** About 50,000 tokens. */
const MAX_CHARACTERS = 200_000;

export interface Restrictions {
  /** From the agent that offers the planner. */
  readonly permitted?: readonly string[] | undefined;
  /** From the caller. */
  readonly requested?: readonly string[] | undefined;
}

/** The capabilities of the agents that are online, sorted by name. Throws INVALID_INPUT. */
export function catalogOf(agents: readonly AgentRecord[], { permitted, requested }: Restrictions = {}): Usable[] {
  const found = new Map<string, Usable>();
  for (const { capabilities } of agents.filter(({ status }) => status !== 'offline'))
    for (const { name, description, parameters: input, result } of capabilities)
      if (!INDIRECT.includes(name) && (permitted ?? [name]).includes(name) && (requested ?? [name]).includes(name))
        found.set(name, { name, description, input: intendedSchema(input), ...(result && { result }) });
  const missing = requested?.find((name) => !found.has(name));
  if (missing !== undefined)
    throw invalid(`no online agent offers '${missing}', or plans may not use it. 'muster agent list' shows the agents`);
  if (found.size === 0) throw invalid('no online agent offers a capability that plans may use. Start an agent');
  const catalog = [...found.values()].sort((a, b) => (a.name < b.name ? -1 : 1));
  if (JSON.stringify(catalog).length > MAX_CHARACTERS)
    throw invalid(`their schemas exceed ${MAX_CHARACTERS} characters. Select some with --capability`);
  return catalog;
}

const invalid = (problem: string) => InvalidInput('The list of capabilities for the plan', problem);
