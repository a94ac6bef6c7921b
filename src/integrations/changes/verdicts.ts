// Checks code against certain workflows, for a move to its release.
import type { Instance } from '../../app/instance.js';
import { redactText } from '../../base/telemetry/redact.js';
import { validate } from '../../base/validation/validate.js';
import type { Offer } from '../../core/runtime/agent/capability.js';
import { storedRecords } from '../../core/runtime/workflows/stored-records.js';
import { checkRequest, type Verdicts } from '../../modules/automation/releases/contract.js';
import { checkRecords } from './check.js';
import type { CheckedWorkflow } from './contract.js';
import { shortened } from './entries.js';

/** A workflow fits only if it has no finding, and nothing about it was left unchecked. */
function verdictOf({ findings, gaps }: CheckedWorkflow): Verdicts[string] {
  const [first] = [...findings, ...gaps];
  if (first === undefined) return null;
  return { reason: findings.length > 0 ? 'misfit' : 'unproven', message: shortened(redactText(first.message), 600) };
}

export async function verdictsOf(
  check: (onWorkflow: (workflow: CheckedWorkflow) => void) => Promise<unknown>,
): Promise<Verdicts> {
  const verdicts = new Map<string, Verdicts[string]>();
  await check((workflow) => verdicts.set(workflow.id, verdictOf(workflow)));
  return Object.fromEntries(verdicts);
}

/** Serves CHECK_ACTION in an agent. A workflow that has ended meanwhile gets no verdict. */
export function checkOwnCode(
  { ports, config }: Instance,
  offers: readonly Offer[],
  request: unknown,
  signal: AbortSignal,
): Promise<Verdicts> {
  const query = validate(checkRequest, request, 'The request');
  const source = storedRecords(ports, { config, signal });
  return verdictsOf((onWorkflow) => checkRecords(offers, source, { query, allowsMissing: true, onWorkflow, signal }));
}
