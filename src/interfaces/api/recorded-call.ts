// The header `muster-call`, with which an HTTP agent makes a write for one attempt of its task.
//
// Invariant: the write takes effect once per task, however often the handler runs, and never for an attempt that another
// one will follow. The task stores its idempotency key before the write, and its response afterwards.

import { z } from 'zod';
import { InvalidInput, NotSupported } from '../../base/errors/errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { agentOf } from '../../base/instances.js';
import { digestOf } from '../../base/json/digest.js';
import { taskId } from '../../base/names.js';
import { validate } from '../../base/validation/validate.js';
import { CallNotRepeatable, LeaseLost, Suspended } from '../../core/queue/task/errors.js';
import { undoneBy, WORKFLOW_TAG } from '../../core/queue/task/rules/of-workflow.js';
import { CALL, MAX_CALL_RECORDS } from '../../core/queue/task/rules/reserved-keys.js';
import { isFinal } from '../../core/tasks/contract.js';
import { retryOf, wasCancelledWithTree } from '../../core/worker/attempt/call-records.js';
import { isOutage } from '../../core/workflows/engine/outage.js';
import { httpAgentsOf } from '../http-agents/agents.js';
import type { HttpAttempt } from '../http-agents/budget.js';
import { namedAgent } from './actor.js';
import type { AnyCall, Handle, Route, RouteResponse } from './route.js';

const WHAT = 'The muster-call header';

const callHeader = z.strictObject({
  task: taskId,
  token: z.coerce.number().int(),
  /** The same in every attempt, and unique within the task. */
  name: z.string().min(1).max(256),
  /** Counts the tries of a call that has failed. */
  try: z.coerce.number().int().min(1).default(1),
  /** For a workflow's name that derives from the arguments: what the call shares with one whose arguments have changed. */
  place: z.string().min(1).max(256).optional(),
});
type CallHeader = z.output<typeof callHeader>;

type Failure = Pick<MusterError, 'code' | 'message' | 'status' | 'retryable' | 'details'>;

/** Rejects with SUSPENDED, LEASE_LOST, CALL_NOT_REPEATABLE, or the error of `handle`. */
export async function handleOncePerTask(route: Route, call: AnyCall, handle: Handle): Promise<RouteResponse> {
  const given = call.headers['muster-call'];
  if (given === undefined || route.method === 'GET') return handle(call);
  const header = validate(callHeader, Object.fromEntries(new URLSearchParams(String(given))), WHAT);
  if (!canRecord(route)) throw InvalidInput(WHAT, `'${route.id}' cannot be recorded`);
  const attempt = await runningAttempt(call, header);
  return attempt === undefined ? handle(call) : new RecordedCall(route, call, header, attempt).perform(handle);
}

/** The routes of agents have their own token, and the agent of a call without credentials is not checked. */
const canRecord = ({ path, role, responses }: Route): boolean =>
  path.startsWith('/api/') && role !== 'anyone' && Object.values(responses).every(({ content }) => !content);

/** undefined: the task has ended. No attempt repeats what its code does then, such as cleanup after a cancellation. */
async function runningAttempt(call: AnyCall, { task: id, token }: CallHeader): Promise<HttpAttempt | undefined> {
  const { instance } = call.client;
  const agent = namedAgent(call.headers) ?? call.principal.agent;
  if (agent === undefined) throw InvalidInput(WHAT, 'also name the agent, in the header muster-agent');
  try {
    return await httpAgentsOf(instance).running({ agent, task: id, token });
  } catch (error) {
    if (!(error instanceof MusterError) || !['LEASE_LOST', 'TASK_NOT_FOUND'].includes(error.code)) throw error;
    const task = await instance.ports.tasks.find(id);
    if (task === undefined || isFinal(task.status)) return undefined;
    throw task.status === 'suspended' ? Suspended(id, 'one of its steps') : error;
  }
}

class RecordedCall {
  readonly #route: Route;
  readonly #call: AnyCall;
  readonly #header: CallHeader;
  readonly #attempt: HttpAttempt;
  #record: string;

  constructor(route: Route, call: AnyCall, header: CallHeader, attempt: HttpAttempt) {
    this.#route = route;
    this.#call = call;
    this.#header = header;
    this.#attempt = attempt;
    this.#record = CALL + digestOf(['http', route.id, header.name]);
  }

