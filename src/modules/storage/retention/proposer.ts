// Publishes a manager's retention settings. The longest proposal applies, so managers that disagree during a rolling
// deployment delete nothing early. For a setting that it omits, a manager proposes the period in force, so a period is
// shortened only when all managers state a shorter one. An agent that stands in for a manager shortens none.

import { repeat, reportFailure, type Service } from '../../../base/async/service.js';
import { isStandIn } from '../../../base/instances.js';
import { type Proposal, SAVED_PERIODS } from '../../../core/ports/retention/store.js';
import type { RetentionHost } from './ports.js';
import { atLeast, DEFAULT_POLICY, longest, policyOf } from './rules.js';

const INTERVAL_MS = 5000;
/**
 * A proposal lapses once its manager has no lease, and has missed this many renewals that this manager made. Counting
 * renewals instead of time means that no proposal lapses during an outage of Redis.
 */
const MAX_MISSED = 3;
/** Stands in for the other managers' proposals after Redis has lost them. */
const BEFORE_LOSS = '(before Redis lost its data)';

export function retentionProposer({ id, ports, config, emitter }: RetentionHost): Service {
  let renewals = 0;
  /** By manager: its count of renewals, and this manager's count when it first saw that. */
  let seen = new Map<string, { readonly renewals: number; readonly at: number }>();

  const seenAt = (manager: string, proposal: Proposal): number => {
    const last = seen.get(manager);
    return last?.renewals === proposal.renewals ? last.at : renewals;
  };

  const renew = async (): Promise<void> => {
    const { agents, retention } = ports;
    const [live, stored, saved] = await Promise.all([agents.managers(), retention.proposals(), retention.saved()]);
    const kept = Object.entries(stored).filter(
      ([manager, proposal]) => live.includes(manager) || renewals - seenAt(manager, proposal) < MAX_MISSED,
    );
    if (renewals > 0 && Object.keys(stored).length === 0) kept.push([BEFORE_LOSS, { ...retention.known, renewals }]);
    const inForce = longest([DEFAULT_POLICY, ...Object.values(stored), ...kept.map(([, proposal]) => proposal)])!;
    const known = atLeast(inForce, saved);
    const own = isStandIn(id) ? longest([known, policyOf(config)])! : policyOf(config, known);
    const proposals = { ...Object.fromEntries(kept), [id]: { ...own, renewals } };
    if (!(await retention.swap(stored, proposals))) return renew();
    seen = new Map(kept.map(([manager, one]) => [manager, { renewals: one.renewals, at: seenAt(manager, one) }]));
    renewals += 1;
    const policy = longest(Object.values(proposals))!;
    for (const period of SAVED_PERIODS) {
      const ms = policy[period] > DEFAULT_POLICY[period] ? policy[period] : undefined;
      if (ms !== saved[period]) await retention.save(period, ms);
    }
  };

  const loop = repeat('retention policy', renew, {
    clock: ports.clock,
    emitter,
    everyMs: INTERVAL_MS,
    startsWithWait: true,
  });
  return {
    async start() {
      // Before the sweeps start, which would otherwise apply a shorter policy than this manager's.
      await renew().catch((error) => reportFailure(emitter, 'retention policy', error));
      await loop.start();
    },
    stop: () => loop.stop(),
  };
}
