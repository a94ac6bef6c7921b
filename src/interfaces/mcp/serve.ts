// serveMcp(): the MCP server of one agent, over stdio or HTTP. Its packages are optional, and loaded only here.

import type { Client } from '../../app/client/client.js';
import { missingPackage } from '../../base/process/packages.js';
import { maxHeaderBytes } from '../../core/access/header-size.js';
import { McpAgent } from './agent.js';
import type { McpOptions } from './server.js';
import type { ServedMcp } from './transports.js';

export interface ServeOptions extends Pick<McpOptions, 'names' | 'operations'> {
  readonly client: Client;
  readonly agentId: string;
  /** Serve over HTTP on this port of 127.0.0.1, or on any free port with 0. Default: serve over stdio. */
  readonly port?: number | undefined;
  /** The client uses the in-memory backend, so there are no API keys. */
  readonly inMemory?: boolean;
}

/** Rejects with PACKAGE_MISSING, or with INVALID_CONFIG if an operation is unknown or the port is in use. */
export async function serveMcp({
  client,
  agentId,
  port,
  inMemory = false,
  ...options
}: ServeOptions): Promise<ServedMcp> {
  const missing = missingPackage('The MCP server');
  if (missing !== undefined) throw missing;
  const { mcpServers } = await import('./server.js');
  const { overHttp, overStdio } = await import('./transports.js');
  const agent = new McpAgent(client, agentId);
  const build = mcpServers({ ...options, client, agent });
  // Tool failures are reported where the tools run. These are protocol errors, which the client receives too.
  const onerror = ({ message }: Error): void => client.instance.emitter.emit('mcp.refused', { error: message });
  const { openMcpAccess } = await import('./access.js');
  const served =
    port === undefined
      ? overStdio(build, onerror)
      : await overHttp(
          build,
          onerror,
          port,
          await openMcpAccess(client, agentId, inMemory),
          maxHeaderBytes(client.instance.config),
        );
  return {
    ...served,
    async stop() {
      await served.stop();
      await agent.stop();
    },
  };
}
