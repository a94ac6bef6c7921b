// Managers and clients are upgraded before the agents. The agents' workflows still receive every accepted event.
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { eventually } from '../support/eventually.js';
import { world } from '../support/world.js';
import { sourcesOf } from './releases.js';

describe.each(['1345a688', '566a41e1'])('with an agent of %s', (release) => {
  const earlier = sourcesOf(release);

  (earlier === undefined ? it.skip : it)(
    'an event arrives before its wait, during it and in a pause, but not after it has expired',
    async () => {
      const w = await world();
      const { client } = w;
      const directory = earlier!;
      const execArgv = ['--require', join(directory, 'test/support/register.cjs')];
      const given = JSON.stringify({ directory, settings: w.settings });
      const old = fork(join(__dirname, 'event-agent.cjs'), [given], { execArgv });
      const gone = once(old, 'exit');
      const start = async (expiresMs = 60_000) => (await client.submit('order', { expiresMs })).id;
      const suspended = (id: string) =>
        eventually(
          () => client.task(id),
          (task) => task?.status === 'suspended',
        );
      try {
        w.note('orders', ['order']);
        expect(await Promise.race([once(old, 'message'), gone])).toContain('ready');
        const { ports } = client.instance;
        expect(await ports.formats.behind(2)).toEqual([expect.stringMatching(/^orders-/)]);

        // No manager runs yet, so nothing resumes this workflow when its wait expires.
        const late = await start(1500);
        await suspended(late);
        const expiresAt = (await ports.schedules.now()) + 1500;
        const [waiting, paused] = await Promise.all([start(), start()]);
        await Promise.all([suspended(waiting), suspended(paused)]);
        await client.workflows.pause(paused);
        old.kill('SIGSTOP');
        const early = await start();
        for (const id of [early, waiting, paused]) {
          expect(await client.workflows.send(id, 'paid', id)).toBe(true);
          expect(await client.workflows.send(id, 'paid', 'again')).toBe(false);
        }
        old.kill('SIGCONT');
        await eventually(ports.schedules.now, (now) => now > expiresAt);
        await client.workflows.send(late, 'paid', 'late');
        await w.manager();
        await suspended(paused);
        await client.workflows.resume(paused);

        for (const id of [early, waiting, paused]) expect(await client.result(id)).toBe(id);
        // Format 1 has no times: its own clients' events also count until the workflow has seen the expiry.
        expect(await client.result(late)).toBe(release === '1345a688' ? 'late' : 'expired');
      } finally {
        old.kill('SIGKILL');
        await Promise.all([gone, w.close()]);
      }
    },
    60_000,
  );
});
