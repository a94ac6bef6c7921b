// Makes the setting `toolApproval` of version 7 of the AI SDK durable. The SDK would end its loop at a call that needs a
// person, so such a call passes the SDK, and waits in its tool instead.
import { propertyOf } from '../../base/errors/record.js';
import type { Steps } from '../../core/adapter/index.js';
import { refusedForApproval } from './page-refusals.js';
import type { Message } from './protocol.js';
import { offerOf } from './stand-ins.js';
import type { Pending, ToolCalls } from './tool-calls.js';

/** The argument of the SDK's function for all tools. */
interface Asked {
  readonly toolCall: { readonly toolCallId: string; readonly toolName: string; readonly input: unknown };
  readonly tools?: Readonly<Record<string, { readonly needsApproval?: unknown }>>;
  readonly messages: readonly Message[];
  readonly toolsContext?: object;
  readonly runtimeContext?: unknown;
}

/** `policy`: a function for all tools, or a status or function by the name of a tool. */
export function durableApproval(steps: Steps, calls: ToolCalls, policy: unknown): (asked: Asked) => Promise<unknown> {
  return async (asked) => {
    const { toolCallId, toolName, input } = asked.toolCall;
    const offer = offerOf(asked.tools?.[toolName]);
    const call = calls.find(toolName, input, { toolCallId, messages: asked.messages }, offer, 'cleared');
    if (call?.replacement !== undefined) return undefined;
    if (call?.pipe?.isLive && offer?.isForPage) return statusForPage(call, async () => statusOf(policy, asked));
    // Muster does not execute this call, so the SDK's own approval applies.
    if (call === undefined || offer === undefined || offer.isForPage)
      return (await statusOf(policy, asked)) ?? ownStatusOf(policy, asked);
    call.stages.add('cleared');
    const run = calls.run(toolName, call);
    const step = run.step('policy');
    if (run.isKnown && steps.ended(step) === undefined) return undefined;
    const status = await steps.code(step, async () => statusOf(policy, asked));
    if (typeOf(status) !== 'user-approval') return status;
    call.needsApproval = true;
    return undefined;
  };
}

const typeOf = (status: unknown): unknown => propertyOf(status, 'type') ?? status;

/** The SDK has already passed the call on, and the page would run it whatever the policy decides. */
export async function statusForPage(call: Pending, decide: () => Promise<unknown>): Promise<unknown> {
  const deciding = decide();
  const isWithheld = (status: unknown): boolean => typeOf(status) === 'denied' || typeOf(status) === 'user-approval';
  call.pipe!.keepFromPage(
    call.streamId!,
    deciding.then(isWithheld, () => true),
  );
  const status = await deciding;
  if (typeOf(status) !== 'user-approval') return status;
  call.page = undefined;
  call.replacement = refusedForApproval(call.part.toolName);
  return undefined;
}

function statusOf(policy: unknown, asked: Asked): unknown {
  if (typeof policy === 'function') return policy(asked);
  const { toolCall, messages, toolsContext, runtimeContext } = asked;
  const { toolCallId, toolName, input } = toolCall;
  const own: unknown = Object.hasOwn(Object(policy), toolName) ? Object(policy)[toolName] : undefined;
  if (typeof own !== 'function') return own;
  return own(input, { toolCallId, messages, toolContext: propertyOf(toolsContext, toolName), runtimeContext });
}

/** The SDK asks a tool itself only if the policy does not name it, and the function above replaces the policy. */
async function ownStatusOf(policy: unknown, { toolCall, tools, messages, toolsContext }: Asked): Promise<unknown> {
  const { toolCallId, toolName, input } = toolCall;
  if (typeof policy === 'function' || propertyOf(policy, toolName) !== undefined) return undefined;
  const needs = tools?.[toolName]?.needsApproval;
  const context = propertyOf(toolsContext, toolName);
  const isNeeded = typeof needs === 'function' ? await needs(input, { toolCallId, messages, context }) : needs;
  return isNeeded ? 'user-approval' : undefined;
}
