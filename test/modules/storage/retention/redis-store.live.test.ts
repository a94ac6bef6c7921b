// The contract of the RetentionStore on Redis.
import { RedisRetentionStore } from '../../../../src/modules/storage/retention/redis-store.js';
import { DEFAULT_POLICY } from '../../../../src/modules/storage/retention/rules.js';
import { liveTasks } from '../../../support/live-tasks.js';

let live: Awaited<ReturnType<typeof liveTasks>>;
let writer: RedisRetentionStore;
let reader: RedisRetentionStore;
const proposal = (tasksMs: number) => ({ ...DEFAULT_POLICY, tasksMs, renewals: 0 });

beforeEach(async () => {
  live = await liveTasks();
  writer = new RedisRetentionStore(await live.connect('writer'), live.keys, DEFAULT_POLICY);
  reader = new RedisRetentionStore(await live.connect('reader'), live.keys, DEFAULT_POLICY);
});
afterEach(() => live.close());

it("uses the process's own settings while nothing is proposed", async () => {
  expect(await reader.policy()).toEqual(DEFAULT_POLICY);
});

it('gives every process the longest proposed period', async () => {
  expect(await writer.swap({}, { one: proposal(1000), two: proposal(2000) })).toBe(true);
  expect(await reader.policy()).toMatchObject({ tasksMs: 2000 });
});

it('does not replace proposals that have changed since they were read', async () => {
  await writer.swap({}, { one: proposal(2000) });
  expect(await reader.swap({}, { two: proposal(1000) })).toBe(false);
  expect(await reader.proposals()).toEqual({ one: proposal(2000) });
});

it('keeps the last policy that it has read when Redis loses the proposals', async () => {
  await writer.swap({}, { one: proposal(2000) });
  await reader.policy();
  await (await live.connect('loss')).del(live.keys.epoch);
  expect(await reader.policy()).toMatchObject({ tasksMs: 2000 });
});
