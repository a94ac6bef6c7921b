// Agents over HTTP, served by a world in memory.
import { randomBytes } from 'node:crypto';
import { connect } from '../../src/index.js';
import { testHttpAgents } from './http-agent.suite.js';

testHttpAgents(async (heartbeatMs) => {
  const settings = {
    MUSTER_PREFIX: `t-${randomBytes(6).toString('hex')}`,
    MUSTER_HEARTBEAT_MS: heartbeatMs,
    MUSTER_LOG_LEVEL: 'silent',
  };
  const client = await connect({ memory: true, settings });
  return { client, close: () => client.close() };
});
