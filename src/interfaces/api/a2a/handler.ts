// The methods of A2A for one caller and one capability. It keeps nothing between requests.
import {
  type Task as A2aTask,
  type AgentCard,
  type CancelTaskRequest,
  type GetTaskRequest,
  type ListTasksRequest,
  type ListTasksResponse,
  type Message,
  Role,
  type SendMessageRequest,
  type StreamResponse,
  type SubscribeToTaskRequest,
} from '@a2a-js/sdk';
import {
  PushNotificationNotSupportedError,
  TaskNotCancelableError,
  UnsupportedOperationError,
} from '@a2a-js/sdk/errors';
import type { A2ARequestHandler } from '@a2a-js/sdk/server';
import { z } from 'zod';
import { InvalidInput } from '../../../base/errors/errors.js';
import { MusterError } from '../../../base/errors/muster-error.js';
import { digestOf } from '../../../base/json/digest.js';
import { checkAgainst } from '../../../base/json/schema.js';
import { validate } from '../../../base/validation/validate.js';
import { TaskNotFound } from '../../../core/queue/task/errors.js';
import { untrustedFrom } from '../../../core/queue/task/untrusted/contract.js';
import { isFinal, type Labels, type Task } from '../../../core/tasks/contract.js';
import { sendMessage } from '../../../core/workflows/histories/outside.js';
import { findExposed } from '../../../modules/tenancy/exposure/exposed.js';
import { cardOf } from './card.js';
import type { HandlerDeps } from './deps.js';
import { follow, untilTurnEnds } from './follow.js';
import { listTasks } from './list.js';
import { valueFrom } from './parts.js';
import { AGENT_LABEL, CALLER_CONTEXT_LABEL, CONTEXT_LABEL, contextOf, MESSAGE_LABEL } from './status.js';
import { TaskView } from './task-view.js';

/** Node's fetch gives up after five minutes without a response, and its caller would never learn the task's id. */
const MAX_BLOCKING_MS = 240_000;

const historyLength = z.int().min(0).optional();
const sendRequest = z.object({
  message: z.object({
    messageId: z.string().min(1).max(256),
    contextId: z.string().max(256),
    role: z.literal(Role.ROLE_USER, 'must be ROLE_USER'),
    parts: z
      .array(z.object({ content: z.object({}, 'a part needs text, raw, url or data') }))
      .min(1)
      .max(1000),
  }),
  configuration: z.object({ historyLength }).optional(),
});

const noPush = (): Promise<never> => Promise.reject(new PushNotificationNotSupportedError());

export class Handler implements A2ARequestHandler {
  readonly createTaskPushNotificationConfig = noPush;
  readonly getTaskPushNotificationConfig = noPush;
  readonly listTaskPushNotificationConfigs = noPush;
  readonly deleteTaskPushNotificationConfig = noPush;
  readonly #deps: HandlerDeps;

  constructor(deps: HandlerDeps) {
    this.#deps = deps;
  }

  async getAgentCard(): Promise<AgentCard> {
    const { instance, capability, url } = this.#deps;
    return cardOf(await findExposed(instance, 'a2a', capability), url, instance.config);
  }

  async getAuthenticatedExtendedAgentCard(): Promise<AgentCard> {
    throw new UnsupportedOperationError('This agent has no extended card.');
  }

  async sendMessage(request: SendMessageRequest): Promise<A2aTask> {
    const { returnImmediately = false, historyLength } = request.configuration ?? {};
    // Before the task is stored, so that a refused request starts nothing.
    const signal = returnImmediately ? undefined : this.#deps.admit();
    const view = await this.#accept(request);
    if (signal !== undefined) {
      const expired = new AbortController();
      const cancel = this.#deps.instance.ports.clock.after(MAX_BLOCKING_MS, () => expired.abort());
      await untilTurnEnds(view, AbortSignal.any([signal, expired.signal])).finally(cancel);
      // The credentials have become invalid.
      if (signal.reason instanceof MusterError) throw signal.reason;
    }
    return view.show({ historyLength });
  }

