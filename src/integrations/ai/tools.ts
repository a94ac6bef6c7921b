// Wraps tools, so that each call is a step or a task, which may first wait for an approval.
import { isGeneratorFunction } from 'node:util/types';
import { InvalidInput } from '../../base/errors/errors.js';
import { checkOptions } from '../../base/validation/options.js';
import { type Named, namedBy, type Steps } from '../../core/adapter/index.js';
import { capabilityTool } from './capability-tool.js';
import { withPreliminary } from './preliminary.js';
import { Offer, offerOf, type ToolSet } from './stand-ins.js';
import type { Outcome } from './step-records.js';
import { statusForPage } from './tool-approval.js';
import type { ToolCalls } from './tool-calls.js';
import { type CallOptions, type Definition, modelOutputOf, type Tool, type ToolApproval } from './tool-run.js';

export interface ToolsOptions {
  /** The tools whose calls wait for a person: their names, or options by name. */
  readonly approve?: readonly string[] | Readonly<Record<string, ToolApproval>>;
  /** Each becomes a tool with its name, description and input schema. A call submits a task and waits for it. */
  readonly capabilities?: readonly Named[];
}

export function durableTools(
  steps: Steps,
  calls: ToolCalls,
  tools: Readonly<Record<string, object>>,
  options: ToolsOptions,
): Record<string, object> {
  checkOptions('ai.tools', options, { approve: true, capabilities: true });
  const { approve = [], capabilities = [] } = options;
  const approvals = new Map<string, ToolApproval>(
    Array.isArray(approve) ? approve.map((name) => [name, {}]) : Object.entries(approve),
  );
  for (const [name, approval] of approvals)
    checkOptions(`the approval of '${name}'`, approval, { expiresMs: true, risk: true });
  const set: ToolSet = { tools: { ...tools }, standInFor: (name) => wrap(steps, calls, set, name, undefined) };
  const add = (name: string, definition: Definition): void => {
    set.tools[name] = wrap(steps, calls, set, name, { ...definition, approval: approvals.get(name) });
    approvals.delete(name);
  };
  for (const [name, tool] of Object.entries<Tool>(tools)) {
    if (tool.execute !== undefined) add(name, { tool });
    else if (calls.guardsPageTools && tool.type !== 'provider')
      set.tools[name] = forPage(calls, wrap(steps, calls, set, name, { tool }));
  }
  for (const capability of capabilities.map(namedBy)) {
    const { name } = capability;
    const { definition, inputOf } = capabilityTool(capability);
    if (Object.hasOwn(set.tools, name)) throw InvalidInput(`Capability '${name}'`, `another tool is named '${name}'`);
    add(name, { tool: definition, task: { capability, inputOf } });
  }
  // A mistyped name would let the tool run without approval.
  for (const name of approvals.keys())
    throw InvalidInput(
      `The option 'approve'`,
      `'${name}' is neither a tool with execute() nor one of the capabilities`,
    );
  calls.standIns.latest = set;
  return set.tools;
}

/** The tool has `execute` only for calls that wait for the page or are refused. At any other call, the SDK ends its loop as usual. */
function forPage(calls: ToolCalls, wrapped: Tool): Tool {
  const { execute } = wrapped;
  const offer = offerOf(wrapped)!;
  offer.isForPage = true;
  return Object.defineProperty(wrapped, 'execute', { get: () => (calls.hasPageCall(offer) ? execute : undefined) });
}

/** Without a definition, the tool has been removed, and only its finished calls succeed. */
function wrap(steps: Steps, calls: ToolCalls, set: ToolSet, name: string, definition: Definition | undefined): object {
  const tool = definition?.tool ?? {};
  const offer = new Offer(set, tool);
  /** By the id of the call. */
  const outcomes = new Map<unknown, Outcome[]>();
  async function execute(code: Tool, input: unknown, options: CallOptions): Promise<unknown> {
    await steps.recorded();
    const call = definition === undefined ? calls.find(name, input, options) : undefined;
    if (definition === undefined && !(call && calls.run(name, call).hasEnded))
      throw new Error(`Model tried to call unavailable tool '${name}'.`);
    const run = calls.take(name, input, options, definition && offer);
    const outcome = await run.perform({ ...definition, tool: code }, input, options);
    outcomes.set(options.toolCallId, [...(outcomes.get(options.toolCallId) ?? []), outcome]);
    return outcome.output;
  }
  return {
    ...tool,
    providerOptions: offer.mark,
    get inputSchema() {
      return offer.inputSchema;
    },
    onInputAvailable(options: CallOptions & { readonly input: unknown }) {
      const call = calls.find(name, options.input, options, offer, 'parsed');
      call?.stages.add('parsed');
      if (call !== undefined) call.messages = options.messages;
      const notify = () => (call && calls.run(name, call).hasEnded ? undefined : tool.onInputAvailable?.(options));
      const { needsApproval } = tool;
      const goesToPage = offer.isForPage && call?.pipe?.isLive && call.replacement === undefined;
      if (!goesToPage || typeof needsApproval !== 'function') return notify();
      // By the time that the SDK asks for the approval, the page may have the call.
      const decide = async () => ((await needsApproval(options.input, options)) ? 'user-approval' : undefined);
      return statusForPage(call, decide).then(notify);
    },
    // With true, the SDK would end its loop instead of calling execute().
    needsApproval(input: unknown, options: CallOptions) {
      calls.find(name, input, options, offer, 'cleared')?.stages.add('cleared');
      return false;
    },
    execute(input: unknown, options: CallOptions = {}) {
      // The application's stream has preliminary results only if the SDK gets them.
      const yields = isGeneratorFunction(tool.execute) && calls.find(name, input, options, offer)?.pipe !== undefined;
      return yields ? withPreliminary(tool, (each) => execute(each, input, options)) : execute(tool, input, options);
    },
    toModelOutput(result: { toolCallId: unknown; input: unknown; output: unknown }) {
      const told = outcomes.get(result.toolCallId)?.findLast(({ output }) => Object.is(output, result.output))?.told;
      if (told === undefined && tool.toModelOutput !== undefined) return tool.toModelOutput(result);
      return told ?? modelOutputOf(result.output);
    },
  };
}
