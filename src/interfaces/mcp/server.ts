// The MCP server: lists the tools under names that the client accepts, and runs them.

import {
  CLIENT_INFO_META_KEY,
  type McpRequestContext,
  ProtocolError,
  ProtocolErrorCode,
  Server,
} from '@modelcontextprotocol/server';
import { z } from 'zod';
import type { Client } from '../../app/client/client.js';
import { reportFailure } from '../../base/async/service.js';
import { unlessLate } from '../../base/async/within.js';
import { absentBus, brokerRequired } from '../../base/bus/absent-bus.js';
import { TimedOut } from '../../base/errors/errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { errorRecord } from '../../base/errors/record.js';
import { VERSION } from '../../base/process/version.js';
import { validate } from '../../base/validation/validate.js';
import type { Principal } from '../../core/access/contract.js';
import { runAs } from '../../core/context/running-work.js';
import { ArgumentConverter, isUntyped, type JsonSchema } from '../api/mcp/arguments.js';
import { structured, toolError } from '../api/mcp/results.js';
import type { McpAgent } from './agent.js';
import { operationTools } from './operation-tools.js';
import { SWARM_TOOLS, type Tool } from './tools.js';

/** The time limit of a tool call. Clients time out after a minute or less. */
const MAX_MS = 20_000;

export interface McpOptions {
  readonly client: Client;
  readonly agent: McpAgent;
  /** 'auto': underscores for clients that reject dots. */
  readonly names: 'auto' | 'dots' | 'underscores';
  /** The ids of operations to offer as additional tools. */
  readonly operations: readonly string[];
}

const INSTRUCTIONS =
  'Join a session to investigate with other agents: read their findings, share yours, and avoid duplicate questions. Claim tasks to work on.';

/** The tools stay the same while this process runs. */
const UNCHANGED = { ttlMs: 3_600_000, cacheScope: 'private' } as const;

/**
 * Clients that reject a tool, or all tools, if a name has a dot. A proxy appends to the client's name, as in 'claude-ai
 * (via mcp-remote 0.1)'.
 */
const REFUSE_DOTS =
  /^(claude-ai|claude[- ]desktop|claude\.ai|anthropic\/claudeai)\b|\b(cursor|copilot|vscode|visual studio code)\b/i;

/**
 * Some clients send an argument as a string if its schema names no type, so the schema of any JSON value lists all
 * types.
 */
const ANY_TYPE = [
  { type: 'object' },
  { type: 'array', items: {} },
  { type: 'string' },
  { type: 'number' },
  { type: 'boolean' },
  { type: 'null' },
];

/** Returns a server factory. There is one server per connection, or per request over HTTP. All share the agent. */
export function mcpServers(options: McpOptions): (request?: McpRequestContext) => Server {
  const tools = [...SWARM_TOOLS, ...operationTools(options.client, options.operations)];
  const byName = new Map(tools.flatMap((tool) => [tool.name, underscored(tool.name)].map((name) => [name, tool])));
  const converters = new Map(tools.map((tool) => [tool, converterOf(tool)]));
  const dotted = tools.map((tool) => definitionOf(tool, tool.name));
  const plain = tools.map((tool) => definitionOf(tool, underscored(tool.name)));
  return (request) => {
    const principal = request?.authInfo?.extra?.principal as Principal | undefined;
    const server = new Server(
      { name: 'mcp-agent-swarm', title: 'Muster', version: VERSION },
      { capabilities: { tools: {} }, instructions: INSTRUCTIONS, cacheHints: { 'tools/list': UNCHANGED } },
    );
    server.setRequestHandler('tools/list', (_, { mcpReq }) => {
      // Clients of the 2026 protocol identify themselves in each request, and older clients when they connect.
      const envelope = mcpReq.envelope as { readonly [CLIENT_INFO_META_KEY]?: { readonly name?: string } } | undefined;
      const { name = '' } = envelope?.[CLIENT_INFO_META_KEY] ?? server.getClientVersion() ?? {};
      // Over HTTP, each request has its own server, which has not seen an older client connect.
      const refuses = REFUSE_DOTS.test(name || (request?.requestInfo?.headers.get('user-agent') ?? ''));
      const isPlain = options.names === 'underscores' || (options.names === 'auto' && refuses);
      return { tools: isPlain ? plain : dotted };
    });
    server.setRequestHandler('tools/call', async ({ params }, context) => {
      const { name, arguments: sent = {} } = params;
      const tool = byName.get(name);
      if (tool === undefined) throw unknownTool(name, tools);
      try {
        if (tool.needsBroker === true && options.client.instance.ports.bus === absentBus) throw brokerRequired(name);
        const given = converters.get(tool)!.convert(sent);
        const input = tool.checksInput === true ? given : validate(tool.input, given, `The input of ${name}`);
        const answer = await withTimeout(options, name, context.mcpReq.signal, (signal) =>
          runAs(options.agent, () => tool.run(options.agent, input as never, signal, principal)),
        );
        return structured(answer);
      } catch (error) {
        return toolError(explain(options, name, error));
      }
    });
    return server;
  };
}

