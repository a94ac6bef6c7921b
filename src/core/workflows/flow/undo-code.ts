// Runs the code that compensation needs, in the process of an SDK agent.
import type { Attempt } from '../../worker/attempt/attempt.js';
import { handOverIfDue } from '../engine/hand-over.js';
import type { History } from '../engine/history.js';
import { runWithRetries } from '../engine/run-code.js';
import type { CodeStep, Step } from '../engine/step.js';
import type { WorkflowCode } from './code.js';
import type { FindUndoable, Undoable } from './undo.js';
import { undoAcrossLosses } from './undo-across-losses.js';
import { undoContext } from './undo-context.js';
import { findSteps } from './undo-replay.js';

export function undoCode(attempt: Attempt, codeOf: (history: History) => WorkflowCode): FindUndoable {
  return async (names, history, task) => {
    const { id, parameters: input = {} } = await attempt.client.instance.values.loadThroughOutages(
      task,
      attempt.signal,
    );
    const code = codeOf(history);
    const run: typeof code.run = (...args) => attempt.calls.replaying(id, undefined, () => code.run(...args));
    const steps = await findSteps(
      { id, input, code: { ...code, run }, progress: history.progress, workflow: history.workflow, context: attempt },
      names,
    );
    attempt.signal.throwIfAborted();
    await attempt.files.prepare(history.progress, id);
    attempt.files.reach();
    return new Map([...steps].map(([name, step]) => [name, undoable(attempt, history, step)]));
  };
}

function undoable(attempt: Attempt, history: History, step: Step): Undoable {
  const workflow = history.workflow.id;
  const { act, retry } = step as CodeStep<unknown>;
  return {
    async run(key) {
      await handOverIfDue(attempt);
      return runWithRetries(attempt, retry, async () => attempt.calls.replaying(workflow, key, () => act(key)));
    },
    // Retries in place, so that a brief failure does not change the order.
    async undo(entry) {
      await handOverIfDue(attempt);
      return runWithRetries(attempt, { ...attempt.offered, ...attempt.message.retry }, () =>
        attempt.once(`undo ${step.name}`, async () => {
          await undoAcrossLosses(attempt, history, entry.number, (release) =>
            step.undo!(step.read(entry) as never, undoContext(attempt, step.name, release)),
          );
          return null;
        }),
      );
    },
  };
}
