// Records how the steps with `undo` ended that were still running when the attempt of an HTTP agent did. Compensation
// waits for this report, so that it neither runs such code a second time nor overtakes it.
import { agentOf } from '../../../base/instances.js';
import { History } from '../../../core/workflows/engine/history.js';
import { undoableEnd } from '../../../core/workflows/flow/undo.js';
import type { Entry, WaitEntry } from '../../../core/workflows/histories/history.js';
import { encodeNote } from '../../../core/workflows/histories/notes.js';
import { hasReturned, resultOf } from './completions.js';
import type { TurnRequest, TurnResponse } from './contract.js';
import { type HostRequest, RemoteHost } from './host.js';
import { StepNames } from './names.js';

/** Changes only the steps that this process has begun in this attempt, and only until another attempt takes over. */
export async function recordInterrupted(from: HostRequest, request: TurnRequest): Promise<TurnResponse> {
  const host = await RemoteHost.ofPastAttempt(from);
  host.turn = request.turn;
  const history = await History.ofPastAttempt(host);
  if (history === undefined) return {};
  const { id, ports } = host.client.instance;
  const names = new StepNames(history.progress, host.capability);
  const listed = new Map(names.ofRequest(request).steps.map((step) => [step.name, step]));
  const at = await ports.schedules.now();
  const needs: string[] = [];
  const entries: Entry[] = [];
  for (const { number: _, attempt, ...wait } of history.progress.waits.values()) {
    if (attempt !== host.token || wait.target !== host.holder) continue;
    const { step: name } = wait;
    const step = listed.get(name);
    if (step?.kind === 'step' && step.deferred) needs.push(name);
    else if (step?.kind === 'step' && step.outcome !== undefined && hasReturned(step.outcome)) {
      const end = undoableEnd(name, resultOf(step.outcome));
      if (end.error !== undefined) entries.push(encodeNote('steps', [name]));
      entries.push({ kind: 'step', name, ...end, agent: agentOf(host.holder), at, ms: Math.max(0, at - wait.at) });
    }
    // Whether it took effect is unknown, as after the loss of its agent.
    else entries.push({ ...wait, target: id } satisfies WaitEntry);
  }
  if (entries.length > 0) await history.append(entries);
  return needs.length === 0 ? {} : names.ofResponse({ needs });
}
