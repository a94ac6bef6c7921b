// The thread of the graph that an HTTP agent runs for a task. Only the running attempt reaches it.

import { graphStoreOf } from '../../app/integrations.js';
import { LeaseLost } from '../../core/queue/task/errors.js';
import type { TaskMessage } from '../../core/tasks/contract.js';
import type {
  CheckpointChange,
  CheckpointSearch,
  FoundCheckpoint,
} from '../../integrations/langgraph/graphs/contract.js';
import { openGraphThread } from '../../integrations/langgraph/graphs/graph-thread.js';
import { findCheckpoint, saveCheckpoint } from '../../integrations/langgraph/graphs/remote.js';
import { httpAgentsOf } from './agents.js';
import { nodeOfScope } from './output.js';
import { type HostRequest, RemoteHost } from './steps/host.js';

/** `emitted`: the runs of nodes that have chunks in the task's stream. */
export async function openGraph(
  from: HostRequest,
  graph: { readonly name: string; readonly version: string },
): Promise<{ prefix: string; emitted: string[] }> {
  const host = await RemoteHost.open(from);
  // The thread compares the input, which the message of the host lacks.
  const body = await host.client.instance.ports.tasks.body(host.id);
  if (body === undefined) throw LeaseLost(host.id);
  const { id, token, client, effects } = host;
  const message = JSON.parse(body) as TaskMessage;
  const prefix = await openGraphThread(graphStoreOf(client), { id, token, client, effects, message }, graph, (call) =>
    call(),
  );
  const segments = await host.client.instance.ports.output.segments(host.id);
  return { prefix, emitted: [...new Set(segments.flatMap(({ note }) => nodeOfScope(note?.scope) ?? []))] };
}

/** `hasProgressed`: the graph got further than in all earlier attempts, so their failures no longer count. */
export async function saveGraph(
  { client: { instance }, attempt }: HostRequest,
  change: CheckpointChange,
  hasProgressed: boolean,
): Promise<void> {
  const { task, token } = await httpAgentsOf(instance).running(attempt);
  await saveCheckpoint(instance, task.id, change, token);
  if (hasProgressed) await instance.ports.tasks.resetFailureCount(task.id, token);
}

export async function readGraph(
  { client: { instance }, attempt }: HostRequest,
  search: CheckpointSearch,
): Promise<FoundCheckpoint> {
  const { task } = await httpAgentsOf(instance).running(attempt);
  return findCheckpoint(instance.ports.graphs, task.id, search);
}
