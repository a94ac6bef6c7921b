// Opens a session with a coding agent's program: resumes the earlier one if possible, and otherwise begins a new one.
import type * as acp from '@agentclientprotocol/sdk';
import { errorMessage } from '../../base/errors/record.js';
import { ReferenceFailure } from '../repositories/errors.js';
import type { ProgramOptions } from './options.js';

const PROTOCOL_VERSION = 1;

export interface Session {
  readonly id: string;
  readonly isResumed: boolean;
}

export async function openSession(
  { agent, signal }: acp.ClientConnection,
  options: ProgramOptions,
  cwd: string,
  earlier: string | undefined,
  warn: (line: string) => void,
): Promise<Session> {
  const { protocolVersion, agentCapabilities: can = {} } = await agent.request('initialize', {
    protocolVersion: PROTOCOL_VERSION,
    // The program reads files and runs commands itself.
    clientCapabilities: {},
  });
  if (protocolVersion !== PROTOCOL_VERSION)
    throw unsupported(`version ${PROTOCOL_VERSION} of the Agent Client Protocol`, 'Use a version of it that does.');
  const where = { cwd, mcpServers: serversOf(options) };
  if (!can.mcpCapabilities?.http && where.mcpServers.some((server) => 'url' in server))
    throw unsupported('MCP servers with a `url`', 'Give each of `mcpServers` a `command`.');
  if (options.authMethod !== undefined) await agent.request('authenticate', { methodId: options.authMethod });

  let session: Session | undefined;
  if (earlier !== undefined && (can.sessionCapabilities?.resume || can.loadSession)) {
    try {
      await agent.request(can.sessionCapabilities?.resume ? 'session/resume' : 'session/load', {
        ...where,
        sessionId: earlier,
      });
      session = { id: earlier, isResumed: true };
    } catch (error) {
      if (signal.aborted) throw error;
      warn(`The coding agent could not resume its session, and gets a recap instead: ${errorMessage(error)}`);
    }
  }
  session ??= { id: (await agent.request<acp.NewSessionResponse>('session/new', where)).sessionId, isResumed: false };
  if (options.mode !== undefined)
    await agent.request('session/set_mode', { sessionId: session.id, modeId: options.mode });
  return session;
}

function serversOf({ mcpServers }: ProgramOptions): acp.McpServer[] {
  const pairs = (values: Record<string, string>) => Object.entries(values).map(([name, value]) => ({ name, value }));
  return Object.entries(mcpServers).map(([name, server]) =>
    'url' in server
      ? { type: 'http', name, url: server.url, headers: pairs(server.headers) }
      : { name, command: server.command[0], args: server.command.slice(1), env: pairs(server.env) },
  );
}

function unsupported(what: string, next: string): ReferenceFailure {
  return new ReferenceFailure('CODER_MISCONFIGURED', {
    why: `The coding agent does not support ${what}.`,
    effect: 'It was given no prompt.',
    next,
  });
}
