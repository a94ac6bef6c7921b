// Reads the data for the overview. Only a bounded part of each index is read, however much is stored.

import { agentOf } from '../../../base/instances.js';
import { systemClock } from '../../../base/time/clock.js';
import { versionsOf } from '../../../core/formats/versions.js';
import { dataTermsOf } from '../../../core/tasks/approvals/questions.js';
import type { WaitingForApproval } from '../../../core/tasks/queries/store.js';
import { readReleases } from '../../automation/releases/read.js';
import { isWatched } from '../../automation/triggers/rules.js';
import { pendingActions } from '../../collaboration/sessions/pending.js';
import type { OutboxState } from '../../database/outbox/contract.js';
import { readOutbox } from '../../database/outbox/state.js';
import { readWaits, WorkReader } from '../backlog/read.js';
import { MINUTE_MS } from '../throughput/store.js';
import { withPaths } from '../tree/paths.js';
import { Failures, refusalCheck } from './failures.js';
import { keyLabelsOf } from './key-labels.js';
import type { OverviewReader } from './ports.js';
import { probeServers, readProblems } from './problems.js';
import { type Fleet, MAX_NEEDS, MINUTES, type PendingApprovals, type WaitingVote } from './rules.js';
import type { ServerProblem } from './server-rules.js';
import { readSpentTenants } from './spent-tenants.js';
import { readSubscriptions } from './subscriptions.js';
import { readWaitingTriggers } from './triggers.js';

/** Bounds on the open votes, and on their voters, that are checked for missing ballots. */
const MAX_VOTES = 200;
const MAX_PEOPLE = 50;
/** The held locks that are checked for long waits, in the order of their names. */
const MAX_LOCKS = 500;
const MAX_TENANTS = 100;
/** How long the server health is cached, since reading it opens connections. */
const SERVERS_MS = 15_000;

/** Reads the state of one fleet repeatedly, caching what is expensive to read. */
export class FleetReader {
  readonly #failures = new Failures();
  readonly #work = new WorkReader();
  #servers: { readonly atMs: number; readonly problems: readonly ServerProblem[] } | undefined;
  #outbox: OutboxState | undefined;

  async #serverProblems(stores: OverviewReader): Promise<readonly ServerProblem[]> {
    const atMs = systemClock.monotonic();
    if (this.#servers === undefined || atMs - this.#servers.atMs > SERVERS_MS) {
      const outbox = readOutbox(stores.config);
      this.#servers = { atMs, problems: await probeServers(stores, stores.config, outbox) };
      this.#outbox = (await outbox).state;
    }
    return this.#servers.problems;
  }

  async read(stores: OverviewReader): Promise<Fleet> {
    const { overviews, tasks, throughput } = stores;
    const nowMs = await stores.now();
    const minute = Math.floor(nowMs / MINUTE_MS);
    const [
      work,
      failures,
      asking,
      approvalCount,
      minutes,
      triggers,
      servers,
      locks,
      actions,
      notificationRules,
      spentTenants,
      mismatched,
      missing,
      deferred,
      readers,
    ] = await Promise.all([
      Promise.all([stores.broker(), readWaits(stores, nowMs)]).then((seen) => this.#work.read(stores, ...seen)),
      this.#failures.read(stores, overviews, systemClock.monotonic(), refusalCheck(stores, nowMs)),
      tasks.approvals(MAX_NEEDS),
      overviews.countApprovals(),
      throughput.read(minute - MINUTES + 1, minute),
      stores.triggers.list(),
      readProblems(stores, stores.config, this.#serverProblems(stores)),
      stores.locks.list({}, MAX_LOCKS),
      pendingActions(stores.sessions),
      stores.notifications.list(),
      readSpentTenants(stores.budgets, MAX_TENANTS),
      stores.mismatches.recent(),
      stores.mismatches.missing(),
      overviews.countDeferred(),
      stores.formats.readers(),
    ]);
    const { agents: records, broker, paused, breakers } = work;
    const [votes, subscriptions, waitingTriggers, releases, caps, failedReplies, outOfTurn] = await Promise.all([
      votesOf(stores, new Set(records.map(({ agent_id }) => agent_id))),
      readSubscriptions(stores, nowMs, broker !== 'unreachable'),
      readWaitingTriggers(stores, triggers, broker !== 'unreachable'),
      readReleases(stores, records),
      tasks.capStates(),
      tasks.failedReplies(),
      tasks.countOutOfTurn(),
    ]);
    return {
      ...work,
      versions: versionsOf(readers, records),
      caps,
      failedReplies,
      outOfTurn,
      spentTenants,
      changedCode: { mismatched, missing, deferred },
      releases,
      locks,
      keyLabels: await keyLabelsOf(overviews, [
        ...[...paused.values()].map(({ by }) => by),
        ...breakers.map(({ state }) => state?.by),
      ]),
      ...failures,
      // An unreachable broker already explains why a process cannot publish.
      servers: servers.filter(({ check }) => check !== 'publisher' || broker !== 'unreachable'),
      approvals: await pendingApprovals(tasks, asking.tasks),
      // The index also counts expired and withdrawn questions.
      approvalCount: asking.next === undefined ? asking.tasks.length : approvalCount,
      actions,
      votes,
      stopped: triggers.filter(isWatched).filter(({ stoppedAt }) => stoppedAt !== undefined),
      notificationRules,
      subscriptions,
      waitingTriggers,
      outbox: this.#outbox,
      minutes,
    };
  }
}

/** Votes that wait for people: voters who are not registered as agents. */
async function votesOf({ votes }: OverviewReader, agents: ReadonlySet<string>): Promise<WaitingVote[]> {
  const open = await votes.list({ isOpen: true, limit: MAX_VOTES });
  const people = [...new Set(open.flatMap(({ voters }) => voters))].filter((voter) => !agents.has(agentOf(voter)));
  const asked = new Map<string, string[]>();
  await Promise.all(
    people.slice(0, MAX_PEOPLE).map(async (person) => {
      for (const { id } of await votes.list({ waitingFor: person, limit: MAX_VOTES }))
        asked.set(id, [...(asked.get(id) ?? []), person]);
    }),
  );
  return open
    .filter(({ id }) => asked.has(id))
    .map(({ id, question, openedAt, closesAt }) => ({
      id,
      question,
      people: asked.get(id)!.sort(),
      openedAt: new Date(openedAt).toISOString(),
      closesAt: new Date(closesAt).toISOString(),
    }));
}

async function pendingApprovals(
  tasks: OverviewReader['tasks'],
  waiting: readonly WaitingForApproval[],
): Promise<PendingApprovals[]> {
  const described = (await withPaths(tasks, waiting, ({ id }) => id)).map(async (one) => {
    const [key] = one.approvals;
    return { ...one, dataTerms: key === undefined ? {} : await dataTermsOf(tasks, one.id, key) };
  });
  return Promise.all(described);
}
