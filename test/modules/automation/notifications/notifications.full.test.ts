// Notifications on real servers, with managers that die.
import { environmentOf, muster } from '../../../interfaces/cli/terminal.js';
import { eventually } from '../../../support/eventually.js';
import { type World, world } from '../../../support/world.js';
import { openReceiver, type Receiver, url_env } from './support.js';

let fleet: World;
let receiver: Receiver;
beforeEach(async () => {
  receiver = await openReceiver();
  fleet = await world({ settings: { MUSTER_LEASE_MS: 3000, MUSTER_HEARTBEAT_MS: 1000 } });
});
afterEach(async () => {
  await fleet.close();
  receiver.close();
});

const run = (...words: string[]) => muster(words, environmentOf(fleet));
const submit = () => fleet.client.submit('deploy', {}, { requiresApproval: true });

it('repeats a delivery under the same id if its manager is killed', async () => {
  receiver.respond = () => undefined;
  await fleet.client.notifications.set({ name: 'ops', on: ['approval.requested'], url_env });
  await submit();
  const first = await fleet.spawnManager();
  await receiver.got('approval.requested', 1);
  await first.kill();
  receiver.respond = (response) => response.end();
  await Promise.all([fleet.manager(), fleet.manager()]);
  await receiver.got('approval.requested', 2);
  const tasks = await fleet.client.tasks({ capability: 'muster-notify' });
  expect(await Promise.all(tasks.map(({ id }) => fleet.client.result(id)))).toEqual([{ delivered: true }]);
  expect(receiver.posts.map(({ raw }) => raw)).toEqual([receiver.posts[0]!.raw, receiver.posts[0]!.raw]);
});

it('is set, diagnosed and replayed from the command line', async () => {
  await fleet.manager();
  receiver.respond = (response) => response.writeHead(404).end();
  expect((await run('notification', 'set', 'ops', '--on', 'approval.requested', '--url-env', url_env)).code).toBe(0);
  await submit();
  await eventually(
    () => fleet.client.instance.ports.letters.count(),
    (count) => count === 1,
  );
  expect(await run('notification', 'test', 'ops')).toMatchObject({ code: 1, out: expect.stringContaining('404') });
  for (const words of [['status'], ['doctor']]) expect((await run(...words)).out).toMatch(/rule ops cannot deliver/);
  expect((await run('notification', 'list')).out).toContain('responded with 404');
  receiver.respond = (response) => response.end();
  expect(await run('dlq', 'replay', '--capability', 'muster-notify')).toMatchObject({ code: 0 });
  await receiver.got('approval.requested', 2);
  expect((await run('notification', 'remove', 'ops')).code).toBe(0);
});
