// Records the end of an `undo` that an HTTP agent reports after its attempt has ended. The next attempt waits for that
// (flow/undo-across-losses.ts).
import { isHttpInstanceOf } from '../../../base/instances.js';
import { encodeNote } from '../../../core/workflows/histories/notes.js';
import { readProgress } from '../../../core/workflows/histories/read-progress.js';
import { hasReturned } from './completions.js';
import type { UndoRequest } from './contract.js';
import type { HostRequest } from './host.js';

/** Changes only the call that this agent was given in this attempt, and only until another attempt is given one. */
export async function recordLateUndo({ client, attempt }: HostRequest, request: UndoRequest): Promise<void> {
  const { workflows } = client.instance.ports;
  const history = await workflows.find(request.workflow);
  if (history?.undo !== attempt.task) return;
  const { instance, call } = (await readProgress(workflows, history)).compensation.runningUndo ?? {};
  if (call?.token !== attempt.token || !isHttpInstanceOf(instance, attempt.agent)) return;
  const isUndone = request.outcomes.some(
    ({ action, name, outcome }) => action === 'undo' && name === call.name && hasReturned(outcome),
  );
  const entry = isUndone ? encodeNote('undid', call.end) : encodeNote('undoing', null);
  await workflows.write(history.id, { entries: [JSON.stringify(entry)] });
}
