// The agent-level and fleet-level breakers of a capability and of its tenants, for code that runs or settles attempts
// (docs/guides/breakers.md).

import type { ErrorRecord } from '../../../base/errors/record.js';
import { compact } from '../../../base/objects.js';
import type { BreakerRules } from '../../../base/process/config.js';
import type { Breakers, ProbeOptions } from './breakers.js';
import type { Source } from './circuit.js';
import type { AgentCapability, BreakerLimits, BreakerRecord } from './contract.js';
import type { Probe } from './redis-store.js';
import type { Fleet } from './reporter.js';
import { agentBreaker, fleetBreaker, fleetWideBreakers, inRelease, tenantBreaker } from './rules.js';

const NONE: readonly string[] = [];
/** A process only estimates the store's time, so the store decides on a probe that is due this soon. */
const CLOCK_ERROR_MS = 250;

/** The fleet's breaker comes first, since its probe is more contended. */
export function namesOf({ capability, agent, tenant, release }: AgentCapability): readonly string[] {
  const names = [...fleetWideBreakers(capability, tenant, release), agentBreaker(capability, agent)];
  return tenant === undefined ? names : [...names, tenantBreaker(capability, tenant, agent)];
}

/** The names of the breakers that are not closed. */
export function openOf({ known }: Breakers, of: AgentCapability): readonly string[] {
  return known.isQuiet ? NONE : namesOf(of).filter((name) => known.isOpen(name));
}

/** The ms until the agent's own breaker allows a probe, possibly Infinity. undefined: it is closed. */
export function ownProbeIn({ known }: Breakers, { capability, agent }: AgentCapability): number | undefined {
  const own = agentBreaker(capability, agent);
  return known.isOpen(own) ? (known.triedIn(own) ?? Number.POSITIVE_INFINITY) : undefined;
}

/** Whether the agent's own breaker refuses a task that any other agent could run now, so that it must be declined. */
export function isLeftToOthers(breakers: Breakers, of: AgentCapability, address: string | undefined): boolean {
  return address === undefined && (ownProbeIn(breakers, of) ?? 0) > CLOCK_ERROR_MS;
}

/**
 * The check before a handler starts. Under open breakers the attempt is their probe, so this reserves the probes of all
 * of them, or of none. Resolves to the probes, or to the CIRCUIT_OPEN error that defers the task.
 */
export async function reserveProbes(
  breakers: Breakers,
  of: AgentCapability,
  how?: ProbeOptions,
): Promise<readonly Probe[] | Error> {
  const { known } = breakers;
  const open = openOf(breakers, of);
  const early = open.find((name) => (known.triedIn(name) ?? Number.POSITIVE_INFINITY) > CLOCK_ERROR_MS);
  if (early !== undefined) return known.refusal(early);
  const probes: Probe[] = [];
  for (const name of open) {
    const probe = await breakers.probe(name, how);
    if (probe !== undefined) probes.push(probe);
    else if (known.isOpen(name)) {
      for (const taken of probes) await taken.end('released');
      return known.refusal(name);
    }
  }
  return probes;
}

/** Call it when an attempt begins a new wait. See held-failures.ts. */
export function beginsWait({ held }: Breakers, { capability, agent }: AgentCapability, task: string): void {
  held.onWait(agentBreaker(capability, agent), task);
}

/** Counts a result for the agent's and the fleet's breaker. Without `error` it is a success. A request has no `source`. */
export function count(
  breakers: Breakers,
  of: AgentCapability,
  limits: BreakerLimits,
  error: ErrorRecord | undefined,
  source?: Source,
): void {
  const own = agentBreaker(of.capability, of.agent);
  if (error === undefined) countNow(breakers, of, limits, error, source);
  else breakers.held.add(own, () => countNow(breakers, of, limits, error, source));
  if (source !== undefined) breakers.held.onResult(own, source.id);
}

function countNow(
  breakers: Breakers,
  of: AgentCapability,
  limits: BreakerLimits,
  error: ErrorRecord | undefined,
  source?: Source,
): void {
  const { capability, agent, tenant, release } = of;
  const create = (own: string, fleet: Omit<Fleet, 'reporter'>) =>
    breakers.circuit(own, { rules: breakerRulesWith(breakers.rules, limits) }, { ...fleet, reporter: agent });
  const own = agentBreaker(capability, agent);
  const name = inRelease(fleetBreaker(capability), release);
  (breakers.find(own, name) ?? create(own, { name })).countTask(tenant, error, source);
  if (tenant === undefined) return;
  const ofTenant = tenantBreaker(capability, tenant, agent);
  // Created at the first failure, so that healthy tenants cost neither memory nor reports.
  if (error === undefined) {
    void breakers.find(ofTenant)?.count(undefined, source);
    return;
  }
  // An agent that works for nobody is probably broken. Under a tenant's breaker it would continue to take tasks, only
  // to defer them.
  const substitute = () => (breakers.find(own)?.hasSuccessBesides(tenant) === true ? undefined : own);
  void create(ofTenant, { name: inRelease(tenantBreaker(capability, tenant), release), substitute }).count(
    error,
    source,
  );
}

/** Overrides the configured defaults with the given limits. */
export function breakerRulesWith(base: BreakerRules, { ignore: _, ...limits }: BreakerLimits): BreakerRules {
  return {
    ...base,
    ...(compact(limits) as object),
  };
}

/** The limits as they are stored in an agent's card. */
export function toRecord(limits: false | BreakerLimits): BreakerRecord {
  if (limits === false) return false;
  const { windowMs: window_ms, openMs: open_ms, maxOpenMs: max_open_ms, ...rest } = limits;
  return { ...rest, window_ms, open_ms, max_open_ms };
}

const AS_SET: BreakerLimits = {};

/** The limits that an agent declares for a capability, or {} if the configured defaults apply. */
export function limitsOf(offered: { readonly breaker?: BreakerRecord | undefined } | undefined): false | BreakerLimits {
  const breaker = offered?.breaker;
  if (breaker === undefined) return AS_SET;
  if (breaker === false) return false;
  const { window_ms: windowMs, open_ms: openMs, max_open_ms: maxOpenMs, ...rest } = breaker;
  return { ...rest, windowMs, openMs, maxOpenMs };
}
