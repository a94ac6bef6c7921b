// What the engine must know about tools and streams. Uses that cannot be made durable fail the task, instead of going unnoticed.

import { NotSupported } from '../../base/errors/errors.js';
import { errorMessage } from '../../base/errors/record.js';
import type { LibraryRules, Steps } from '../../core/adapter/index.js';
import { HandedBack } from '../../modules/collaboration/handoffs/errors.js';
import { onStepBegun, unhandledTimeout } from './aborts.js';
import { ModelCallFailed } from './models/errors.js';
import type { Session } from './session.js';

export const toolStepRules = (steps: Steps, { calls, demands, failedStreams }: Session): LibraryRules => ({
  // Compensation replays the workflow to find each `undo`, and a replay does not run a finished tool.
  nested: ({ name, undo }, within) =>
    undo !== undefined && steps.roleOf(within) === 'tool'
      ? NotSupported(
          `Step '${name}' has an 'undo', which cannot be called from within '${within}'`,
          'Register the undo in a step outside the tool',
        )
      : undefined,
  // The replay repeats the recorded call of the tool, so two loops would pass the task back and forth without a model.
  handedBack: (within, { from, reason }) => (steps.roleOf(within) === 'tool' ? HandedBack(from, reason) : undefined),
  unusable: (error) => demands.discard(error),
  blocks: (wait, around) =>
    (steps.roleOf(wait) === 'tool' && steps.progress().waits.get(wait)?.for === 'approval') ||
    around.some((step) => steps.roleOf(step) === 'tool'),
  onBegun() {
    demands.onStepBegun();
    onStepBegun(steps);
  },
  completion() {
    // consumeStream() never rejects, and a model cannot tell it from code that has caught the error.
    for (const [step, { modelId, error }] of failedStreams)
      if (steps.isUnhandled(step))
        return ModelCallFailed(
          modelId,
          `${errorMessage(error)}. The code returned without its answer; if that is intended, pass { optional: true } to ai.model()`,
          { cause: error },
        );
    const tool = calls.withheldTool();
    if (tool === undefined) calls.reportUnexecuted();
    if (tool === undefined) return unhandledTimeout(steps);
    return NotSupported(
      `A loop ended because its setting 'toolApproval' withheld a call of the tool '${tool}', and no approval was requested`,
      'Pass toolApproval: ai.toolApproval(policy), which waits for the approval',
    );
  },
});
