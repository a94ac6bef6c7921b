// Groups dead letters by fingerprint, and reports what changed since their capabilities last succeeded.

import { agentOf } from '../../../base/instances.js';
import type { DeadLetter, LetterChange } from '../../../core/queue/dead-letters/contract.js';
import type { Judged } from '../superseded.js';

/** What is known about a capability besides its dead letters. */
export interface CapabilityFacts {
  /** These are the facts of one tenant, whose successes are not recorded. */
  readonly isOfTenant?: true;
  readonly success?: {
    readonly at: string;
    readonly agent: string;
    readonly version?: string | undefined;
    readonly schema: string;
  };
  /** Digests of the schemas that online agents have registered for it. */
  readonly schemas: readonly string[];
  /** State of its circuit breaker, or of the one for the group's tenant, if it is not closed. */
  readonly breaker?: string;
}

export interface LetterGroup {
  readonly fingerprint: string;
  readonly count: number;
  /** How many of them are superseded, if any. */
  readonly superseded?: number;
  /** How many callers have died of these tasks, if any. They are not in `count`. */
  readonly callers?: number;
  readonly reason: string;
  readonly code: string;
  readonly message: string;
  readonly first_seen: string;
  readonly last_seen: string;
  readonly capabilities: readonly string[];
  /** Set if the group has events. */
  readonly subscriptions?: readonly string[];
  readonly agents: readonly string[];
  readonly versions: readonly string[];
  /** Id of the newest dead letter, as an example. */
  readonly sample: string;
  /** Descriptions of what changed since the last success of the group's capabilities. */
  readonly changed: readonly string[];
  /** `changed` in structured form. */
  readonly changes: readonly LetterChange[];
}

/** For display. Events count under the capability 'unknown', and their subscriptions say more. */
export const capabilitiesOf = ({ capabilities, subscriptions }: Pick<LetterGroup, 'capabilities' | 'subscriptions'>) =>
  capabilities.filter((capability) => subscriptions === undefined || capability !== 'unknown');

/** Returns the largest group first. */
export function groupLetters(
  letters: readonly DeadLetter[],
  factsOf: (capability: string, fingerprint: string) => CapabilityFacts,
): LetterGroup[] {
  const groups = new Map<string, DeadLetter[]>();
  for (const letter of letters) {
    const group = groups.get(letter.fingerprint);
    if (group === undefined) groups.set(letter.fingerprint, [letter]);
    else group.push(letter);
  }
  return [...groups.values()]
    .map((group) => describe(group, factsOf))
    .sort((a, b) => b.count - a.count || (a.fingerprint < b.fingerprint ? -1 : 1));
}

function describe(
  group: readonly Judged<DeadLetter>[],
  factsOf: (capability: string, fingerprint: string) => CapabilityFacts,
): LetterGroup {
  const newest = group.reduce((a, b) => (b.died_at > a.died_at ? b : a));
  const oldest = group.reduce((a, b) => (b.died_at < a.died_at ? b : a));
  const distinct = (of: (letter: DeadLetter) => string | undefined): string[] =>
    [...new Set(group.map(of).filter((value) => value !== undefined))].sort();
  const capabilities = distinct(({ capability }) => capability);
  const { fingerprint, reason, error } = newest;
  const subscriptions = distinct(({ subscription }) => subscription);
  const ofTasks = distinct((letter) => (letter.subscription === undefined ? letter.capability : undefined));
  const changes = ofTasks.flatMap((capability) =>
    changesSince(
      capability,
      group.filter((letter) => letter.capability === capability),
      factsOf(capability, fingerprint),
    ),
  );
  const superseded = group.filter((letter) => letter.superseded !== undefined).length;
  return {
    fingerprint,
    count: group.length,
    ...(superseded > 0 && { superseded }),
    reason,
    code: error.code,
    message: error.message,
    first_seen: oldest.died_at,
    last_seen: newest.died_at,
    capabilities,
    ...(subscriptions.length > 0 && { subscriptions }),
    agents: distinct(({ agent }) => (agent === undefined ? undefined : agentOf(agent))),
    versions: distinct((letter) => letter.agent_version),
    sample: newest.id,
    changed: changes.map(changeText),
    changes,
  };
}

/** What differs between these dead letters and the capability's last completed task. */
export function changesSince(
  capability: string,
  letters: readonly DeadLetter[],
  { isOfTenant, success, schemas, breaker }: CapabilityFacts,
): LetterChange[] {
  const found: LetterChange[] = [];
  if (success === undefined && isOfTenant !== true) found.push({ what: 'never_completed', capability });
  if (success !== undefined) {
    const { at, version } = success;
    const versions = [...new Set(letters.flatMap((letter) => letter.agent_version ?? []))].sort();
    const others = versions.filter((each) => each !== version);
    if (others.length > 0) found.push({ what: 'version', capability, version, versions: others });
    if (schemas.length > 0 && !schemas.includes(success.schema)) found.push({ what: 'schema', capability });
    const died = letters.map(({ died_at }) => died_at).sort();
    if (at > died.at(-1)!) found.push({ what: 'completed_since', capability, at, version });
    else if (at < died[0]!) found.push({ what: 'not_completed_since', capability, at });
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
