// Closing a client stops the agents that use its connections.
import { agent, capability, connect } from '../../../src/index.js';

const open = () => connect({ memory: true, settings: { MUSTER_PREFIX: 'close', MUSTER_LOG_LEVEL: 'silent' } });

it('lets a running task finish and use the client, and then ends its agent', async () => {
  const [client, observer] = [await open(), await open()];
  const [started, closing] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const pay = capability('pay').handle(async (_, context) => {
    started.resolve();
    await closing.promise;
    return (await client.task(context.id))?.status;
  });
  const running = await agent('cashier', pay).start(client);
  const { id } = await client.submit('pay');
  await started.promise;
  const closed = client.close();
  closing.resolve();
  await closed;
  expect(await observer.outcome(id)).toMatchObject({ attempt: 1, output: 'running' });
  expect(await running.ended).toBe('stopped');
  await observer.close();
});

it("stops an agent that was started on another agent's client", async () => {
  const client = await open();
  const first = await agent('ann', []).start(client);
  const second = await agent('bob', []).start(first.client);
  await client.close();
  expect(await second.ended).toBe('stopped');
});