export const underscored = (name: string): string => name.replaceAll('.', '_');

const converterOf = ({ input, checksInput }: Tool): ArgumentConverter =>
  new ArgumentConverter(z.toJSONSchema(input, { io: 'input' }) as JsonSchema, checksInput === true);

/** A tool as clients list it. */
export function definitionOf({ description, input, output, readOnly }: Tool, name: string) {
  return {
    name,
    description,
    inputSchema: schemaOf(input, 'input'),
    ...(output === undefined ? {} : { outputSchema: schemaOf(output, 'output') }),
    ...(readOnly === true ? { annotations: { readOnlyHint: true } } : {}),
  };
}

/** The JSON Schema, without the keywords that are of no use to a model. */
function schemaOf(schema: z.ZodObject, io: 'input' | 'output'): { type: 'object' } {
  const whole = z.toJSONSchema(schema, {
    io,
    override: ({ jsonSchema }) => {
      if (jsonSchema.additionalProperties !== undefined) delete jsonSchema.additionalProperties;
      // These are only JavaScript's safe integer limits.
      if (jsonSchema.maximum === Number.MAX_SAFE_INTEGER) delete jsonSchema.maximum;
      if (jsonSchema.minimum === Number.MIN_SAFE_INTEGER) delete jsonSchema.minimum;
      // Validation reports an overlong string when it occurs.
      delete jsonSchema.maxLength;
      if (jsonSchema.description === '') delete jsonSchema.description;
    },
  });
  const { $schema: _, ...rest } = whole;
  for (const argument of io === 'input' ? Object.values(rest.properties ?? {}) : [])
    if (typeof argument === 'object' && isUntyped(argument as JsonSchema)) Object.assign(argument, { anyOf: ANY_TYPE });
  return rest as { type: 'object' };
}

/**
 * Runs a tool, and rejects after MAX_MS. The tool's signal aborts on that timeout, or when the client cancels the call.
 */
async function withTimeout<T>(
  { client }: McpOptions,
  name: string,
  cancelled: AbortSignal,
  work: (signal: AbortSignal) => Promise<T>,
): Promise<T> {
  const over = new AbortController();
  const running = work(AbortSignal.any([over.signal, cancelled]));
  return unlessLate(client.instance.ports.clock, MAX_MS, running, () => {
    over.abort(TimedOut(name, MAX_MS));
    return Promise.reject<never>(over.signal.reason);
  });
}

/** The text of an error for the model: cause, effect and next step. */
function explain({ client }: McpOptions, name: string, error: unknown): string {
  const { code, message } = errorRecord(error);
  if (!(error instanceof MusterError)) reportFailure(client.instance.emitter, `MCP tool ${name}`, error);
  return `${code}: ${message}`;
}

function unknownTool(name: string, tools: readonly Tool[]): ProtocolError {
  const known = tools.map((one) => one.name).join(', ');
  return new ProtocolError(
    ProtocolErrorCode.InvalidParams,
    `There is no tool ${JSON.stringify(name)}; available tools: ${known}`,
  );
}
