// Agents over HTTP, on real servers.
import { world } from '../support/world.js';
import { testHttpAgents } from './http-agent.suite.js';

testHttpAgents(async (heartbeatMs) => {
  const own = await world({ settings: { MUSTER_HEARTBEAT_MS: heartbeatMs } });
  await own.manager();
  return { client: own.client, close: () => own.close() };
});
