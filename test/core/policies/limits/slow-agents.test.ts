// Which priority gets the slot of a limit when the agent of the urgent task does not take it. On virtual time.
import { capability } from '../../../../src/index.js';
import { VirtualWorld } from '../../virtual-world.js';

let w: VirtualWorld;
let started: string[];
beforeEach(async () => {
  w = await VirtualWorld.open();
  started = [];
  await w.manager();
  await w.client.limits.set('gpu', { concurrency: 0 });
  await w.join('ann', offer('bulk'));
});
afterEach(() => w.close());

const offer = (name: string) => capability(name).handle(() => void started.push(name));

async function compete(): Promise<string[]> {
  const bulk = await w.client.submit('bulk', {}, { limits: ['gpu'], priority: 'P3' });
  await w.client.submit('urgent', {}, { limits: ['gpu'], priority: 'P1' });
  await w.client.limits.set('gpu', { concurrency: 1 });
  await w.client.result(bulk);
  return started;
}

it('the urgent task keeps the slot while its agent is idle, but slow', async () => {
  const { tasks } = (await w.join('ben', offer('urgent'))).instance.ports;
  // No agent is assigned a task while the capability uses its queues.
  await w.redis.set('muster:queued:urgent', w.clock.now() + 60_000);
  const claim = tasks.claim.bind(tasks);
  jest.spyOn(tasks, 'claim').mockImplementation((request) => w.sleep(1500).then(() => claim(request)));
  expect(await compete()).toEqual(['urgent', 'bulk']);
});

it('the lower priority gets the slot if the urgent task has no agent', async () => {
  const began = w.clock.now();
  expect(await compete()).toEqual(['bulk']);
  expect(w.clock.now() - began).toBeLessThan(2000);
});
