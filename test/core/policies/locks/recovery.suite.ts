// A LockStore that lost recent writes never grants a lock twice, although it no longer knows the holders.
import { LEASE, type LockStoreWorld, Session } from './world.js';

const LOCK = 'env:production';
type Held = { readonly ticket: string; readonly token: number };

export function testRecovery(make: () => Promise<LockStoreWorld>): void {
  let world: LockStoreWorld;
  let ann: Session;
  let bob: Session;
  beforeEach(async () => {
    world = await make();
    const open = (instance: string) => Session.open(world.store, instance);
    [ann, bob] = await Promise.all([open('ann-aaaaaa'), open('bob-bbbbbb')]);
    await (await Session.open(world.store, 'client-cccccc')).ask('db:orders');
  });
  afterEach(() => world.close());

  const holders = async () => (await world.store.find(LOCK))?.holders.map(({ instance }) => instance);
  /** These processes refresh their locks in the meantime. */
  const recovered = async (...alive: readonly Session[]) => {
    for (let i = 0; i < 3; i++) {
      world.pass(LEASE / 3);
      for (const session of alive) await session.states();
    }
    await world.store.sweep();
  };

  it('grants no lock for one lease period, and restores holders with their tokens', async () => {
    const goBack = await world.remember();
    const held = (await ann.ask(LOCK)) as unknown as Held & { readonly now: number };
    await goBack();
    const recoversAt = held.now + LEASE;
    expect(await bob.ask(LOCK, 'exclusive', { waits: false })).toMatchObject({ outcome: 'busy', recoversAt });
    expect(await bob.ask(LOCK)).toMatchObject({ outcome: 'waits', recoversAt });
    expect(await ann.states()).toEqual(['gone']);
    expect(await ann.regain(held)).toBe(true);
    expect(await ann.states()).toEqual(['held']);
    world.pass(LEASE - 1);
    expect([await ann.states(), await bob.states()]).toEqual([['held'], ['waits']]);
    await recovered(ann, bob);
    expect((await world.store.find(LOCK))!.holders).toMatchObject([{ instance: 'ann-aaaaaa', token: held.token }]);
    await ann.end();
    expect(await bob.states()).toEqual(['held']);
    expect((await world.store.find(LOCK))!.holders[0]!.token).toBeGreaterThan(held.token);
  });

  it('restores the latest holder, not one that had released the lock', async () => {
    const first = (await ann.ask(LOCK)) as unknown as Held;
    const goBack = await world.remember();
    await ann.end();
    const second = (await bob.ask(LOCK)) as unknown as Held;
    await goBack();
    expect(await holders()).toEqual(['ann-aaaaaa']);
    expect(await bob.regain(second)).toBe(true);
    expect(await holders()).toEqual(['bob-bbbbbb']);
    expect(await ann.regain(first)).toBe(false);
  });

  it('drops locks and queue positions that are not reasserted, although their process is alive', async () => {
    await ann.ask(LOCK);
    await bob.ask(LOCK);
    const goBack = await world.remember();
    await Promise.all([ann.end(), bob.end()]);
    await goBack();
    expect(await holders()).toEqual(['ann-aaaaaa']);
    const next = await Session.open(world.store, 'next-dddddd');
    await next.ask(LOCK);
    await recovered(ann, bob, next);
    expect([await holders(), await next.states()]).toEqual([['next-dddddd'], ['held']]);
  });

  it('keeps the queue positions of waiters', async () => {
    const held = (await ann.ask(LOCK)) as unknown as Held;
    await bob.ask(LOCK);
    const goBack = await world.remember();
    await goBack();
    const late = await Session.open(world.store, 'late-dddddd');
    await late.ask(LOCK);
    expect(await ann.regain(held)).toBe(true);
    await recovered(ann, bob, late);
    await ann.end();
    expect([await bob.states(), await late.states()]).toEqual([['held'], ['waits']]);
  });

  it('restores nothing after the lease period, or if no data was lost', async () => {
    const held = (await ann.ask(LOCK)) as unknown as Held;
    await ann.end();
    expect(await ann.regain(held)).toBe(false);
    const goBack = await world.remember();
    const again = (await ann.ask(LOCK)) as unknown as Held;
    await goBack();
    await world.store.sweep();
    await recovered();
    expect(await ann.regain(again)).toBe(false);
    expect(await bob.ask(LOCK)).toMatchObject({ outcome: 'held' });
  });

  it('detects a deadlock that formed during recovery', async () => {
    const goBack = await world.remember();
    const [a, b] = [await ann.ask('a:1'), await bob.ask('b:1')] as unknown as [Held, Held];
    await goBack();
    expect(await ann.ask('b:1')).toMatchObject({ outcome: 'waits' });
    expect(await bob.ask('a:1')).toMatchObject({ outcome: 'waits' });
    expect([await ann.regain(a), await bob.regain(b)]).toEqual([true, true]);
    // A caller that holds a lock while waiting for another repeats its request.
    expect([await ann.states(), await bob.states()]).toEqual([
      ['held', 'gone'],
      ['held', 'gone'],
    ]);
    await recovered(ann, bob);
    expect(await ann.ask('b:1', 'exclusive', { within: [a.ticket] })).toMatchObject({ outcome: 'waits' });
    expect(await bob.ask('a:1', 'exclusive', { within: [b.ticket] })).toMatchObject({ outcome: 'deadlock' });
  });

  it("issues greater tokens even if the new primary's clock is behind", async () => {
    const goBack = await world.remember();
    const held = (await ann.ask(LOCK)) as unknown as Held;
    await ann.end();
    await goBack();
    world.pass(-30_000);
    await world.store.sweep();
    await recovered();
    expect(((await bob.ask(LOCK)) as unknown as Held).token).toBeGreaterThan(held.token);
  });

  it('detects a flush from a token that it never issued', async () => {
    const fresh = await make();
    const empty = await fresh.remember();
    const holder = await Session.open(fresh.store, 'ann-aaaaaa');
    const held = (await holder.ask(LOCK)) as unknown as Held;
    await empty();
    expect(await holder.regain(held)).toBe(true);
    const other = await Session.open(fresh.store, 'bob-bbbbbb');
    expect(await other.ask('env:other')).toMatchObject({ outcome: 'waits', recoversAt: expect.any(Number) });
    await fresh.close();
  });
}
