// The contract of a NotificationStore.

import type { NotificationStore } from '../../../../src/modules/automation/notifications/redis-store.js';
import { ANNOUNCED } from '../../../../src/modules/automation/notifications/store.js';
import { storedRule } from './support.js';

type Opened = { readonly store: NotificationStore; close(): Promise<void> };

export function testNotificationStore(open: () => Promise<Opened>): void {
  let store: NotificationStore;
  let close: Opened['close'];
  beforeEach(async () => {
    ({ store, close } = await open());
  });
  afterEach(() => close());

  it('changes a rule and its marks together, and only from the stored version', async () => {
    const [first, other] = [storedRule(), storedRule({ name: 'a' })];
    const second = { ...first, revision: 1 };
    const many = Array.from({ length: 10_000 }, (_, n) => `m${n}`);
    expect(await store.swap('ops', undefined, first, { add: many, remove: [] })).toBe(true);
    await store.swap('a', undefined, other);
    expect(await store.swap('ops', second, first, { add: ['lost'], remove: ['m0'] })).toBe(false);
    expect(await store.swap('ops', first, second, { add: ['new'], remove: many.slice(1) })).toBe(true);
    expect([...(await store.marks('ops'))].sort()).toEqual(['m0', 'new']);
    expect(await store.list()).toEqual([other, second]);
    expect(await store.swap('ops', second, undefined)).toBe(true);
    expect([await store.find('ops'), await store.marks('ops')]).toEqual([undefined, []]);
  });

  it('gives each announcement to one caller', async () => {
    const added = await Promise.all([1, 2].map(() => store.announce({ add: ['a', 'b'], remove: [] })));
    expect(added.flat().sort()).toEqual(['a', 'b']);
    expect(await store.announce({ add: [], remove: ['a'] })).toEqual([]);
    expect(await store.marks(ANNOUNCED)).toEqual(['b']);
  });
}
