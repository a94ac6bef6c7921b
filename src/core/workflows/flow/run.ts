// Runs one attempt at a workflow, or at the task that undoes its steps.
import { Memoized } from '../../../base/async/memoized.js';
import { inBackground } from '../../../base/async/service.js';
import { undoneBy } from '../../queue/task/rules/of-workflow.js';
import type { Attempt } from '../../worker/attempt/attempt.js';
import { Execution } from '../engine/execution.js';
import type { History } from '../engine/history.js';
import type { Host } from '../engine/host.js';
import { LockSections } from '../engine/lock-sections.js';
import { LockTickets, withoutDeadlockRetry } from '../engine/lock-tickets.js';
import { type Opened, openHistory } from '../engine/open-history.js';
import { VersionUnavailable } from '../histories/errors.js';
import { FIRST_VERSION, versionOf } from '../histories/rules.js';
import type { Versions, WorkflowCode } from './code.js';
import { RunningFlow } from './running-flow.js';
import { undoSteps } from './undo.js';
import { undoCode } from './undo-code.js';
import { awaitUndoTask, submitUndoTask } from './undo-task.js';

/** The delay before a workflow is redelivered because this agent does not have its version. */
const REDELIVERY_DELAY_MS = 1000;

export async function runTask(versions: Versions, input: unknown, attempt: Attempt): Promise<unknown> {
  const codeOf = (history: History): WorkflowCode => codeFor(versions, history, attempt, (code) => code.accepts(input));
  const undone = undoneBy(input);
  if (undone !== undefined) return undoSteps(undone, attempt.steps.host, undoCode(attempt, codeOf));

  const { host } = attempt.steps;
  const opened = await openHistory(host, true, { renewsKeys: versions[0].renewsKeys });
  const { history } = opened;
  await awaitUndoTask(attempt, history);
  const code = codeOf(history);
  announceWorkflow(attempt, history);
  const tickets = new LockTickets(host, attempt.lockHolder, opened);
  attempt.lockHolder.hasSections = () => tickets.hasStored;
  try {
    await tickets.resume();
    return await runCode(code, input, attempt, opened, tickets);
  } catch (error) {
    throw tickets.isUsed ? withoutDeadlockRetry(error) : error;
  } finally {
    tickets.stop();
  }
}

async function runCode(
  { version, errors, isStrict, renewsKeys, run }: WorkflowCode,
  input: unknown,
  attempt: Attempt,
  opened: Opened,
  tickets: LockTickets,
): Promise<unknown> {
  const undoTask = new Memoized(() => submitUndoTask(attempt, opened.history));
  const execution: Execution = new Execution(attempt.steps.host, opened, {
    version,
    errors,
    renewsKeys,
    changes: { isStrict },
    beforeUndoable: () => undoTask.get(),
    beforeResuming: () => tickets.recheck(),
    scoped: (step) => sections.scoped(step),
    enclosingStep: () => sections.enclosingStep,
  });
  const sections = new LockSections(execution, attempt.capability, tickets);
  tickets.hold = () => execution.hold();
  attempt.lockHolder.workflow = sections;
  attempt.steps.useWorkflow(execution);
  const flow = new RunningFlow(attempt.id, attempt, execution);
  attempt.flow = flow;
  try {
    attempt.signal.throwIfAborted();
    const result = await Promise.race([execution.interrupted, run(input, flow).then(attempt.finishWork)]);
    execution.onCodeEnded(true);
    return result;
  } catch (error) {
    execution.onCodeEnded(false);
    throw error;
  } finally {
    execution.end();
    execution.unread = flow.unread;
  }
}

export function announceWorkflow({ id, capability, agent, attempt, client, untrusted }: Host, history: History): void {
  // A workflow that was recovered has a first attempt again. One that was held for approval starts in a later attempt.
  const { codeVersion, fork, firstOwner } = history.workflow;
  // A fork may have been given its version.
  const isNew = codeVersion === undefined || (fork !== undefined && attempt === 1 && firstOwner === undefined);
  if ((attempt === 1 || untrusted !== undefined) && isNew)
    client.instance.emitter.emit('workflow.started', { workflow: id, workflow_type: capability, agent });
}

/**
 * The version that continues a history, or else the first that accepts the input. `versions`: the current one first.
 * Throws VERSION_UNAVAILABLE.
 */
export function codeFor<Code extends { readonly version: string }>(
  versions: readonly Code[],
  { workflow, progress }: History,
  { id, token, agent, capability, client }: Host,
  accepts: (code: Code) => boolean = () => true,
): Code {
  // Format 1 records no version. The steps of a handler that handed the task over have times, and belong to no version.
  const hasBegun = (): boolean =>
    capability === workflow.type &&
    workflow.fork === undefined &&
    (progress.begun.size + Object.keys(workflow.doing).length > 0 ||
      [...progress.steps.values()].some(({ at }) => at === undefined));
  const forNewWork = (): string => ((versions.length > 1 && versions.find(accepts)) || versions[0]!).version;
  const version = versionOf(workflow, capability) ?? (hasBegun() ? FIRST_VERSION : forNewWork());
  const code = versions.find((each) => each.version === version);
  // Otherwise the store assumes the agent's only version, and the next attempt goes to an agent that has it.
  if (code === undefined || versions.length > 1) {
    const { emitter, ports } = client.instance;
    inBackground(emitter, 'record a version', ports.tasks.requireVersion(id, token, version));
  }
  if (code !== undefined) return code;
  throw VersionUnavailable(capability, version, agent, { details: { retry_after_ms: REDELIVERY_DELAY_MS } });
}
