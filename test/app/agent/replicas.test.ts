// Processes with the same agent id are replicas.
import { agent, capability, connect } from '../../../src/index.js';
import { eventually } from '../../support/eventually.js';

let client: Awaited<ReturnType<typeof connect>>;
beforeEach(async () => {
  const settings = { MUSTER_PREFIX: 'replicas', MUSTER_LOG_LEVEL: 'silent', MUSTER_REPLICAS: 'on' };
  client = await connect({ memory: true, settings });
});
afterEach(() => client.close());

const start = (copy: string, work: () => unknown = () => undefined) => {
  const who = capability('who').handle(async () => {
    await work();
    return copy;
  });
  return agent('ann', who, { concurrency: 1 }).start(client);
};
const records = async () => (await client.instance.ports.agents.all()).map(({ agent_id }) => agent_id).sort();
const runOn = async (agent: string) => client.result(await client.submit('who', {}, { assignedTo: agent }));

it('gives copies that start together the tasks of their shared id', async () => {
  const all = Promise.withResolvers<void>();
  let running = 0;
  const meet = (): Promise<void> => {
    if (++running === 3) all.resolve();
    return all.promise;
  };
  await Promise.all(['a', 'b', 'c'].map((copy) => start(copy, meet)));
  expect(await records()).toEqual(['ann', 'ann--2', 'ann--3']);
  expect((await Promise.all([runOn('ann'), runOn('ann'), runOn('ann')])).sort()).toEqual(['a', 'b', 'c']);
});

it("runs a task that is addressed to a replica's record there", async () => {
  await start('first');
  await start('second');
  expect(await runOn('ann--2')).toBe('second');
});

it('moves a busy replica to the id when the first copy stops', async () => {
  const first = await start('first');
  const [started, moved] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const second = await start('second', () => {
    started.resolve();
    return moved.promise;
  });
  await first.drain();
  const task = await client.submit('who');
  await started.promise;
  await first.stop();
  await eventually(records, (ids) => ids.join() === 'ann');
  moved.resolve();
  expect(await client.outcome(task)).toMatchObject({ output: 'second', attempt: 1 });
  expect(await client.request('ann', 'who')).toBe('second');
  await second.stop();
  expect(await records()).toEqual([]);
});

it('rejoins as a replica after it has lost its lease and its id', async () => {
  const first = await start('first');
  await start('second');
  await client.instance.ports.agents.leave('ann', first.instance.id, 'lease_expired');
  await eventually(records, (ids) => ids.join() === 'ann');
  await eventually(records, (ids) => ids.length === 2);
  expect(await runOn('ann--2')).toBe('first');
});
