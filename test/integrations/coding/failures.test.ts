// The failures of work on a repository use the attempts of their task, since each repetition may be paid for.
import { agent, capability } from 'muster';
import { ReferenceFailure } from 'muster/repositories';
import { ManualWorld } from 'muster/testing';

it.each(['CODER_FAILED', 'NO_CODER', 'GIT_FAILED', 'COMMAND_MISSING', 'UNHEALTHY'] as const)(
  '%s is no outage',
  async (code) => {
    await using world = await ManualWorld.open();
    let calls = 0;
    const implement = capability('implement').handle(() => {
      calls += 1;
      throw new ReferenceFailure(code, { why: 'It has failed.', effect: 'Nothing was changed.', next: 'Repair it.' });
    });
    await world.until(agent('coder', implement).start(world.client));
    const { id } = await world.client.submit('implement', {});
    await world.advance(60_000);
    expect([calls, await world.client.task(id)]).toMatchObject([3, { status: 'dead', error: { code } }]);
  },
);
