// Groups dead letters by failure and reports what changed since their capabilities last succeeded. Also counts them by
// capability, reason and age.

import { addCount, countOf } from '../../base/counts.js';
import type { BreakerStore } from '../../core/policies/breakers/redis-store.js';
import { fleetBreaker, tenantBreaker } from '../../core/policies/breakers/rules.js';
import { schemaDigest } from '../../core/queue/dead-letters/last-success.js';
import type { Tally, TallyQuery } from '../../core/queue/dead-letters/store.js';
import type { AncestryStores } from '../../core/tasks/replay/ancestry.js';
import { Ancestry } from '../../core/tasks/replay/ancestry.js';
import { type LetterDeps, pagesOf } from './find.js';
import { causesOfCallers, type Linked } from './rules/causes.js';
import type { LetterFilter } from './rules/filter.js';
import { type CapabilityFacts, groupTallies, type LetterGroup } from './rules/groups.js';
import { standingsOf } from './superseded.js';
import { countLetters, hasStoredCounts, talliesOf } from './tallies.js';

export type GroupDeps = AncestryStores & Pick<LetterDeps, 'agents' | 'clock'> & { readonly breakers: BreakerStore };
export type GroupRange = Pick<TallyQuery, 'after' | 'limit'>;

/** The largest group first. With a range, the groups in it and possibly others. */
export async function groupsOf(deps: GroupDeps, filter: LetterFilter, range: GroupRange): Promise<LetterGroup[]> {
  const linked = await linkedLetters(deps, filter);
  const causes = causesOfCallers(linked);
  const superseded = new Map<string, number>();
  const withCallers = new Set<string>();
  for (const { id, fingerprint, isSuperseded } of linked) {
    if (causes.has(id)) withCallers.add(fingerprint);
    else if (isSuperseded) addCount(superseded, fingerprint);
  }
  // Callers belong to the groups of their tasks, so their own fingerprints are counted again without them.
  const limit = range.limit && range.limit + withCallers.size;
  const stored = await talliesOf(deps, filter, { ...range, limit });
  const tallies = [stored.filter(({ newest }) => !withCallers.has(newest.fingerprint))];
  for (const fingerprint of new Set(stored.map(({ newest }) => newest.fingerprint)))
    if (withCallers.has(fingerprint))
      tallies.push([...(await countLetters(deps, { ...filter, fingerprint }, { except: causes }))]);
  const callers = countOf(causes.values());
  return groupTallies(tallies.flat(), await readFacts(deps, filter.tenant)).map((group) => ({
    ...group,
    ...(superseded.has(group.fingerprint) && { superseded: superseded.get(group.fingerprint)! }),
    ...(callers.has(group.fingerprint) && { callers: callers.get(group.fingerprint)! }),
  }));
}

type Standing = Linked & { readonly isSuperseded: boolean };

/** The matching dead letters that are superseded, that a caller waits for, or that are of such a caller. */
async function linkedLetters(deps: AncestryStores, filter: LetterFilter): Promise<Standing[]> {
  const found = new Map<string, Standing>();
  const ancestry = new Ancestry(deps);
  // The index of a tenant is narrower than the linked runs of all tenants.
  const names = filter.tenant === undefined ? await deps.letters.linkedRuns() : undefined;
  for await (const page of pagesOf(deps, filter, { names })) {
    for (const [i, { waiter, superseded }] of (
      await standingsOf(deps, page, { isLenient: true, ancestry })
    ).entries()) {
      const { id, fingerprint } = page[i]!;
      if (waiter ?? superseded) found.set(id, { id, fingerprint, waiter, isSuperseded: superseded !== undefined });
    }
  }
  const waiters = new Set([...found.values()].flatMap(({ waiter }) => (waiter && !found.has(waiter) ? waiter : [])));
  if (waiters.size === 0) return [...found.values()];
  for await (const page of pagesOf(deps, filter, { names: [...waiters] }))
    for (const { id, fingerprint } of page)
      if (waiters.has(id)) found.set(id, { id, fingerprint, isSuperseded: false });
  return [...found.values()];
}

/** `ofTenant` omits the last success and the breaker of a capability, which the tasks of all tenants determine. */
async function readFacts({ letters, agents, breakers }: GroupDeps, ofTenant: string | undefined) {
  const [successes, records, states] = await Promise.all([letters.successes(), agents.all(), breakers.list()]);
  const open = new Map(
    states.flatMap(({ name, state }) => (state && state.state !== 'closed' ? [[name.split('/')[0], state.state]] : [])),
  );
  return (capability: string, tenant: string | undefined): CapabilityFacts => {
    if (ofTenant !== undefined)
      return { isOfTenant: true, schemas: [], breaker: open.get(tenantBreaker(capability, ofTenant)) };
    const success = successes.get(capability);
    const offered = records
      .filter(({ status }) => status !== 'offline')
      .flatMap((agent) => agent.capabilities.filter(({ name }) => name === capability));
    const breaker =
      open.get(fleetBreaker(capability)) ??
      (tenant === undefined ? undefined : open.get(tenantBreaker(capability, tenant)));
    return {
      success,
      schemas: [...new Set(offered.map(({ parameters }) => schemaDigest(parameters)))],
      ...(breaker === undefined ? {} : { breaker }),
    };
  };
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

const AGES = { '1h': 3_600_000, '1d': 86_400_000, '7d': 7 * 86_400_000 };

export async function statsOf(
  deps: Pick<LetterDeps, 'clock' | 'letters' | 'tasks'>,
  filter: LetterFilter,
): Promise<LetterStats> {
  // A workflow retires the tasks of its steps without settling their dead letters. Reading these removes them.
  if (hasStoredCounts(filter)) for await (const _ of pagesOf(deps, {}, { names: await deps.letters.linkedRuns() }));
  const now = deps.clock.now();
  const tallies = await talliesOf(deps, filter, { times: Object.values(AGES).map((age) => Math.ceil(now - age)) });
  const sum = (amount: (tally: Tally) => number): number => tallies.reduce((total, tally) => total + amount(tally), 0);
  const countBy = (field: 'capability' | 'reason'): Record<string, number> => {
    const counts = new Map<string, number>();
    for (const { newest, count } of tallies) addCount(counts, newest[field], count);
    return Object.fromEntries([...counts].sort(([, a], [, b]) => b - a));
  };
  const ages = [...Object.keys(AGES), 'older'];
  const upTo = ages.map((_, i) => sum(({ recent, count }) => recent[i] ?? count));
  const died = tallies.flatMap(({ firstAt, newest }) => [new Date(firstAt).toISOString(), newest.died_at]).sort();
  return {
    letters: sum(({ count }) => count),
    bytes: sum(({ counters }) => counters.get('bytes') ?? 0),
    by_capability: countBy('capability'),
    by_reason: countBy('reason'),
    by_age: Object.fromEntries(ages.map((age, i) => [age, upTo[i]! - (upTo[i - 1] ?? 0)])),
    ...(died.length === 0 ? {} : { oldest: died[0]!, newest: died.at(-1)! }),
  };
}
