// Groups dead letters by fingerprint, and reports what changed since their capabilities last succeeded.

import type { DeadLetterGroup, LetterChange } from '../../../core/queue/dead-letters/contract.js';
import type { Facet } from '../../../core/queue/dead-letters/entries.js';
import type { Success, Tally } from '../../../core/queue/dead-letters/store.js';

const MAX_MESSAGES = 10;

/** What is known about a capability besides its dead letters. */
export interface CapabilityFacts {
  /** These are the facts of one tenant, whose successes are not recorded. */
  readonly isOfTenant?: true;
  readonly success?: Omit<Success, 'capability'>;
  /** Digests of the schemas that online agents have registered for it. */
  readonly schemas: readonly string[];
  /** State of its circuit breaker, or of the one for the group's tenant, if it is not closed. */
  readonly breaker?: string;
}

export type LetterGroup = DeadLetterGroup;

/** For display. Events count under the capability 'unknown', and their subscriptions say more. */
export const capabilitiesOf = ({ capabilities, subscriptions }: Pick<LetterGroup, 'capabilities' | 'subscriptions'>) =>
  capabilities.filter((capability) => subscriptions === undefined || capability !== 'unknown');

type FactsOf = (capability: string, tenant: string | undefined) => CapabilityFacts;

/** Returns the largest group first. */
export function groupTallies(tallies: readonly Tally[], factsOf: FactsOf): LetterGroup[] {
  return [...Map.groupBy(tallies, ({ newest }) => newest.fingerprint).values()]
    .map((group) => describe(group, factsOf))
    .sort((a, b) => b.count - a.count || (a.fingerprint < b.fingerprint ? -1 : 1));
}

function valuesOf(tallies: readonly Tally[], facet: Facet): string[] {
  const fields = new Set(tallies.flatMap(({ counters }) => [...counters.keys()]));
  const values = [...fields].filter((field) => field.startsWith(facet)).map((field) => field.slice(facet.length + 1));
  return values.filter((value) => value !== '').sort();
}

const newestOf = (tallies: readonly Tally[]): Tally['newest'] =>
  tallies.map(({ newest }) => newest).reduce((a, b) => (b.died_at > a.died_at ? b : a));
const firstSeen = (tallies: readonly Tally[]): string =>
  new Date(Math.min(...tallies.map(({ firstAt }) => firstAt))).toISOString();

function messagesOf(tallies: readonly Tally[]): LetterGroup['messages'] {
  const entries = tallies.flatMap(({ messages }) => [...messages]);
  return [...Map.groupBy(entries, ([message]) => message)]
    .map(([message, counts]) => ({ message, count: counts.reduce((sum, [, count]) => sum + count, 0) }))
    .sort((a, b) => b.count - a.count || (a.message < b.message ? 1 : -1))
    .slice(0, MAX_MESSAGES);
}

function describe(group: readonly Tally[], factsOf: FactsOf): LetterGroup {
  const { id, fingerprint, reason, error, died_at } = newestOf(group);
  const byCapability = Map.groupBy(group, ({ newest }) => newest.capability);
  const capabilities = [...byCapability.keys()].sort();
  const subscriptions = valuesOf(group, 'subscription');
  const changes = capabilities.flatMap((capability) => {
    const tallies = byCapability.get(capability)!;
    const hasOnlyEvents = !tallies.some(({ counters }) => counters.has('subscription '));
    return hasOnlyEvents ? [] : changesSince(capability, tallies, factsOf(capability, newestOf(tallies).tenant));
  });
  return {
    fingerprint,
    count: group.reduce((sum, { count }) => sum + count, 0),
    reason,
    code: error.code,
    message: error.message,
    messages: messagesOf(group),
    first_seen: firstSeen(group),
    last_seen: died_at,
    capabilities,
    ...(subscriptions.length > 0 && { subscriptions }),
    agents: valuesOf(group, 'agent'),
    versions: valuesOf(group, 'version'),
    sample: id,
    changed: changes.map(changeText),
    changes,
  };
}

/** What differs between these dead letters and the capability's last completed task. */
function changesSince(
  capability: string,
  tallies: readonly Tally[],
  { isOfTenant, success, schemas, breaker }: CapabilityFacts,
): LetterChange[] {
  const found: LetterChange[] = [];
  if (success === undefined && isOfTenant !== true) found.push({ what: 'never_completed', capability });
  if (success !== undefined) {
    const { at, version } = success;
    const others = valuesOf(tallies, 'version').filter((each) => each !== version);
    if (others.length > 0) found.push({ what: 'version', capability, version, versions: others });
    if (schemas.length > 0 && !schemas.includes(success.schema)) found.push({ what: 'schema', capability });
    if (at > newestOf(tallies).died_at) found.push({ what: 'completed_since', capability, at, version });
    else if (at < firstSeen(tallies)) found.push({ what: 'not_completed_since', capability, at });
  }
  if (breaker !== undefined) found.push({ what: 'breaker', capability, state: breaker });
  return found;
}

export function changeText(change: LetterChange): string {
  const { capability } = change;
  switch (change.what) {
    case 'never_completed':
      return `no task of '${capability}' is known to have completed`;
    case 'version':
      return `'${capability}' last completed on version ${change.version ?? 'unknown'}; these tasks died on ${change.versions.join(', ')}`;
    case 'schema':
      return `the schema of '${capability}' has changed since its last success`;
    case 'completed_since':
      return `a task of '${capability}' completed after these failures, at ${change.at}${change.version === undefined ? '' : ` on version ${change.version}`}`;
    case 'not_completed_since':
      return `no task of '${capability}' has completed since ${change.at}`;
    case 'breaker':
      return `the circuit breaker of '${capability}' is ${change.state}`;
  }
}