  async *sendMessageStream(request: SendMessageRequest): AsyncGenerator<StreamResponse, void, undefined> {
    const signal = this.#deps.admit();
    yield* follow(await this.#accept(request), { historyLength: request.configuration?.historyLength }, signal);
  }

  async *resubscribe({ id }: SubscribeToTaskRequest): AsyncGenerator<StreamResponse, void, undefined> {
    const view = await this.#open(id);
    if (isFinal(view.task.status)) throw new UnsupportedOperationError('The task has ended. Read it with GetTask.');
    yield* follow(view, {}, this.#deps.admit());
  }

  async getTask(request: GetTaskRequest): Promise<A2aTask> {
    return (await this.#open(request.id)).show(validate(z.object({ historyLength }), request, 'The request'));
  }

  listTasks(request: ListTasksRequest): Promise<ListTasksResponse> {
    return listTasks({ ...this.#deps, viewOf: (task) => this.#viewOf(task) }, request);
  }

  async cancelTask({ id }: CancelTaskRequest): Promise<A2aTask> {
    await this.#open(id);
    const task = await this.#deps.guest.cancel(id);
    if (task.status !== 'cancelled') throw new TaskNotCancelableError('The task has already ended.');
    return this.#viewOf(task).show({});
  }

  /** Starts a task, or answers its question. A repeated message changes nothing. */
  async #accept(request: SendMessageRequest): Promise<TaskView> {
    validate(sendRequest, request, 'The request');
    if (request.configuration?.taskPushNotificationConfig !== undefined) await noPush();
    const message = request.message!;
    if (message.taskId === '') return this.#open(await this.#start(message));
    const view = await this.#open(message.taskId);
    await this.#answer(view, message);
    await view.refresh();
    return view;
  }

  async #start({ messageId, contextId, parts }: Message): Promise<string> {
    const { instance, guest, capability } = this.#deps;
    const { parameters } = await findExposed(instance, 'a2a', capability);
    // Derived, so that a repeated message gets the same context.
    const context = contextId || digestOf([guest.name, capability, messageId]);
    const submit = (ofContext: Labels): Promise<string> =>
      guest.submit(capability, valueFrom(parts, parameters), {
        idempotencyKey: digestOf([capability, messageId]),
        labels: { [AGENT_LABEL]: capability, [MESSAGE_LABEL]: messageId, ...ofContext },
      });
    try {
      return await submit({ [CONTEXT_LABEL]: guest.scoped(context), [CALLER_CONTEXT_LABEL]: context });
    } catch (error) {
      if (!(error instanceof MusterError && error.code === 'IDEMPOTENCY_CONFLICT')) throw error;
      // The task exists. The message may repeat one that an early build of 0.1 stored with its unscoped context.
      return submit({ [CONTEXT_LABEL]: context });
    }
  }

  async #answer({ task, dialogue }: TaskView, { messageId, contextId, parts }: Message): Promise<void> {
    const { instance, guest } = this.#deps;
    if (contextId !== '' && contextId !== contextOf(task))
      throw InvalidInput('The message', 'its contextId is not that of its task');
    if ((await dialogue.read(task)).has(messageId)) return;
    const question = isFinal(task.status) ? undefined : dialogue.open;
    if (question !== undefined) {
      if (await dialogue.reveal(task, question))
        throw new UnsupportedOperationError(
          `The message was not accepted, because an earlier question has closed. The task now asks: ${question.text}`,
        );
      const data = valueFrom(parts, question.schema);
      const problems = checkAgainst(question.schema ?? {}, data);
      if (problems.length > 0) throw InvalidInput('The answer', problems.join('; '));
      const sender = { agent: guest.name, untrusted: untrustedFrom(`a2a:${guest.name}`), messageId };
      if (await sendMessage(instance, task.id, { to: 'event', topic: question.event, data, ...sender })) return;
      // A concurrent request has answered, possibly with this message.
      if ((await dialogue.read(task)).has(messageId)) return;
    }
    throw new UnsupportedOperationError(
      'The task is not waiting for input. To start another task in this context, omit taskId.',
    );
  }

  async #open(id: string): Promise<TaskView> {
    return this.#viewOf(await ownTask(this.#deps, id));
  }

  #viewOf(task: Task): TaskView {
    return new TaskView(this.#deps, task);
  }
}

/** Rejects with TASK_NOT_FOUND unless the caller started the task at this capability. */
export async function ownTask(
  { guest, capability }: Pick<HandlerDeps, 'guest' | 'capability'>,
  id: string,
): Promise<Task> {
  const task = await guest.task(id);
  if (task.labels?.[AGENT_LABEL] !== capability) throw TaskNotFound(id);
  return task;
}
