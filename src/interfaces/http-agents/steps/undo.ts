// Compensation for the workflows of HTTP agents. Each request runs the compensation of the SDK from its start, with the
// outcomes that the agent has reported, until it needs more of the agent's code.
import type { RetryPolicy } from '../../../base/async/retry.js';
import { InvalidInput } from '../../../base/errors/errors.js';
import { errorRecord } from '../../../base/errors/record.js';
import type { Json } from '../../../base/json/value.js';
import { LeaseLost, TaskNotFound } from '../../../core/queue/task/errors.js';
import { undoneBy } from '../../../core/queue/task/rules/of-workflow.js';
import { placeAfter } from '../../../core/workflows/engine/changes/patches.js';
import { handOverIfDue } from '../../../core/workflows/engine/hand-over.js';
import type { History } from '../../../core/workflows/engine/history.js';
import { planRetry, type Ran, type Tries } from '../../../core/workflows/engine/run-code.js';
import { codeFor } from '../../../core/workflows/flow/run.js';
import { type FindUndoable, type Undoable, undoSteps } from '../../../core/workflows/flow/undo.js';
import { isStillRunning, MAX_WAIT_MS, recordUndoStart } from '../../../core/workflows/flow/undo-across-losses.js';
import { patchFacts } from './changes.js';
import { completionOf, firstPage, hasReturned, resultOf, thrownBy } from './completions.js';
import type { Failure, UndoRequest, UndoResponse } from './contract.js';
import { type HostRequest, RemoteHost } from './host.js';
import { recordLateUndo } from './late-undo.js';
import { StepNames } from './names.js';
import { readingsIn } from './readings.js';

const POLL_MS = 1000;

type Call = Omit<NonNullable<UndoResponse['call']>, 'after_seconds'>;

/** Ends a request, because the agent has to run code. */
class NeedsAgent extends Error {
  readonly response: UndoResponse;

  constructor(response: UndoResponse) {
    super('The compensation needs the code of the agent');
    this.response = response;
  }
}

export async function continueUndo(from: HostRequest, request: UndoRequest): Promise<UndoResponse> {
  try {
    return await serveUndo(from, request);
  } catch (error) {
    if ([LeaseLost.code, TaskNotFound.code].includes(errorRecord(error).code)) await recordLateUndo(from, request);
    throw error;
  }
}

async function serveUndo(from: HostRequest, request: UndoRequest): Promise<UndoResponse> {
  const host = await RemoteHost.open(from);
  if (undoneBy(host.message.parameters) !== request.workflow)
    throw InvalidInput('The request', `task '${host.id}' does not compensate for workflow '${request.workflow}'`);
  host.setStopping(request.stopping);
  return host.serve(async () => {
    try {
      return { undone: [...(await undoSteps(request.workflow, host, remoteCode(host, request))).undone] };
    } catch (error) {
      if (error instanceof NeedsAgent) return error.response;
      throw error;
    }
  });
}

function remoteCode(host: RemoteHost, request: UndoRequest): FindUndoable {
  return async (wanted, history, task) => {
    if (await isStillRunning(host, history)) throw host.suspend({ kind: 'suspended', for: [], afterMs: POLL_MS });
    const names = new StepNames(history.progress, host.capability);
    if (request.steps !== undefined)
      return new Map(
        request.steps.map(({ name, retry }) => [names.stored(name), undoable(host, history, request, name, retry)]),
      );
    const versions = request.versions.map((version) => ({ version }));
    const { from } = request;
    const { parameters = {} } = from ? {} : await host.client.instance.values.loadThroughOutages(task, host.signal);
    const rest = names.givenIn(history.progress.completions).slice(from);
    const page = from === undefined ? rest.map(completionOf) : firstPage(rest);
    const completions = page.map((each, index) => ({ ...each, place: placeAfter(history.progress, rest[index]!) }));
    throw new NeedsAgent({
      replay: {
        version: codeFor(versions, history, host).version,
        input: parameters as Json,
        completions,
        ...(!from && { patches: patchFacts(history, host.capability, names), ...readingsIn(history) }),
        ...(completions.length < rest.length && { more: true }),
        wanted: names.given(wanted),
      },
    });
  };
}

function undoable(
  host: RemoteHost,
  history: History,
  request: UndoRequest,
  name: string,
  retry: RetryPolicy | undefined,
): Undoable {
  return {
    run: (key) => outcomeOf(host, request, { action: 'run', name, idempotency_key: key }, retry),
    async undo(entry) {
      const key = `undo ${name}`;
      if ((await host.effects.recall(key)) !== undefined) return { attempts: 1, value: null };
      const offered = (await host.client.instance.agents()).offered(host.agent, host.capability)?.retry;
      const isDurable = host.client.instance.backup !== undefined;
      const call = {
        action: 'undo',
        name,
        idempotency_key: `${host.id}/${key}`,
        output: entry.output as Json,
        ...(isDurable && { grace_seconds: MAX_WAIT_MS / 1000 }),
      } as const;
      const by = { instance: host.holder, call: { token: host.token, name, end: entry.number } };
      const beforeCall = isDurable ? () => recordUndoStart(host, history, by) : undefined;
      const ran = await outcomeOf(host, request, call, { ...offered, ...host.message.retry }, beforeCall);
      if ('value' in ran) await host.effects.once(key, () => null);
      return ran;
    },
  };
}

/** The final outcome of a call. Asks the agent to make the call if it has none yet, or if the policy allows a retry. */
async function outcomeOf(
  host: RemoteHost,
  { outcomes }: UndoRequest,
  call: Call,
  policy: RetryPolicy | undefined,
  beforeCall?: () => Promise<void>,
): Promise<Ran<unknown>> {
  let next: { readonly delayMs: number; readonly tries: Tries } | undefined = { delayMs: 0, tries: { attempts: 0 } };
  for (const { action, name, outcome } of outcomes) {
    if (action !== call.action || name !== call.name) continue;
    const attempts = next.tries.attempts + 1;
    if (hasReturned(outcome)) return { attempts, value: resultOf(outcome) };
    const error = thrownBy(outcome as Failure);
    next = await planRetry(host.client.instance, error, policy, next.tries);
    if (next === undefined) return { attempts, error };
  }
  await handOverIfDue(host);
  await beforeCall?.();
  throw new NeedsAgent({ call: { ...call, after_seconds: next.delayMs / 1000 } });
}
