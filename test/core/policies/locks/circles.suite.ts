// Deadlock handling: which caller waits, which overtakes and which is rejected. The first five cases follow
// PostgreSQL's tests of the same names (src/test/isolation/specs/deadlock-*.spec) in the locks requested, their order,
// and the callers that must not be rejected.
import { describeCycle } from '../../../../src/core/policies/locks/rules.js';
import { type LockStoreWorld, Session } from './world.js';

export function testCircles(make: () => Promise<LockStoreWorld>): void {
  let world: LockStoreWorld;
  beforeEach(async () => {
    world = await make();
  });
  afterEach(() => world.close());
  const open = (...names: string[]) =>
    Promise.all(names.map((name) => Session.open(world.store, `${name}-aaaaaa`))) as Promise<Session[]>;
  const refusals = (...sessions: readonly Session[]) =>
    sessions.flatMap(({ notices }) => notices.filter(({ kind }) => kind === 'deadlock'));

  it('deadlock-simple: two shared holders that both upgrade do not wait for each other', async () => {
    const [s1, s2] = (await open('s1', 's2')) as [Session, Session];
    await s1.ask('a:1', 'shared');
    await s2.ask('a:1', 'shared');
    expect((await s1.ask('a:1')).outcome).toBe('deadlock');
    await s1.end();
    expect((await s2.ask('a:1')).outcome).toBe('deadlock');
    await s2.end();
    expect((await s1.ask('a:1')).outcome).toBe('held');
  });

  it('deadlock-hard: rejects the last of eight callers in a cycle, and the others continue', async () => {
    const all = await open('s1', 's2', 's3', 's4', 's5', 's6', 's7', 's8');
    for (const [i, session] of all.entries()) {
      world.pass(1);
      expect((await session.ask(`a:${i + 1}`)).outcome).toBe('held');
    }
    for (const [i, session] of all.slice(0, 7).entries())
      expect((await session.ask(`a:${i + 2}`)).outcome).toBe('waits');
    const last = await all[7]!.ask('a:1');
    expect(last.outcome === 'deadlock' && last.circle.map(({ lock }) => lock).sort()).toEqual(
      all.map((_, i) => `a:${i + 1}`),
    );
    for (let i = 7; i >= 0; i--) {
      await all[i]!.end();
      if (i > 0) expect(await all[i - 1]!.states()).toEqual(['held', 'held']);
    }
    await world.heard();
    expect(refusals(...all)).toEqual([]);
  });

  it('deadlock-soft: reorders the wait queue and rejects no caller', async () => {
    const [d1, d2, e1, e2] = (await open('d1', 'd2', 'e1', 'e2')) as [Session, Session, Session, Session];
    await d1.ask('a:1', 'shared');
    await d2.ask('a:2', 'shared');
    expect((await e1.ask('a:1')).outcome).toBe('waits');
    expect((await e2.ask('a:2')).outcome).toBe('waits');
    expect((await d1.ask('a:2', 'shared')).outcome).toBe('waits');
    expect((await d2.ask('a:1', 'shared')).outcome).toBe('held');
    await d2.end();
    expect(await d1.states()).toEqual(['held', 'waits']);
    expect(await e2.states()).toEqual(['held']);
    await e2.end();
    expect(await d1.states()).toEqual(['held', 'held']);
    await d1.end();
    expect(await e1.states()).toEqual(['held']);
    await world.heard();
    expect(refusals(d1, d2, e1, e2)).toEqual([]);
  });

  it('deadlock-soft-2: a caller that overtakes two waiters gets its lock immediately', async () => {
    const [s1, s2, s3, s4] = (await open('s1', 's2', 's3', 's4')) as [Session, Session, Session, Session];
    await s1.ask('a:1');
    await s2.ask('a:2', 'shared');
    expect((await s2.ask('a:1')).outcome).toBe('waits');
    expect((await s3.ask('a:2')).outcome).toBe('waits');
    expect((await s4.ask('a:2')).outcome).toBe('waits');
    expect((await s1.ask('a:2', 'shared')).outcome).toBe('held');
    await s1.end();
    expect(await s2.states()).toEqual(['held', 'held']);
    await s2.end();
    expect([await s3.states(), await s4.states()]).toEqual([['held'], ['waits']]);
    await s3.end();
    expect(await s4.states()).toEqual(['held']);
    await world.heard();
    expect(refusals(s1, s2, s3, s4)).toEqual([]);
  });

  it('deadlock-parallel: resolves deadlocks between callers with several concurrent waits', async () => {
    const [d1, d2, e1, e2] = (await open('d1', 'd2', 'e1', 'e2')) as [Session, Session, Session, Session];
    const a1 = await d1.ask('a:1', 'shared');
    const a3 = await d1.ask('a:3');
    const a2 = await d2.ask('a:2', 'shared');
    expect((await e1.ask('a:1')).outcome).toBe('waits');
    expect((await e2.ask('a:2')).outcome).toBe('waits');
    const ofD1 = { within: [a1.ticket, a3.ticket] };
    for (let i = 0; i < 3; i++) expect((await d1.ask('a:2', 'shared', ofD1)).outcome).toBe('waits');
    const ofD2 = { within: [a2.ticket] };
    for (let i = 0; i < 3; i++) expect((await d2.ask('a:1', 'shared', ofD2)).outcome).toBe('held');
    // d1 holds lock 3, so d1 must continue first.
    expect((await d2.ask('a:3', 'shared', ofD2)).outcome).toBe('waits');
    expect(await d1.states()).toEqual(['held', 'held', 'held', 'held', 'held']);
    await d1.end();
    expect(await d2.states()).toEqual(['held', 'held', 'held', 'held', 'held']);
    await d2.end();
    expect([await e1.states(), await e2.states()]).toEqual([['held'], ['held']]);
    await world.heard();
    expect(refusals(d1, d2, e1, e2)).toEqual([]);
  });

  it('immediately rejects a lock that the caller holds, even for shared or non-blocking requests', async () => {
    const [ann] = (await open('ann')) as [Session];
    await ann.ask('a:1', 'shared');
    const party = { lock: 'a:1', mode: 'shared', instance: 'ann-aaaaaa' };
    for (const waits of [true, false])
      expect(await ann.ask('a:1', 'shared', { waits })).toMatchObject({ outcome: 'deadlock', circle: [party] });
    expect(await ann.states()).toEqual(['held']);
  });

  it.each([
    ['the least urgent', { priority: 3 }, { priority: 0 }],
    ['of equally urgent ones, who has worked for the shortest time', { began: 2000 }, { began: 1000 }],
  ] as const)('picks as the victim %s, although another caller closes the cycle', async (_, victim, other) => {
    const ann = await Session.open(world.store, 'ann-aaaaaa', victim);
    const bob = await Session.open(world.store, 'bob-aaaaaa', other);
    await ann.ask('a:1');
    await bob.ask('a:2');
    const { ticket } = await ann.ask('a:2');
    expect((await bob.ask('a:1')).outcome).toBe('waits');
    await world.heard();
    const [refusal] = refusals(ann) as unknown as [{ circle: Parameters<typeof describeCycle>[0] }];
    expect(refusal).toMatchObject({ kind: 'deadlock', ticket });
    expect(describeCycle(refusal.circle)).toBe(
      "bob waits for 'a:1', which ann holds; ann waits for 'a:2', which bob holds",
    );
    expect(await ann.states()).toEqual(['held', 'gone']);
    await ann.end();
    expect(await bob.states()).toEqual(['held', 'held']);
  });

  it('a wait that times out does not complete a cycle', async () => {
    const [ann, bob, cid] = (await open('ann', 'bob', 'cid')) as [Session, Session, Session];
    await ann.ask('a:1');
    await bob.ask('a:2');
    expect((await ann.ask('a:2')).outcome).toBe('waits');
    expect((await cid.ask('a:1')).outcome).toBe('waits');
    // Concurrent with that wait, not nested in it.
    expect((await cid.ask('a:3', 'exclusive', { within: [] })).outcome).toBe('held');
    expect((await bob.ask('a:3')).outcome).toBe('waits');
  });
}
