// `muster mcp`, also installed as `mcp-agent-swarm`: serves MCP until the client disconnects or Ctrl-C. Over stdio,
// stdout is reserved for the protocol.

import { openClient } from '../../../../app/client/connect.js';
import { InvalidConfig, InvalidInput } from '../../../../base/errors/errors.js';
import { agentName } from '../../../../base/names.js';
import { loadConfig } from '../../../../base/process/config.js';
import { rosterLoginOf } from '../../../../base/process/roster-login.js';
import { systemNames } from '../../../../base/time/clock.js';
import { validate } from '../../../../base/validation/validate.js';
import { idWithin } from '../../../../core/access/identity.js';
import { serveMcp } from '../../../mcp/serve.js';
import { quote, readPort } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { liveConfig } from '../../runtime/connections.js';
import { exitCodeAfterStop, listenForInterrupt, untilInterrupted } from '../../runtime/end-signals.js';

const SPELLINGS = ['auto', 'dots', 'underscores'] as const;

export async function mcp(output: Output, _words: Args, options: Options): Promise<number> {
  const config = loadConfig(undefined, undefined, { allowsRedisOnly: true });
  const { AGENT_ID, SWARM_BACKEND: backend = 'redis', MUSTER_MCP_NAMES, MUSTER_MCP_OPERATIONS } = config;
  if (backend !== 'redis' && backend !== 'memory')
    throw InvalidConfig(`SWARM_BACKEND: ${quote(backend)} is neither redis nor memory`);
  const agentId =
    AGENT_ID === undefined
      ? idWithin(rosterLoginOf(config), `mcp-${systemNames.name(6)}`)
      : validate(agentName, AGENT_ID, 'AGENT_ID');
  const port = optional(options, 'port', readPort);
  const spelling = text(options, 'names') ?? MUSTER_MCP_NAMES;
  const names = SPELLINGS.find((one) => one === spelling);
  if (names === undefined) throw InvalidInput('--names', `${quote(spelling)} is not one of ${SPELLINGS.join(', ')}`);
  const listed = MUSTER_MCP_OPERATIONS.split(',').map((id) => id.trim());
  const operations = [...new Set([...listed, ...[options.tool ?? []].flat().map(String)])].filter((id) => id !== '');
  if (backend === 'redis' && config.REDIS_URL === undefined) liveConfig();
  const interruption = listenForInterrupt();
  const client = await openClient({ ...config, MUSTER_SIGNALS: 'off' }, { memory: backend === 'memory' }, 'mcp');
  try {
    const served = await serveMcp({ client, agentId, port, names, operations, inMemory: backend === 'memory' });
    if (served.url === undefined) output.note(`${agentId} serves MCP over stdio`);
    else
      output.result({ agent: agentId, url: served.url }, () => `${agentId} serves ${served.url}; press Ctrl-C to stop`);
    await Promise.race([untilInterrupted(interruption), served.ended]);
    await served.stop();
  } finally {
    await client.close();
  }
  return exitCodeAfterStop(interruption);
}
