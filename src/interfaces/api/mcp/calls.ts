// Runs the calls of exposed tools for one HTTP request. All state is in the stores, so any API process can continue.
import {
  type CallToolResult,
  ProtocolError,
  ProtocolErrorCode,
  type ServerContext,
} from '@modelcontextprotocol/server';
import { declaresTasksExtension } from '@modelcontextprotocol/server/ext/tasks';
import { z } from 'zod';
import { reportFailure } from '../../../base/async/service.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { digestOf } from '../../../base/json/digest.js';
import { validate } from '../../../base/validation/validate.js';
import { isFinal, type Task } from '../../../core/tasks/contract.js';
import { Guest } from '../../../modules/tenancy/exposure/guest.js';
import { longPoll } from '../long-poll.js';
import { REQUEST_ENDED } from '../request-end.js';
import type { Call } from '../route.js';
import { structured, toolError } from './results.js';
import { taskOf } from './tasks.js';
import { CANCEL, GET_RESULT, inputOf, resultOf, TOOL_LABEL, working } from './tools.js';

/** Most clients give up after a minute. */
const WAIT_S = 45;
/** For clients that can poll for a task. */
const BRIEF_WAIT_S = 2;
const PROGRESS_S = 0.5;

export const SESSION_HEADER = 'mcp-session-id';
/** In the `_meta` of a call. */
const IDEMPOTENCY_KEY = 'muster/idempotencyKey';
/** Identifies the call that started a task, for a later `notifications/cancelled`. */
const REQUEST_LABEL = 'muster.request';

const ofTask = z.object({ task_id: z.string() });
const idempotencyKey = z.string().min(1).max(256).optional();
/** These messages describe the caller's own request. Others may name servers. */
const SHOWN = new Set(['INVALID_INPUT', 'IDEMPOTENCY_CONFLICT', 'PAYLOAD_TOO_LARGE', 'TOO_MANY_TASKS']);

export class ToolCalls {
  readonly guest: Guest;
  readonly #call: Call;

  constructor(call: Call) {
    this.#call = call;
    this.guest = new Guest(call.client.instance, 'mcp', call);
  }

  /** Rejects only for an unknown tool. */
  async run(name: string, sent: Readonly<Record<string, unknown>>, context: ServerContext): Promise<CallToolResult> {
    try {
      if (name !== GET_RESULT && name !== CANCEL) return await this.#start(name, sent, context);
      const { task_id: id } = validate(ofTask, sent, `The input of ${name}`);
      const task = await (name === CANCEL ? this.guest.cancel(id) : this.guest.task(id));
      if (name === CANCEL && task.status === 'cancelled') return structured({ task_id: id, status: task.status });
      if (isFinal(task.status)) return resultOf(task);
      const later = await this.#wait(id, WAIT_S, context);
      return resultOf(later ?? task);
    } catch (error) {
      if (error instanceof MusterError && error.code === 'NOT_EXPOSED')
        throw new ProtocolError(ProtocolErrorCode.InvalidParams, error.message);
      return toolError(this.explain(error));
    }
  }

  async #start(name: string, sent: Readonly<Record<string, unknown>>, context: ServerContext): Promise<CallToolResult> {
    const { signal } = this.#call;
    const { id: request, _meta, envelope } = context.mcpReq;
    const input = inputOf(await this.guest.exposed(name), sent);
    const key = validate(idempotencyKey, _meta?.[IDEMPOTENCY_KEY], `The field '${IDEMPOTENCY_KEY}'`);
    // A caller with a key expects to repeat the call, so only an explicit cancellation ends its task.
    const label = key === undefined ? this.#labelOf(request) : undefined;
    const labels = { [TOOL_LABEL]: name, ...(label !== undefined && { [REQUEST_LABEL]: label }) };
    const id = await this.guest.submit(name, input, { idempotencyKey: key, labels });
    const canPoll = declaresTasksExtension(context);
    const task = await this.#wait(id, canPoll ? BRIEF_WAIT_S : WAIT_S, context);
    if (task !== undefined && isFinal(task.status)) return resultOf(task);
    // Clients of the 2026 protocol, which send an envelope, cancel a call by closing its connection.
    if (envelope !== undefined && key === undefined && signal.reason === REQUEST_ENDED)
      return resultOf(await this.guest.cancel(id));
    if (!canPoll || task === undefined) return working(id);
    return { resultType: 'task', ...taskOf(task) } as unknown as CallToolResult;
  }

  /**
   * The task once it has finished, the time is over, or the request or this process ends. Undefined if it cannot be
   * read, or too many calls wait: the task exists, so the caller needs its id and not an error.
   */
  async #wait(id: string, seconds: number, { mcpReq }: ServerContext): Promise<Task | undefined> {
    const { client, services, principal, headers, address } = this.#call;
    const progressToken = mcpReq._meta?.progressToken;
    const follow = async (signal: AbortSignal, token: string | number): Promise<void> => {
      // The protocol requires progress to increase, and a retry starts again at 0.
      for (let reported = -1, isOver = false; !isOver && !signal.aborted;) {
        const { fraction = 0, note } = (await client.instance.ports.tasks.find(id))?.progress ?? {};
        if (fraction > reported && !signal.aborted) {
          const params = { progressToken: token, progress: fraction, total: 1, message: note ?? `Task ${id}` };
          await mcpReq.notify({ method: 'notifications/progress', params });
          reported = fraction;
        }
        isOver = (await longPoll({ client, signal }, PROGRESS_S, (tick) => client.outcome(id, tick))) !== undefined;
      }
    };
    try {
      const caller = { principal, credentials: { headers, address }, role: 'guest' } as const;
      const allowed = services.live.admit('callMcp', caller, this.#call.signal);
      await longPoll<unknown>({ client, signal: allowed }, seconds, (signal) =>
        progressToken === undefined ? client.outcome(id, signal) : follow(signal, progressToken),
      );
      // Otherwise the credentials have become invalid.
      return allowed.reason === this.#call.signal.reason ? await this.guest.task(id) : undefined;
    } catch (error) {
      if (!(error instanceof MusterError && error.code === 'OVERLOADED'))
        reportFailure(client.instance.emitter, 'MCP call', error);
      return undefined;
    }
  }

  /** Cancels the task that a call of this session started, if it has not finished. */
  async cancelRequest(request: string | number): Promise<void> {
    const label = this.#labelOf(request);
    const tasks = label === undefined ? [] : await this.guest.unfinished();
    const task = tasks.findLast(({ labels }) => labels?.[REQUEST_LABEL] === label);
    if (task !== undefined) await this.guest.cancel(task.id);
  }

  /** Request ids are unique only within a session. */
  #labelOf(request: string | number): string | undefined {
    const session = this.#call.headers[SESSION_HEADER];
    return session === undefined ? undefined : digestOf([session, request]);
  }

  /** The text of an error for the caller. */
  explain(error: unknown): string {
    if (!(error instanceof MusterError)) {
      reportFailure(this.#call.client.instance.emitter, 'MCP call', error);
      return 'INTERNAL: The call failed.';
    }
    const { code, message, retryable } = error;
    if (code === 'TASK_NOT_FOUND') return `${code}: You have no task with this id, or it has expired.`;
    return `${code}: ${SHOWN.has(code) ? message : `The call failed.${retryable ? ' Try again later.' : ''}`}`;
  }
}
