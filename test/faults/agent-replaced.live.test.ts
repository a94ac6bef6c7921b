// If two processes use one agent id, the newer one wins. The older one exits instead of repeatedly reclaiming the id.
import { capability } from '../../src/core/worker/capability.js';
import { eventually } from '../support/eventually.js';
import { type World, world } from '../support/world.js';

let w: World;
beforeAll(async () => {
  w = await world();
  await w.manager();
});
afterAll(() => w.close());

it('the older process exits with a message, and the newer one runs its tasks once', async () => {
  const began: string[] = [];
  const done: string[] = [];
  let letGo = (): void => undefined;
  const open = new Promise<void>((resolve) => {
    letGo = resolve;
  });
  const of = (process: string) =>
    capability('dig').handle(async (_, { signal }) => {
      began.push(process);
      await Promise.race([
        open,
        new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason))),
      ]);
      done.push(process);
      return process;
    });
  const older = await w.join('ann', of('older'));
  const task = await w.client.submit('dig');
  await eventually(
    () => began.length,
    (count) => count === 1,
  );
  const newer = await w.join('ann', of('newer'));
  expect(await older.ended).toBe('replaced');
  await w.until('agent.replaced', { agent: 'ann', instance: older.instance.id });
  await w.until('agent.left', { agent: 'ann', instance: older.instance.id, reason: 'replaced' });
  await eventually(
    () => began.length,
    (count) => count === 2,
  );
  letGo();
  expect(await w.client.result(task)).toBe('newer');
  expect([began, done]).toEqual([['older', 'newer'], ['newer']]);
  const [record] = await w.client.agents({ capabilities: ['dig'] });
  expect(record?.agent.instance).toBe(newer.instance.id);
  await newer.stop();
  expect(await newer.ended).toBe('stopped');
});