  async perform(handle: Handle): Promise<RouteResponse> {
    const { task, token, place } = this.#header;
    if (await this.#repliesToEarlierRetry()) this.#record += `:${retryOf(this.#attempt.task)}`;
    await this.#skipCancelled();
    const resultKey = `${this.#record}:result`;
    const failureKey = `${this.#record}:failure:${retryOf(this.#attempt.task)}:${this.#header.try}`;
    const placeKey = place && CALL + digestOf(['http place', place]);
    const [result, failed, placedBy = token] = await Promise.all([
      this.#read<RouteResponse>(resultKey).then((own) => own ?? this.#ofUndoneWorkflow(resultKey)),
      this.#read<{ token: number; failure: Failure }>(failureKey),
      placeKey === undefined ? undefined : this.#read<number>(placeKey),
    ]);
    // The handler has reacted to this failure, so it must see it again when it resumes.
    if (failed !== undefined && failed.token !== token && result === undefined) throw errorOf(failed.failure);
    if (result !== undefined) return result;
    if (placedBy !== token) throw CallNotRepeatable(task, this.#route.id);

    const headers = { ...this.#call.headers, 'idempotency-key': await this.#idempotencyKey() };
    const response = await handle({ ...this.#call, headers }).catch(async (error) => {
      if (error instanceof MusterError && !isOutage(error) && !this.#call.signal.aborted)
        await this.#write(failureKey, { token, failure: { ...error.toJSON(), status: error.status } });
      throw error;
    });
    // If the attempt has ended meanwhile, nothing is stored, and the next one repeats the write with the same key.
    await Promise.all([this.#write(resultKey, response), placeKey && this.#write(placeKey, token)]);
    return response;
  }

  /** A reply may be the reason why an attempt has failed, so a plain handler sends its request again in each retry. */
  async #repliesToEarlierRetry(): Promise<boolean> {
    const { task, holder } = this.#attempt;
    if (!this.#route.path.startsWith('/api/v1/requests')) return false;
    const sentIn = (await this.#read<{ retry?: string }>(this.#record))?.retry;
    if (sentIn === undefined || sentIn === retryOf(task)) return false;
    const agent = await this.#call.client.instance.ports.agents.find(agentOf(holder), holder);
    return agent?.capabilities.find(({ name }) => name === task.capability)?.tags.includes(WORKFLOW_TAG) === false;
  }

  /** A deadline cancels what its task has submitted. The replay submits that again, under a record of its own. */
  async #skipCancelled(): Promise<void> {
    const first = this.#record;
    const deaths = this.#route.id === 'submitTask' ? (this.#attempt.task.deaths ?? 0) : 0;
    for (let replay = 1; replay <= deaths; replay++) {
      const done = await this.#read<RouteResponse>(`${this.#record}:result`);
      if (!(await wasCancelledWithTree(this.#call.client.instance.ports.tasks, done?.body))) return;
      this.#record = `${first}:replay ${replay}`;
    }
  }

  /** That of the first try. The token distinguishes a generated key from those of an expired task that had the same id. */
  async #idempotencyKey(): Promise<string | string[]> {
    const { task, token } = this.#header;
    const key = this.#call.headers['idempotency-key'] ?? digestOf([task, this.#record, token]);
    const stored = await this.#write(this.#record, { key, retry: retryOf(this.#attempt.task) });
    if (stored.outcome === 'stale') throw LeaseLost(task);
    if (stored.outcome === 'full')
      throw NotSupported(
        `Task '${task}' has reached its limit of ${MAX_CALL_RECORDS} records of calls, so '${this.#route.id}' was refused`,
        'Divide the work among several tasks',
      );
    return stored.outcome === 'kept' ? JSON.parse(stored.result).key : key;
  }

  /** Compensation replays the code of a workflow, whose calls have had their effects. */
  async #ofUndoneWorkflow(key: string): Promise<RouteResponse | undefined> {
    const id = undoneBy(this.#attempt.message.parameters);
    if (id === undefined) return undefined;
    const seen = await this.#call.client.instance.ports.tasks.observe({ id, keys: [key] });
    const [result] = seen.outcome === 'seen' ? seen.values : [];
    return result === undefined ? undefined : JSON.parse(result);
  }

  async #read<T>(key: string): Promise<T | undefined> {
    const { task, token } = this.#header;
    const found = await this.#call.client.instance.ports.tasks.once(task, token, key);
    return found.outcome === 'kept' ? JSON.parse(found.result) : undefined;
  }

  #write(key: string, value: unknown) {
    const { task, token } = this.#header;
    return this.#call.client.instance.ports.tasks.once(task, token, key, JSON.stringify(value));
  }
}

const errorOf = ({ code, message, status, retryable, details }: Failure): MusterError =>
  new MusterError(code, { status, retryable }, message, { details });
