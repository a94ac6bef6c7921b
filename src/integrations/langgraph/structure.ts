// Finds the parts of a compiled graph that a namespace names. Tasks, and subgraphs that code invokes, are not known.

import { digestOf } from '../../base/json/digest.js';

export type Channels = Readonly<Record<string, { readonly lc_graph_name?: string } | undefined>>;

interface Structure {
  readonly channels?: Channels;
  readonly nodes?: Readonly<Record<string, CompiledNode | undefined>>;
}

interface CompiledNode {
  readonly bound?: { readonly func?: unknown };
  readonly subgraphs?: readonly Structure[];
}

/** Outermost first. */
export function nodesOn(root: object, namespace: string): (CompiledNode | undefined)[] {
  const path: (CompiledNode | undefined)[] = [];
  for (const part of namespace.split('|').filter(Boolean))
    path.push(graphAt(root, path)?.nodes?.[part.split(':', 1)[0]!]);
  return path;
}

export function graphAt(root: object, path: readonly (CompiledNode | undefined)[]): Structure | undefined {
  // LangChain's createAgent() wraps its graph.
  if (path.length === 0) return Object(root).graph ?? root;
  const subgraphs = path.at(-1)?.subgraphs;
  return subgraphs?.length === 1 ? subgraphs[0] : undefined;
}

/** A digest of the source of a node's function, and of those of the nodes around it. */
export const codeOf = (root: object, namespace: string): string =>
  digestOf(nodesOn(root, namespace).map((node) => String(node?.bound?.func)));
