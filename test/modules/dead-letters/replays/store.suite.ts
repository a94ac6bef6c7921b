// Contract tests for every ReplayStore, in memory and on Redis.
import type { ReplayStore } from '../../../../src/modules/dead-letters/replays/redis-store.js';

export interface ReplayStoreWorld {
  readonly store: ReplayStore;
  now(): number;
  pass(ms: number): void;
  close(): Promise<void>;
}

const LEASE = 1000;
const counts = { selected: 3, redriven: 1, refused: 0 };

export function testReplayStore(make: () => Promise<ReplayStoreWorld>): void {
  let world: ReplayStoreWorld;
  let store: ReplayStore;
  beforeEach(async () => {
    world = await make();
    store = world.store;
  });
  afterEach(() => world.close());

  const replay = { id: 'p1', request: { filter: { capability: 'build' }, canary: 2 }, by: 'ann "ü"' };

  it('assigns a replay to one manager, and reassigns it if that manager goes silent', async () => {
    await store.begin(replay);
    const stored = { ...replay, beganAt: world.now() };
    expect(await store.find('p1')).toEqual(stored);
    expect(await store.take('m1', LEASE)).toEqual({ ...stored, runner: 'm1' });
    expect(await store.take('m2', LEASE)).toBeUndefined();
    world.pass(LEASE - 1);
    expect(await store.recordProgress('p1', 'm1', counts, LEASE)).toBe('continue');
    world.pass(LEASE - 1);
    expect(await store.take('m2', LEASE)).toBeUndefined();
    world.pass(1);
    expect(await store.take('m2', LEASE)).toEqual({ ...stored, runner: 'm2', progress: counts });
    expect(await store.recordProgress('p1', 'm1', counts, LEASE)).toBe('lost');
    await store.end('p1', 'm1', { ...counts, refusals: [] });
    expect(await store.find('p1')).not.toHaveProperty('endedAt');
  });

  it('reports no runner for a replay whose manager is gone or has released it', async () => {
    await store.begin(replay);
    await store.take('m1', LEASE);
    expect(await store.find('p1')).toMatchObject({ runner: 'm1' });
    world.pass(LEASE);
    expect(await store.find('p1')).not.toHaveProperty('runner');
    await store.take('m2', LEASE);
    expect(await store.find('p1')).toMatchObject({ runner: 'm2' });
    await store.recordProgress('p1', 'm2', counts, 0);
    expect(await store.find('p1')).not.toHaveProperty('runner');
  });

  it('signals a stop to the manager, and stores the outcome', async () => {
    await store.begin(replay);
    await store.take('m1', LEASE);
    expect(await store.stop('p1')).toBe('stopping');
    expect(await store.recordProgress('p1', 'm1', counts, LEASE)).toBe('stop');
    const end = { ...counts, refusals: [{ letter: 'a:1', code: 'FELL', why: 'ü' }], stopped: 'by_request' } as const;
    await store.end('p1', 'm1', end);
    expect(await store.find('p1')).toMatchObject({ endedAt: world.now(), progress: end });
    expect(await store.recordProgress('p1', 'm1', counts, LEASE)).toBe('lost');
    expect(await store.stop('p1')).toBe('over');
    world.pass(LEASE * 2);
    expect(await store.take('m2', LEASE)).toBeUndefined();
  });

  it('returns nothing for an unknown replay', async () => {
    expect(await store.find('never')).toBeUndefined();
    expect(await store.stop('never')).toBe('unknown');
    expect(await store.take('m1', LEASE)).toBeUndefined();
    expect(await store.recordProgress('never', 'm1', counts, LEASE)).toBe('lost');
  });
}
