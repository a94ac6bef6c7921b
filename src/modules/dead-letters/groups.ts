// Groups dead letters by failure and reports what changed since their capabilities last succeeded. Also counts them by
// capability, reason and age.

import { fleetBreaker, tenantBreaker } from '../../core/queue/breakers/rules.js';
import type { BreakerStore } from '../../core/queue/breakers/store.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { schemaDigest } from '../../core/queue/dead-letters/last-success.js';
import type { LetterDeps } from './find.js';
import { type CapabilityFacts, groupLetters, type LetterGroup } from './rules/groups.js';

/** `ofTenant` omits the last success and the breaker of a capability, which the tasks of all tenants determine. */
export async function groupsOf(
  { letters, agents, breakers }: Pick<LetterDeps, 'letters' | 'agents'> & { readonly breakers: BreakerStore },
  chosen: readonly DeadLetter[],
  ofTenant?: string,
): Promise<LetterGroup[]> {
  const [successes, records, states] = await Promise.all([letters.successes(), agents.all(), breakers.list()]);
  const open = new Map(
    states.flatMap(({ name, state }) => (state && state.state !== 'closed' ? [[name.split('/')[0], state.state]] : [])),
  );
  const tenants = new Map(
    chosen.map(({ capability, fingerprint, tenant }) => [`${capability} ${fingerprint}`, tenant]),
  );
  const factsOf = (capability: string, fingerprint: string): CapabilityFacts => {
    if (ofTenant !== undefined)
      return { isOfTenant: true, schemas: [], breaker: open.get(tenantBreaker(capability, ofTenant)) };
    const success = successes.get(capability);
    const offered = records
      .filter(({ status }) => status !== 'offline')
      .flatMap((agent) => agent.capabilities.filter(({ name }) => name === capability));
    const tenant = tenants.get(`${capability} ${fingerprint}`);
    const breaker =
      open.get(fleetBreaker(capability)) ??
      (tenant === undefined ? undefined : open.get(tenantBreaker(capability, tenant)));
    return {
      success,
      schemas: [...new Set(offered.map(({ parameters }) => schemaDigest(parameters)))],
      ...(breaker === undefined ? {} : { breaker }),
    };
  };
  return groupLetters(chosen, factsOf);
}

export interface LetterStats {
  readonly letters: number;
  readonly bytes: number;
  readonly by_capability: Readonly<Record<string, number>>;
  readonly by_reason: Readonly<Record<string, number>>;
  readonly by_age: Readonly<Record<string, number>>;
  readonly oldest?: string;
  readonly newest?: string;
}

const AGES: readonly (readonly [string, number])[] = [
  ['1h', 3_600_000],
  ['1d', 86_400_000],
  ['7d', 7 * 86_400_000],
  ['older', Number.POSITIVE_INFINITY],
];

export function statsOf(letters: readonly DeadLetter[], now: number): LetterStats {
  const byCapability = new Map<string, number>();
  const byReason = new Map<string, number>();
  const byAge = new Map<string, number>(AGES.map(([age]) => [age, 0]));
  const add = (counts: Map<string, number>, key: string): void => void counts.set(key, (counts.get(key) ?? 0) + 1);
  let bytes = 0;
  for (const letter of letters) {
    add(byCapability, letter.capability);
    add(byReason, letter.reason);
    const age = now - Date.parse(letter.died_at);
    add(byAge, AGES.find(([, maxAge]) => age <= maxAge)![0]);
    bytes += letter.bytes;
  }
  const died = letters.map(({ died_at }) => died_at).sort();
  return {
    letters: letters.length,
    bytes,
    by_capability: Object.fromEntries([...byCapability].sort(([, a], [, b]) => b - a)),
    by_reason: Object.fromEntries([...byReason].sort(([, a], [, b]) => b - a)),
    by_age: Object.fromEntries(byAge),
    ...(died.length === 0 ? {} : { oldest: died[0]!, newest: died.at(-1)! }),
  };
}
