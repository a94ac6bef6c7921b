// The Muster of one trial: a manager and an HTTP API, in memory or on real servers. Only this folder uses Muster's
// internals, to assemble and to break it.
import type { Client } from 'muster';
import { openAccess } from '../../../src/core/access/open.js';
import { startApi } from '../../../src/interfaces/api/api.js';
import type { Setup } from '../ways/desk.js';
import type { WayName } from '../ways/index.js';

export interface AgentProcess {
  /** Shuts the agent down gracefully, and resolves when it has ended. */
  stop(): Promise<unknown>;
  /** Absent if the agent runs in this process. */
  kill?(): Promise<unknown>;
  /** Resolves once a process with the SDK has started or ended. Until then, an outage fails its start. */
  readonly started?: Promise<unknown>;
  /** Throws if the agent has ended, with its output. */
  assertRunning?(): void;
}

export interface Installation {
  readonly api: string;
  readonly client: Client;
  /** A client with its own connections, which is closed with the installation. */
  connect(name: string): Promise<Client>;
  /** Starts the agent of a way in TypeScript. */
  startAgent(way: WayName, setup: Setup): Promise<AgentProcess>;
  readonly virtualTime?: {
    /** Fires polls and pending suspensions early. */
    hurry(): void;
    skip(ms: number): Promise<void>;
  };
  readonly servers?: {
    saveRedis(): Promise<void>;
    /** Kills Redis, and starts one that has no data, or the data of saveRedis(). */
    replaceRedis(data: 'none' | 'saved'): Promise<void>;
    /** Resolves when Redis agrees with PostgreSQL again. */
    recovered(): Promise<unknown>;
    setPostgresDown(isDown: boolean): void;
  };
  close(): Promise<void>;
}

export const settingsFor = (folder: string) => ({
  MUSTER_LOG_LEVEL: 'silent',
  MUSTER_SIGNALS: 'off',
  MUSTER_API_RATE: '0',
  MUSTER_BREAKER_OPEN_MS: '100',
  MUSTER_BREAKER_MAX_OPEN_MS: '100',
  MUSTER_ISOLATION: 'none',
  WORKSPACE_DIR: `${folder}/workspace`,
});

export async function serveApi(client: Client): Promise<{ url: string; stop(): Promise<void> }> {
  const { config, ports } = client.instance;
  const authenticator = openAccess(config, ports.apiKeys, ports.clock, 'always');
  const api = await startApi(client, { host: '127.0.0.1', port: 0, authenticator });
  return {
    url: api.url,
    async stop() {
      const stopped = api.stop();
      api.app.server.closeAllConnections();
      await stopped;
    },
  };
}
