// Finds a node that a checkpoint leads to and that the graph no longer has. LangGraph would skip it and all that follows
// it, and report the graph as finished.
import { type CheckpointTuple, TASKS } from '@langchain/langgraph-checkpoint';
import { graphAt, nodesOn } from './structure.js';

const TRIGGER = 'branch:to:';

/** Whether a value in this channel makes a node run in the next step. */
export const isNextNode = (channel: string): boolean => channel.startsWith(TRIGGER);

/** A subgraph that the code of a node invokes is not known, and not checked. */
export function removedNode(root: object, namespace: string, found: CheckpointTuple): string | undefined {
  const nodes = graphAt(root, nodesOn(root, namespace))?.nodes;
  if (nodes === undefined) return undefined;
  const written = (found.pendingWrites ?? []).map(([, channel, value]) => [channel, value] as const);
  return [...Object.entries(found.checkpoint.channel_values), ...written]
    .flatMap(([channel, value]): unknown[] => {
      if (channel === TASKS) return [value].flat(2).map((send) => Object(send).node);
      return isNextNode(channel) ? [channel.slice(TRIGGER.length)] : [];
    })
    .find((name): name is string => typeof name === 'string' && name !== '__end__' && !Object.hasOwn(nodes, name));
}
