import { connect } from '../../../src/app/client/connect.js';
import { MusterSaver } from '../../../src/integrations/langgraph/index.js';
import { testSaver } from './saver.suite.js';

testSaver(async () => {
  const client = await connect({ memory: true, settings: { MUSTER_PREFIX: 'saver', MUSTER_LOG_LEVEL: 'silent' } });
  return { client, close: () => client.close() };
});

it('lists nothing if nothing is requested', async () => {
  const client = await connect({ memory: true, settings: { MUSTER_PREFIX: 'none', MUSTER_LOG_LEVEL: 'silent' } });
  const listed = new MusterSaver(client).list({ configurable: { thread_id: 'talk' } }, { limit: 0 });
  expect(await listed.next()).toEqual({ done: true, value: undefined });
  await client.close();
});
