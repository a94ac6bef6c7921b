// Ballots, action decisions and step approvals lower the autonomy share only when a person makes them.

import { capability, workflow } from '../../../../src/index.js';
import { VirtualWorld } from '../../../core/virtual-world.js';
import { serving } from '../../../support/http.js';

it('counts every kind of human decision for the tasks that needed it', async () => {
  const fleet = await VirtualWorld.open();
  const { client } = fleet;
  fleet.followRealTime();
  const http = await serving(client);
  try {
    await fleet.manager();
    const session = await client.sessions.start('s');
    const voting = (name: string, voter: string) =>
      capability(name).handle(async (_, context) => {
        const vote = await context.client.votes.open('Ship?', { voters: [voter] });
        if (voter === 'ann') await context.client.votes.cast(vote, { choice: 'yes' });
        return (await context.vote(vote)).decision;
      });
    const acted = capability('acted').handle(async (_, context) => {
      const own = context.client.sessions.at('s');
      await own.propose({ type: 'modify', target: 'database' });
      await fleet.eventually(
        () => own.actions(),
        ({ actions }) => actions[0]!.status === 'rejected',
      );
    });
    const offers = [
      voting('voted', client.identity),
      voting('alone', 'ann'),
      acted,
      workflow('outer', (_, flow) => flow.task('inner', 'inner', {})),
      workflow('inner', (_, flow) => flow.task('deploy', 'deploy', {})),
      capability('deploy').handle((_, context) => context.approval('ship')),
    ];
    await fleet.join('ann', offers, { concurrency: 8 });
    const tasks = await Promise.all(['voted', 'alone', 'acted', 'outer'].map((name) => client.submit(name, {})));
    const first = async <T>(list: () => Promise<readonly T[]>) =>
      (await fleet.eventually(list, ({ length }) => length > 0))[0]!;
    await client.votes.cast(await first(() => client.votes.waiting()), { choice: 'yes' });
    await session.reject((await first(async () => (await session.actions()).actions)).id, 'no');
    await client.approve((await first(() => client.approvals())).task);
    for (const task of tasks) await client.result(task);
    const { capabilities } = await fleet.eventually(
      () => client.autonomy.shares(),
      (seen) => seen.tasks.ended === 6,
    );
    expect(Object.fromEntries(capabilities.map(({ type, deeds }) => [type, deeds.map(({ deed }) => deed)]))).toEqual({
      alone: [],
      voted: ['voted'],
      acted: ['refused'],
      deploy: ['approved'],
      inner: ['approved'],
      outer: ['approved'],
    });
  } finally {
    await http.stop();
    await fleet.close();
  }
});
