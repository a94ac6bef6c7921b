// Runs the tests of decisions in memory.
import { agent, connect } from 'muster';
import { testDecisions } from './decisions.suite.js';

testDecisions(async () => {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent' } });
  return { client, join: (offers) => agent('ann', offers).start(client), close: () => client.close() };
});
