// coordination.sync(): arrives at a sync point, and waits for the end of its round.

import { onAbort } from '../../../base/async/on-abort.js';
import { reportFailure } from '../../../base/async/service.js';
import type { Calls } from '../../../base/calls.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { digestOf } from '../../../base/json/digest.js';
import type { Participant } from '../../../base/participant.js';
import { type Duration, type PlainTimes, plainTimes } from '../../../base/time/temporal.js';
import { checkOptions } from '../../../base/validation/options.js';
import { validate } from '../../../base/validation/validate.js';
import type { Await } from '../../../base/waiting.js';
import type { CallerContext } from '../../../core/context/caller-context.js';
import { marked } from '../../../core/policies/untrusted/marked.js';
import { voteSpec } from '../../../core/ports/votes/contract.js';
import { nameTaken, newName } from '../../../core/queue/submit/tenant-names.js';
import { IdempotencyConflict } from '../../../core/queue/task/errors.js';
import type { Votes } from '../votes/client.js';
import { announceEnded } from '../votes/closer.js';
import type { SyncHost } from './ports.js';
import type { RoundRef, RoundState } from './redis-store.js';

export interface SyncOptions {
  /**
   * The parties that may arrive: agent ids, or the names of people and programs as they appear in the journal. At most
   * 100. Every call must list the same parties, in any order.
   */
  readonly parties: readonly string[];
  /** How many parties must arrive. Default: all. */
  readonly atLeast?: number;
  /** How long a round accepts arrivals, counted from the first arrival. Default: 5 minutes. */
  readonly timeoutMs?: Duration;
}

export interface SyncDeps extends Participant {
  readonly votes: Votes;
  readonly calls: Calls;
  readonly callerContext: CallerContext;
  readonly wait: Await;
}

/** The polling interval for a round, since notifications can be lost. */
const POLL_MS = 2000;

export async function sync(
  instance: SyncHost,
  deps: SyncDeps,
  name: string,
  options: SyncOptions,
): Promise<readonly string[] | undefined> {
  const { parties, atLeast, timeoutMs } = checked(name, options);
  const { ports, emitter } = instance;
  const { identity, task, calls, callerContext } = deps;
  const id = `sync-${digestOf([newName('sync point', name, callerContext)])}`;
  if (await arriveAtVote(instance, deps, id)) {
    const { decision, ballots = [] } = await deps.votes.result(id);
    return decision === 'approved' ? ballots.map(({ voter }) => voter) : undefined;
  }

  const sorted = parties.toSorted();
  const arrival = { name: 'coordination.arrive', content: [name, sorted, atLeast], by: identity, target: name };
  const round = await calls.once(arrival, async ({ by, key }) => {
    const terms = { id, parties: sorted, atLeast, timeoutMs, tenant: callerContext.tenant };
    const answer = await ports.syncs.arrive({ ...terms, party: by, key, task, ...marked(callerContext.mark) });
    if (answer.outcome === 'foreign') throw nameTaken('sync point', name);
    if (answer.outcome !== 'arrived')
      throw answer.outcome === 'conflict'
        ? IdempotencyConflict(name)
        : InvalidInput('The sync point', `'${by}' is not one of its parties: ${parties.join(', ')}`);
    const { isFirst, completes } = answer;
    if (isFirst) emitter.emit('coordination.sync.created', { sync: name, parties, at_least: atLeast });
    if (completes !== undefined)
      emitter.emit('coordination.sync.ready', {
        sync: name,
        arrived: parties.filter((party) => completes.includes(party)),
      });
    return answer.round;
  });
  // The outcome is recorded too, since a handler may run again after the round has expired from the store.
  const pass = { name: 'coordination.pass', content: [name, round], by: identity, mayVary: true, isWait: true };
  const ended = await calls.once(pass, () => deps.wait(id, (signal) => endOf(instance, id, round, signal)));
  if (ended.status !== 'passed') return undefined;
  // As with a dependency in a run: the parties usually go on to read what the others have produced.
  await callerContext.read(ended.untrusted);
  return parties.filter((party) => ended.arrived.includes(party));
}

function checked(name: string, options: SyncOptions): Required<PlainTimes<SyncOptions>> {
  checkOptions('coordination.sync', options, { parties: true, atLeast: true, timeoutMs: true });
  if (typeof name !== 'string' || name === '') throw InvalidInput('The sync point', 'its name is not a string');
  if (!Array.isArray(options?.parties) || options.parties.length === 0)
    throw InvalidInput('The sync point', "list the agents and clients that can arrive in 'parties'");
  const { timeoutMs: timeout_ms = 300_000 } = plainTimes(options);
  // Parties and timeout have the same limits as the voters and the timeout of a vote.
  const spec = validate(
    voteSpec,
    { question: `sync point ${name}`, voters: [...options.parties], timeout_ms },
    'The sync point',
  );
  const parties = [...new Set(spec.voters)];
  const { atLeast = parties.length } = options;
  if (!(Number.isInteger(atLeast) && atLeast >= 1 && atLeast <= parties.length))
    throw InvalidInput(
      'The sync point',
      `'atLeast' must be an integer from 1 to ${parties.length}, the number of parties`,
    );
  return { parties, atLeast, timeoutMs: spec.timeout_ms };
}

/**
 * Early builds of 0.1 stored a sync point as a vote. Arrives at such a vote if it is still open, or if the calling task
 * may have passed it in an earlier attempt. false: there is no such vote.
 */
async function arriveAtVote(instance: SyncHost, { identity, task }: Participant, id: string): Promise<boolean> {
  const { votes, tasks } = instance.ports;
  const vote = await votes.find(id);
  if (vote === undefined) return false;
  if (vote.result !== undefined) {
    const [times] = task === undefined ? [] : await tasks.taskTimes([task]);
    return times !== undefined && times.submittedAt <= vote.result.endedAt;
  }
  const cast = await votes.cast(id, identity, { choice: 'yes' });
  if (cast.outcome === 'counted' && cast.ended !== undefined) announceEnded(instance, cast.ended);
  return cast.outcome !== 'stranger';
}

async function endOf(
  instance: SyncHost,
  id: string,
  round: RoundRef,
  signal: AbortSignal | undefined,
): Promise<RoundState> {
  const { ports, emitter, ending } = instance;
  let wake = (): void => undefined;
  const offs = [
    await ports.syncs.onPassed(id, () => wake()),
    ...[signal, ending].map((each) => onAbort(each, () => wake())),
  ];
  try {
    for (;;) {
      // Created before the read, since the round may pass right after it.
      const woken = new Promise<void>((resolve) => {
        wake = resolve;
      });
      signal?.throwIfAborted();
      ending.throwIfAborted();
      const state = await ports.syncs.read(id, round).catch((error): RoundState => {
        if ((error as { code?: unknown }).code !== 'STORE_UNAVAILABLE') throw error;
        reportFailure(emitter, 'sync points', error);
        return { status: 'waiting', leftMs: POLL_MS };
      });
      if (state.status !== 'waiting') return state;
      const timers = [ports.clock.after(POLL_MS, wake, 'poll'), ports.clock.after(state.leftMs, wake)];
      await woken;
      for (const cancel of timers) cancel();
    }
  } finally {
    for (const off of offs) off();
  }
}
