// Uses of tools that `muster/ai` cannot make durable. They fail the task, since they would otherwise go unnoticed.
import type { Rules } from '../agent/durable/execution.js';
import { NotSupported } from '../base/errors/errors.js';
import type { Conversations } from './conversations.js';

const TOOL_STEP = /^tool .*\/\d+$/;

export const rulesOf = (conversations: Conversations): Rules => ({
  // Compensation replays the workflow to find each `undo`, and a replay does not run a finished tool.
  nested: ({ name, undo }, within) =>
    undo !== undefined && TOOL_STEP.test(within)
      ? NotSupported(
          `Step '${name}' has an 'undo', which cannot be called from within '${within}'`,
          'Register the undo in a step outside the tool',
        )
      : undefined,
  completion() {
    const tool = conversations.withheldTool();
    if (tool === undefined) return undefined;
    return NotSupported(
      `A loop ended because its setting 'toolApproval' withheld a call of the tool '${tool}', and nobody was asked`,
      `Use ai.tools(tools, { approve: ['${tool}'] }) or the tool's needsApproval, which wait for the approval`,
    );
  },
});
