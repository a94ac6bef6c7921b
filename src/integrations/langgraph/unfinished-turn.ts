// Answers the open tool calls of a turn that did not finish, before the next turn begins.
//
// LangGraph would forget the results of the turn's last step, so the model would repeat those calls. Providers also
// reject every request that has a tool call without a result.
import { ToolMessage } from '@langchain/core/messages';
import {
  type BaseCheckpointSaver,
  type CheckpointPendingWrite,
  type CheckpointTuple,
  isDeltaSnapshot,
  type PendingWrite,
  TASKS,
} from '@langchain/langgraph-checkpoint';
import { isNextNode } from './removed-nodes.js';
import type { Channels } from './structure.js';
import type { Recorded } from './tool-calls.js';

/** LangGraph applies the writes of this task before the input. */
const NULL_TASK = '00000000-0000-0000-0000-000000000000';
/** The channel of the result of a task, such as one of the parallel calls of a ToolNode. */
const RETURN = '__return__';
/** Ends the names of the nodes of createAgent() that run between the model and its tools. */
const REVIEW = '.after_model';

const NOT_CALLED = 'The turn ended before this call was made. It has had no effect.';
const NO_RESULT = 'The turn ended before this call returned a result. It may or may not have taken effect.';

interface ToolCall {
  readonly id: string;
  readonly name: string;
}

/**
 * The pending writes with which a turn starts from `earlier`, the last checkpoint of the turn before. `channels` is
 * undefined for a subgraph that the code of a node invokes.
 */
export async function startingWrites(
  saver: BaseCheckpointSaver,
  earlier: CheckpointTuple,
  channels: Channels | undefined,
): Promise<CheckpointPendingWrite[]> {
  const { channel_versions: versions, channel_values: values } = earlier.checkpoint;
  // A write that no node claims makes LangGraph store the whole value of a DeltaChannel, which the task's thread lacks.
  const snapshots = Object.keys({ ...versions, ...channels }).map(
    (name): CheckpointPendingWrite => ['#earlier', name, []],
  );
  const isUnfinished = Object.keys(values).some(isNextNode) || [values[TASKS] ?? []].flat(2).length > 0;
  const closing = isUnfinished ? await closingWrites(saver, earlier, channels) : [];
  return [
    ...snapshots.filter(([, name]) => isState(name)),
    ...closing.map((write): CheckpointPendingWrite => [NULL_TASK, ...write]),
  ];
}

async function closingWrites(
  saver: BaseCheckpointSaver,
  earlier: CheckpointTuple,
  channels: Channels | undefined,
): Promise<PendingWrite[]> {
  const open = new Map<string, ToolCall[]>();
  for (const [name, messages] of await listsOf(saver, earlier, channels)) {
    const calls = openCalls(messages);
    if (calls.length > 0 && (channels === undefined || hasReducer(channels, name))) open.set(name, calls);
  }
  const isKept = (name: string): boolean => (channels === undefined ? open.has(name) : name in channels);
  const writes = finishedCalls(earlier, open).filter(([name]) => isState(name) && isKept(name));
  const answered = new Set(writes.flatMap(([, value]) => [value].flat().map(answeredCall)));
  const isInReview = Object.keys(earlier.checkpoint.channel_values).some((it) => isNextNode(it) && it.endsWith(REVIEW));
  const content = isInReview ? NOT_CALLED : NO_RESULT;
  for (const [channel, calls] of open) {
    const errors = calls
      .filter(({ id }) => !answered.has(id))
      .map(({ id, name }) => new ToolMessage({ content, name, tool_call_id: id, status: 'error' }));
    if (errors.length > 0) writes.push([channel, errors]);
  }
  // A channel without a reducer accepts one value in a step.
  const isLast = ([name]: PendingWrite, i: number): boolean => writes.findLastIndex(([it]) => it === name) === i;
  return writes.filter((write, i) => channels === undefined || hasReducer(channels, write[0]) || isLast(write, i));
}

/** The channels that may hold messages. A DeltaChannel is stored as a snapshot and the writes since. */
async function listsOf(
  saver: BaseCheckpointSaver,
  { config, checkpoint }: CheckpointTuple,
  channels: Channels | undefined,
): Promise<[name: string, items: unknown[]][]> {
  const { channel_versions: versions, channel_values: values } = checkpoint;
  const names = Object.keys(versions).filter(isState);
  const deltas = names.filter((name) => channels?.[name]?.lc_graph_name === 'DeltaChannel' && !(name in values));
  const histories = await saver.getDeltaChannelHistory({ config, channels: deltas });
  return names.map((name) => {
    const { seed = values[name], writes = [] } = histories[name] ?? {};
    const stored: unknown = isDeltaSnapshot(seed) ? seed.value : seed;
    return [name, [stored, ...writes.map(([, , value]) => value)].flat()];
  });
}

/** All writes of those nodes and tasks that have answered an open call. Each call is answered once. */
function finishedCalls({ pendingWrites = [] }: CheckpointTuple, open: ReadonlyMap<string, ToolCall[]>): PendingWrite[] {
  const channelOf = new Map([...open].flatMap(([name, calls]) => calls.map(({ id }) => [id, name] as const)));
  const byTask = new Map<string, PendingWrite[]>();
  for (const [task, channel, value] of pendingWrites) {
    const writes = channel === RETURN ? writesOfCall(Object(value), channelOf) : [[channel, value] as PendingWrite];
    byTask.set(task, [...(byTask.get(task) ?? []), ...writes]);
  }
  const kept: PendingWrite[] = [];
  for (const writes of byTask.values()) {
    const ids = writes.flatMap(([, value]) => [value].flat().flatMap((message) => answeredCall(message) ?? []));
    if (ids.filter((id) => channelOf.delete(id)).length > 0) kept.push(...writes);
  }
  return kept;
}

function writesOfCall({ message, command }: Recorded, channelOf: ReadonlyMap<string, string>): PendingWrite[] {
  const update = command?.update;
  if (update) return Array.isArray(update) ? update : Object.entries(update);
  const channel = channelOf.get(answeredCall(message) ?? '');
  return channel === undefined ? [] : [[channel, [message]]];
}

function openCalls(messages: readonly unknown[]): ToolCall[] {
  const last = messages.findLastIndex((message) => answeredCall(message) === undefined);
  const answered = new Set(messages.slice(last + 1).map(answeredCall));
  const calls: unknown = Object(messages[last]).tool_calls;
  return Array.isArray(calls) ? calls.filter(({ id }) => id && !answered.has(id)) : [];
}

const answeredCall = (message: unknown): string | undefined => Object(message).tool_call_id;

/** The other channels tell LangGraph what runs next. */
const isState = (channel: string): boolean => !/^(__|branch:|join:)/.test(channel);

const hasReducer = (channels: Channels, name: string): boolean =>
  ['BinaryOperatorAggregate', 'DeltaChannel'].includes(channels[name]?.lc_graph_name ?? '');
