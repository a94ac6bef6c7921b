// Contract tests for every VoteStore, in memory and on Redis.

import * as fc from 'fast-check';
import { type BallotSpec, CHOICES } from '../../../../src/core/ports/votes/contract.js';
import type { NewVote, VoteStore } from '../../../../src/modules/collaboration/votes/redis-store.js';
import type { Terms } from '../../../../src/modules/collaboration/votes/rules.js';
import { eventually } from '../../../support/eventually.js';
import { expectedDecision } from './reference.js';

export interface VoteStoreWorld {
  readonly store: VoteStore;
  /** A second process that shares the same votes. */
  another(): Promise<VoteStore>;
  now(): number;
  pass(ms: number): void;
  /** Everything that is stored for votes. */
  stored(): Promise<readonly string[]>;
  close(): Promise<void>;
}

export const RETENTION_MS = 60_000;

export function testVoteStore(make: () => Promise<VoteStoreWorld>): void {
  let world: VoteStoreWorld;
  let store: VoteStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const aVote = (over: Partial<NewVote> = {}): NewVote => ({
    id: 'merge',
    question: 'Merge #42? Ünïcode, "quotes" and\nlines 🐎',
    voters: ['ann', 'bob', 'cy'],
    quorum: 'majority',
    openedBy: 'key:ci',
    timeoutMs: 5000,
    ...over,
  });
  const yes: BallotSpec = { choice: 'yes', confidence: 0.9, reason: 'the tests pass 🐎' };
  const no: BallotSpec = { choice: 'no' };
  const waiting = async (voter: string) => (await store.list({ waitingFor: voter, limit: 100 })).map(({ id }) => id);

  it('stores a vote as opened', async () => {
    const { timeoutMs, ...vote } = aVote({ quorum: 'threshold', thousandths: 700 });
    expect(await store.open({ ...vote, timeoutMs })).toBe('opened');
    const openedAt = world.now();
    expect(await (await world.another()).find('merge')).toEqual({ ...vote, openedAt, closesAt: openedAt + timeoutMs });
    expect(await store.find('split')).toBeUndefined();
  });

  it('opens a vote once', async () => {
    await store.open(aVote({ digest: 'd1' }));
    await store.cast('merge', 'ann', yes);
    expect(await store.open(aVote({ digest: 'd1' }))).toBe('repeated');
    expect(await store.open(aVote({ digest: 'd2' }))).toBe('conflict');
    expect(await store.open(aVote())).toBe('conflict');
    expect(await waiting('ann')).toEqual([]);
  });

  it('hides ballots until the vote ends, then lists them in voter order', async () => {
    await store.open(aVote());
    expect(await store.cast('merge', 'bob', no)).toEqual({ outcome: 'counted' });
    const open = await store.find('merge');
    expect(open!.result).toBeUndefined();
    expect(await store.ballots(open!)).toEqual([]);
    world.pass(10);
    await store.cast('merge', 'cy', yes);
    world.pass(10);
    const { ended } = (await store.cast('merge', 'ann', yes)) as { ended: unknown };
    const over = await store.find('merge');
    expect(over).toEqual(ended);
    const endedAt = world.now();
    expect(over!.result).toEqual({ decision: 'approved', endedAt, yes: 2, no: 1, abstain: 0, silent: 0 });
    expect(await store.ballots(over!)).toEqual([
      { voter: 'ann', ...yes, at: endedAt },
      { voter: 'bob', ...no, at: endedAt - 20 },
      { voter: 'cy', ...yes, at: endedAt - 10 },
    ]);
  });

  it('counts the first ballot, accepts a repeat and rejects a different ballot, even after the vote ends', async () => {
    await store.open(aVote());
    await store.cast('merge', 'ann', yes);
    expect(await store.cast('merge', 'ann', { ...yes })).toEqual({ outcome: 'repeated' });
    expect(await store.cast('merge', 'ann', no)).toEqual({ outcome: 'cast' });
    expect(await store.cast('merge', 'ann', { ...yes, confidence: 0.8 })).toEqual({ outcome: 'cast' });
    await store.cast('merge', 'bob', yes);
    expect(await store.cast('merge', 'bob', yes)).toEqual({ outcome: 'repeated' });
    expect((await store.find('merge'))!.result).toMatchObject({ yes: 2, no: 0, silent: 1 });
  });

  it('counts a ballot after the decision on request, until the time is up', async () => {
    await store.open(aVote());
    for (const voter of ['ann', 'bob']) await store.cast('merge', voter, yes);
    const { result } = (await store.find('merge'))!;
    expect(await store.cast('merge', 'cy', no)).toEqual({ outcome: 'over' });
    expect(await store.cast('merge', 'cy', no, undefined, true)).toEqual({ outcome: 'counted' });
    expect((await store.find('merge'))!.result).toEqual({ ...result, no: 1, silent: 0 });
    await store.open({ ...aVote(), id: 'late' });
    world.pass(5000);
    expect(await store.cast('late', 'cy', no, undefined, true)).toEqual({ outcome: 'over' });
  });

  it('rejects ballots from non-voters, late ballots, and ballots for unknown votes', async () => {
    await store.open(aVote());
    const before = await store.find('merge');
    expect(await store.cast('merge', 'dan', yes)).toEqual({ outcome: 'stranger' });
    expect(await store.cast('merge', '', yes)).toEqual({ outcome: 'stranger' });
    expect(await store.cast('split', 'ann', yes)).toEqual({ outcome: 'unknown' });
    world.pass(5000);
    expect(await store.cast('merge', 'ann', yes)).toEqual({ outcome: 'over' });
    expect(await store.find('merge')).toEqual(before);
    await store.sweep(10);
    expect(await store.cast('merge', 'ann', yes)).toEqual({ outcome: 'over' });
    expect((await store.find('merge'))!.result).toMatchObject({ decision: 'expired', yes: 0, silent: 3 });
  });

  it('ends an open vote at its deadline and not before, in exactly one call', async () => {
    await store.open(aVote());
    await store.cast('merge', 'ann', yes);
    world.pass(4999);
    expect(await store.sweep(10)).toEqual({ examined: 0, expired: [] });
    world.pass(1);
    const other = await world.another();
    const swept = await Promise.all([store.sweep(10), other.sweep(10)]);
    const expired = swept.flatMap((one) => one.expired);
    expect(expired).toEqual([await store.find('merge')]);
    expect(expired[0]!.result).toEqual({
      decision: 'expired',
      endedAt: world.now(),
      yes: 1,
      no: 0,
      abstain: 0,
      silent: 2,
    });
  });

  it('lists the votes that wait for each voter', async () => {
    await store.open(aVote({ id: 'a' }));
    world.pass(1);
    await store.open(aVote({ id: 'b', voters: ['ann', 'ann@laptop'] }));
    expect(await waiting('ann')).toEqual(['b', 'a']);
    expect(await waiting('ann@laptop')).toEqual(['b']);
    await store.cast('a', 'ann', yes);
    expect(await waiting('ann')).toEqual(['b']);
    // The vote ends before cy has voted.
    await store.cast('a', 'bob', yes);
    expect(await waiting('cy')).toEqual([]);
    world.pass(5000);
    await store.sweep(10);
    expect(await waiting('ann@laptop')).toEqual([]);
  });

  it('lists votes from the newest to the oldest, page by page', async () => {
    for (const id of ['e', 'b', 'd', 'a', 'c']) {
      await store.open(aVote({ id }));
      if (id !== 'd') world.pass(1);
    }
    const first = await store.list({ limit: 2 });
    const second = await store.list({ limit: 2, after: first.at(-1)! });
    const third = await store.list({ limit: 2, after: second.at(-1)! });
    expect([first, second, third].map((page) => page.map(({ id }) => id))).toEqual([['c', 'd'], ['a', 'b'], ['e']]);
  });

  it('lists only open votes, however many have ended', async () => {
    for (const id of ['a', 'b', 'c', 'd']) {
      await store.open(aVote({ id, voters: ['ann'], timeoutMs: id === 'd' ? 10 : 5000 }));
      world.pass(1);
    }
    await store.cast('b', 'ann', yes);
    const open = async (limit: number) => (await store.list({ isOpen: true, limit })).map(({ id }) => id);
    expect(await open(10)).toEqual(['d', 'c', 'a']);
    world.pass(10);
    await store.sweep(10);
    expect(await open(1)).toEqual(['c']);
    expect(await store.list({ isOpen: false, limit: 10 })).toHaveLength(4);
  });

  it('notifies only the voters of a new vote, in every process', async () => {
    const heard: string[] = [];
    const other = await world.another();
    const offs = await Promise.all(
      ['ann', 'bob', 'ann@laptop'].map((voter) => other.onOpened(voter, () => heard.push(voter))),
    );
    await store.open(aVote({ voters: ['ann', 'cy'], digest: 'd' }));
    await store.open(aVote({ voters: ['ann', 'cy'], digest: 'd' }));
    await store.cast('merge', 'ann', yes);
    await store.open(aVote({ id: 'last', voters: ['bob'] }));
    await eventually(
      () => heard,
      (all) => all.includes('bob'),
    );
    expect(heard).toEqual(['ann', 'bob']);
    for (const off of offs) off();
  });

  it('notifies every process when a vote ends', async () => {
    const heard: string[] = [];
    const off = await (await world.another()).onEnded((id) => heard.push(id));
    for (const id of ['a', 'b']) await store.open(aVote({ id, voters: ['ann'] }));
    await store.cast('a', 'ann', no);
    await eventually(
      () => heard,
      (ids) => ids.length === 1,
    );
    world.pass(5000);
    await store.sweep(10);
    await eventually(
      () => heard,
      (ids) => ids.length === 2,
    );
    expect(heard).toEqual(['a', 'b']);
    off();
  });

  it('deletes a vote after its retention period, and leaves nothing behind', async () => {
    await store.open(aVote({ id: 'a' }));
    await store.open(aVote({ id: 'b', voters: ['ann'] }));
    await store.cast('b', 'ann', yes);
    world.pass(RETENTION_MS - 1);
    expect(await store.sweep(1)).toMatchObject({ examined: 1, expired: [{ id: 'a' }] });
    expect((await store.find('b'))!.result!.decision).toBe('approved');
    world.pass(1);
    expect(await store.sweep(10)).toEqual({ examined: 1, expired: [] });
    expect(await store.find('b')).toBeUndefined();
    world.pass(RETENTION_MS);
    await store.sweep(10);
    expect(await store.list({ limit: 10 })).toEqual([]);
    expect(await world.stored()).toEqual([]);
  });

  it('decides according to the rules for any voters, order and concurrency', async () => {
    const quorums = fc.oneof(
      fc.constantFrom<Terms>({ quorum: 'majority' }, { quorum: 'unanimous' }),
      fc.integer({ min: 1, max: 1000 }).map((thousandths) => ({ quorum: 'threshold' as const, thousandths })),
    );
    const ballots = fc.array(fc.constantFrom(...CHOICES), { minLength: 1, maxLength: 8 });
    let n = 0;
    await fc.assert(
      fc.property(quorums, ballots, fc.nat(2), async (terms, cast, missing) => {
        const id = `v${n++}`;
        const voters = Array.from({ length: cast.length + missing }, (_, i) => `voter-${i}`);
        await store.open(aVote({ id, voters, ...terms }));
        const answers = await Promise.all(cast.map((choice, i) => store.cast(id, voters[i]!, { choice })));
        const { result } = (await store.find(id))!;
        const counted = answers.filter(({ outcome }) => outcome === 'counted').length;
        const counts = { yes: 0, no: 0, abstain: 0, silent: voters.length - counted };
        answers.forEach(({ outcome }, i) => {
          if (outcome === 'counted') counts[cast[i]!] += 1;
        });
        expect(result?.decision).toBe(expectedDecision(terms, counts));
        if (result !== undefined) expect(result).toMatchObject(counts);
        expect(answers.filter((answer) => 'ended' in answer && answer.ended !== undefined)).toHaveLength(
          result === undefined ? 0 : 1,
        );
      }),
      { numRuns: 100 },
    );
  });
}
