// What the engine must know about tools. Uses that cannot be made durable fail the task, instead of going unnoticed.
import type { Rules } from '../agent/durable/execution.js';
import { NotSupported } from '../base/errors/errors.js';
import type { Conversations } from './conversations.js';

const TOOL_STEP = /^tool .*\/\d+$/;
const APPROVAL_STEP = /\bapprove .*\/\d+$/;

export const rulesOf = (conversations: Conversations): Rules => ({
  // Compensation replays the workflow to find each `undo`, and a replay does not run a finished tool.
  nested: ({ name, undo }, within) =>
    undo !== undefined && TOOL_STEP.test(within)
      ? NotSupported(
          `Step '${name}' has an 'undo', which cannot be called from within '${within}'`,
          'Register the undo in a step outside the tool',
        )
      : undefined,
  blocks: (wait, around) => APPROVAL_STEP.test(wait) || around.some((step) => TOOL_STEP.test(step)),
  completion() {
    const tool = conversations.withheldTool();
    if (tool === undefined) return undefined;
    return NotSupported(
      `A loop ended because its setting 'toolApproval' withheld a call of the tool '${tool}', and nobody was asked`,
      `Use ai.tools(tools, { approve: ['${tool}'] }) or the tool's needsApproval, which wait for the approval`,
    );
  },
});
