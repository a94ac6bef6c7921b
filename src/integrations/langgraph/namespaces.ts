// Identifies nodes, and tasks of the functional API. The namespace of one is `<name>:<id>`, preceded by those of the
// enclosing nodes and separated by '|'. It is equal for all runs that repeat the node.
import { AsyncLocalStorageProviderSingleton } from '@langchain/core/singletons';

type Metadata = Readonly<Record<string, unknown>>;

/** The arguments with which LangChain reports the start of a chain or tool. */
export type ChainStart = [
  runnable: unknown,
  input: unknown,
  id: string,
  parent?: string,
  tags?: string[],
  metadata?: Metadata,
  name?: string,
];

export const nodeOf = (metadata: Metadata | undefined) => metadata?.langgraph_checkpoint_ns as string | undefined;

/** Undefined if the chain is only a part of a node. */
export const startedNode = (...[, , , , tags = [], metadata]: ChainStart): string | undefined =>
  tags.some((tag) => tag.startsWith('graph:step:')) ? nodeOf(metadata) : undefined;

export const callingNode = (): string | undefined =>
  nodeOf(AsyncLocalStorageProviderSingleton.getRunnableConfig()?.metadata);

/** The id under which LangGraph stores the writes of a node. */
export const taskIdOf = (namespace: string): string => namespace.split(':').at(-1)!;

export const isWithin = (inner: string, outer: string): boolean => inner.startsWith(`${outer}|`);
