/** The official A2A client, and shorthands for its messages. */
import { randomUUID } from 'node:crypto';
import { type Part, SendMessageRequest, type StreamResponse, type Task, TaskState } from '@a2a-js/sdk';
import { type Client, ClientFactory, JsonRpcTransportFactory } from '@a2a-js/sdk/client';

export type A2aClient = Client;

export function a2aClient(api: string, capability: string, key?: string): Promise<Client> {
  const fetchImpl: typeof fetch = (url, init) =>
    fetch(url, { ...init, headers: { ...init?.headers, ...(key && { authorization: `Bearer ${key}` }) } });
  const factory = new ClientFactory({ transports: [new JsonRpcTransportFactory({ fetchImpl })] });
  return factory.createFromUrl(`${api}/a2a/${capability}/`);
}

/** A string is one text part. */
export const say = (parts: string | object[], message: object = {}, configuration: object = {}) =>
  SendMessageRequest.fromJSON({
    message: {
      messageId: randomUUID(),
      role: 'ROLE_USER',
      parts: typeof parts === 'string' ? [{ text: parts }] : parts,
      ...message,
    },
    configuration,
  });

export const send = async (client: Client, ...what: Parameters<typeof say>): Promise<Task> =>
  (await client.sendMessage(say(...what))) as Task;

export const ref = (id: string) => ({ id, tenant: '', metadata: undefined });
export const valuesOf = (parts: readonly Part[] = []): unknown[] => parts.map(({ content }) => content?.value);

/** What a caller sees of a task. Adjacent strings are joined, since they may arrive in any number of parts. */
export function summary({ status, artifacts }: Task): Record<string, unknown> {
  const joined = (parts: readonly Part[]): unknown[] => {
    const all: unknown[] = [];
    for (const value of valuesOf(parts))
      all.push(typeof value === 'string' && typeof all.at(-1) === 'string' ? all.pop() + value : value);
    return all;
  };
  return {
    state: TaskState[status!.state].replace('TASK_STATE_', ''),
    says: valuesOf(status!.message?.parts)[0],
    ...Object.fromEntries(artifacts.map(({ artifactId, parts }) => [artifactId, joined(parts)])),
  };
}

/** Applies the events of a stream as the specification says. `onEvent` gets the task so far. */
export async function collect(events: AsyncIterable<StreamResponse>, onEvent?: (task: Task) => unknown): Promise<Task> {
  let task!: Task;
  for await (const { payload } of events) {
    if (payload?.$case === 'task') task = payload.value;
    if (payload?.$case === 'statusUpdate') task.status = payload.value.status;
    if (payload?.$case === 'artifactUpdate') {
      const artifact = payload.value.artifact!;
      const known = task.artifacts.find(({ artifactId }) => artifactId === artifact.artifactId);
      if (payload.value.append) known!.parts.push(...artifact.parts);
      else if (known === undefined) task.artifacts.push(artifact);
      else known.parts = artifact.parts;
    }
    await onEvent?.(task);
  }
  return task;
}
