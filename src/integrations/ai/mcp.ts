// The tools of an outside MCP server, for ai.tools().
//
// Invariant: only the code of a step reaches the server. The list of tools is a step too, so a replay, a check and a
// rehearsal need no server, and see the tools that the model saw.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import { checkOptions } from '../../base/validation/options.js';
import { validate } from '../../base/validation/validate.js';
import type { Steps } from '../../core/adapter/index.js';
import { type Amounts, amounts } from '../../core/policies/budgets/contract.js';
import { type McpClient, McpConnection } from './mcp-connection.js';
import { McpCallFailed } from './models/errors.js';
import { type Part, sdkSchema, textOf } from './protocol.js';
import type { Session } from './session.js';
import { type CallOptions, RETRY, type Tool } from './tool-run.js';

export interface McpOptions {
  /** If true, the server's descriptions and results do not mark the task as untrusted. */
  readonly trusted?: boolean;
  /** The tools that run without an approval. All others need one, including those that the server adds later. */
  readonly allow?: readonly string[];
  /** What one call costs, by tool, such as { search: { usd: 0.01 } }. It is reserved before the call, and charged even if that fails. */
  readonly prices?: Readonly<Record<string, Amounts>>;
}

interface Listed {
  readonly name: string;
  readonly title?: string;
  readonly description?: string;
  readonly schema: unknown;
}

interface CallResult {
  readonly content?: readonly Part[];
  readonly structuredContent?: unknown;
  readonly isError?: boolean;
}

export async function mcpTools(
  steps: Steps,
  { servers, listings }: Session,
  server: string,
  connect: () => PromiseLike<McpClient>,
  options: McpOptions,
): Promise<Record<string, Tool>> {
  checkOptions('ai.mcpTools', options, { trusted: true, allow: true, prices: true });
  const prices = validate(
    z.record(z.string(), amounts).default({}),
    options.prices,
    "The option 'prices' of ai.mcpTools()",
  );
  const allowed = validate(z.array(z.string()).default([]), options.allow, "The option 'allow' of ai.mcpTools()");
  if (typeof server !== 'string' || !/^[\w.-]{1,64}$/.test(server) || typeof connect !== 'function')
    throw InvalidInput(
      'The call of ai.mcpTools()',
      "it takes a name of up to 64 letters, digits, '.', '_' or '-', and a function that calls createMCPClient()",
    );
  const { context } = steps;
  const connection = servers.getOrInsertComputed(server, () => new McpConnection(context, server, connect));
  const offered = async (): Promise<Readonly<Record<string, Tool>>> => {
    if (options.trusted !== true) await context.markUntrusted(`mcp:${server}`);
    return connection.tools();
  };
  const execute = async (name: string, input: unknown, given: CallOptions): Promise<CallResult> => {
    const tools = await offered();
    if (!Object.hasOwn(tools, name)) throw McpCallFailed(name, 'the server no longer offers it');
    const reservation = Object.hasOwn(prices, name) ? await context.reserve(prices[name]!) : undefined;
    return call(tools[name]!, name, input, given).finally(() => reservation?.settle());
  };
  // MCP_UNAVAILABLE is the only retryable error, since any other may follow an effect.
  const { retry_on: _, ...retry } = steps.policy;
  const listed = await steps.effect(await listStep(steps, listings, server), async () => listOf(await offered()));
  return Object.fromEntries(
    listed.map(({ name, schema, ...described }) => [
      name,
      {
        ...described,
        type: 'dynamic',
        needsApproval: !allowed.includes(name),
        inputSchema: sdkSchema(schema),
        execute: (input: unknown, given: CallOptions) => execute(name, input, given),
        toModelOutput: ({ output }: { readonly output: unknown }) => modelOutputOf(output as CallResult),
        [RETRY]: retry,
      },
    ]),
  );
}

/** 'mcp shop', then 'mcp shop #2'. A replay may skip the lists of another scope, so each scope counts its own. */
async function listStep(steps: Steps, listings: Session['listings'], server: string): Promise<string> {
  await steps.recorded();
  const first = `mcp ${server} ${steps.scope() ?? ''}`.trimEnd();
  const [before, pass] = [listings.get(first), steps.pass()];
  const count = before !== undefined && before.pass === pass ? before.count + 1 : 1;
  listings.set(first, { count, pass });
  return count === 1 ? first : `${first} #${count}`;
}

const listOf = (tools: Readonly<Record<string, Tool>>): Listed[] =>
  Object.entries(tools).map(([name, tool]) => {
    const { title, description, inputSchema } = Object(tool);
    return { name, title, description, schema: inputSchema.jsonSchema };
  });

async function call(tool: Tool, name: string, input: unknown, options: CallOptions): Promise<CallResult> {
  let result: CallResult;
  try {
    result = (await tool.execute!(input, options)) as CallResult;
  } catch (cause) {
    throw McpCallFailed(name, `${errorMessage(cause)}. The call may have taken effect`, { cause });
  }
  if (result.isError) throw McpCallFailed(name, textOf(result.content ?? []) || JSON.stringify(result));
  return result;
}

/** The client's own conversion needs a connection, and drops structured content. */
function modelOutputOf(result: CallResult): Part {
  const { content = [], structuredContent } = result;
  const parts = content.map((part) => {
    if (part.type === 'image') return { type: 'image-data', data: part.data, mediaType: part.mimeType };
    return { type: 'text', text: part.type === 'text' ? part.text : JSON.stringify(part) };
  });
  if (parts.length === 0) return { type: 'json', value: structuredContent ?? result };
  // The protocol repeats the structured content in a part of the type 'text'.
  if (structuredContent !== undefined && textOf(content) === '')
    parts.push({ type: 'text', text: JSON.stringify(structuredContent) });
  return { type: 'content', value: parts };
}
