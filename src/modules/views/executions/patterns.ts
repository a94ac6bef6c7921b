// Adds the dependencies that a pattern declares to the nodes of its steps. A history does not record them.

import type { Pattern } from '../../automation/patterns/contract.js';
import { dependenciesOf, type Steps } from '../../automation/patterns/order.js';
import type { ExecutionNode } from './contract.js';

/** Between two fan-outs, each task depends on all of the other. It then lists only those that ended last. */
const MAX_EDGES = 10_000;

const endOf = ({ segments }: ExecutionNode): number => segments.at(-1)?.to ?? 0;

/** Sets `after` of `nodes`, the children of the pattern's task. Their names are those that `run-pattern` gives. */
export function linkSteps(pattern: Pattern, nodes: readonly ExecutionNode[]): void {
  const stepNodes = nodes.filter(({ kind }) => kind !== 'undo');
  const byStep = Map.groupBy(stepNodes, ({ name }) => name.replace(/ \d+$/, ''));

  /** Returns the nodes after which all of these steps have ended. */
  function link(steps: Steps, prefix: string, before: readonly ExecutionNode[]): readonly ExecutionNode[] {
    const dependencies = dependenciesOf(steps);
    const ends = new Map<string, readonly ExecutionNode[]>();
    const endsOfAll = (names: readonly string[]): ExecutionNode[] => [...new Set(names.flatMap(endsOf))];
    function endsOf(name: string): readonly ExecutionNode[] {
      const after = dependencies.get(name);
      if (after === undefined || ends.has(name)) return ends.get(name) ?? [];
      // A replay may have edited the pattern, and given it a cycle.
      ends.set(name, []);
      const sources = after.length === 0 ? before : endsOfAll(after);
      const { repeat } = steps[name]!;
      ends.set(name, repeat ? linkRounds(repeat.steps, prefix + name, sources) : linkStep(prefix + name, sources));
      return ends.get(name)!;
    }
    const awaited = new Set([...dependencies.values()].flat());
    return endsOfAll(Object.keys(steps).filter((name) => !awaited.has(name)));
  }

  function linkRounds(steps: Steps, name: string, before: readonly ExecutionNode[]): readonly ExecutionNode[] {
    let last = before;
    for (let round = 1; [...byStep.keys()].some((step) => step.startsWith(`${name} ${round} `)); round++)
      last = link(steps, `${name} ${round} `, last);
    return last;
  }

  /** A step without a node, such as a merge, passes its dependencies on. */
  function linkStep(name: string, sources: readonly ExecutionNode[]): readonly ExecutionNode[] {
    const own = byStep.get(name);
    if (own === undefined) return sources;
    const limit = Math.min(1000, Math.ceil(MAX_EDGES / own.length));
    const after = sources
      .toSorted((a, b) => endOf(b) - endOf(a))
      .slice(0, limit)
      .map(({ id }) => id);
    if (after.length > 0) for (const node of own) node.after = after;
    return own;
  }

  link(pattern.steps, '', []);
}
