// Stops a node that skips a question which was answered with no, because its code or its data has changed.
//
// Invariant: until a node has reached that question again, it begins only the effects that it had begun before it
// asked, and no node follows it. Its plain code cannot be stopped, so the node does not start at all if its function
// has changed.
import { BaseCallbackHandler } from '@langchain/core/callbacks/base';
import { isGraphInterrupt, isParentCommand } from '@langchain/langgraph';
import { NonRetryableError } from '../../base/errors/retry-errors.js';
import { digestOf } from '../../base/json/digest.js';
import { isReview, keyOf } from './answers.js';
import type { AttemptSaver } from './attempt-saver.js';
import { isQuestion } from './invoke.js';
import { type ChainStart, isWithin, nodeOf, startedNode, taskIdOf } from './namespaces.js';
import { codeOf } from './structure.js';

interface NodeRun {
  readonly namespace: string;
  /** The number of its latest call of interrupt(), from 0. */
  reached: number;
  /** How often it has begun each tool, task, and call of once() or ask(). */
  readonly effects: Record<string, number>;
}

/** A note: a question, and the run of its node at the moment that it asked. */
interface Asked extends NodeRun {
  /** See codeOf(). */
  readonly code?: string | undefined;
  readonly id: string;
  readonly key: string;
  readonly outcome?: 'read' | 'skipped';
}

const ASKED = 'asked ';

/** The ids of the questions that the node around this question's task has asked itself. */
export function askedByOuterNode({ notes }: AttemptSaver, id: string): string[] {
  const own = (notes.get(ASKED + id) as Asked | undefined)?.namespace;
  const all = [...notes].flatMap(([key, note]) => (key.startsWith(ASKED) ? [note as Asked] : []));
  return all.flatMap((asked) => (own !== undefined && isWithin(own, asked.namespace) ? asked.id : []));
}

/** Watches one invocation. */
export class Refusals extends BaseCallbackHandler {
  name = 'MusterRefusals';
  override awaitHandlers = true;
  override raiseError = true;
  readonly #saver: AttemptSaver;
  readonly #refused: readonly Asked[];
  readonly #graph: object;
  /** By LangChain's id of the run. */
  readonly #byRun = new Map<string, NodeRun>();
  readonly #byNamespace = new Map<string | undefined, NodeRun>();
  /** The ids of the questions that have been asked. The nodes around their own report them again. */
  readonly #noted = new Set<string>();
  #stop: Error | undefined;

  /** `refused`: the ids of questions. */
  constructor(saver: AttemptSaver, refused: readonly string[], graph: object) {
    super();
    this.#graph = graph;
    this.#saver = saver;
    this.#refused = refused.flatMap((id) => this.#asked(id) ?? []);
    const skipped = this.#refused.find(({ outcome }) => outcome === 'skipped');
    // A replay could repeat whatever that node has done.
    this.#stop = skipped && wasSkipped(skipped);
  }

  get hasStopped(): boolean {
    return this.#stop !== undefined;
  }

  /** Throws GRAPH_CHANGED if the graph was stopped, even if it has caught that error. */
  check(): void {
    if (this.#stop !== undefined) throw this.#stop;
  }

  onInterrupt(namespace: string, number: number): void {
    const node = this.#byNamespace.get(namespace);
    if (node !== undefined) node.reached = number;
  }

  /** Their ids. A node that was stopped here has not failed because of an answer. */
  questionsOfFailedNodes(): string[] {
    if (this.hasStopped) return [];
    const { notes, failed } = this.#saver;
    const all = [...notes].flatMap(([key, note]) => (key.startsWith(ASKED) ? [note as Asked] : []));
    return all.filter(({ namespace }) => failed.has(taskIdOf(namespace))).map(({ id }) => id);
  }

  beforeEffect(namespace: string | undefined, effect: string): void {
    const node = this.#byNamespace.get(namespace);
    if (node === undefined) return;
    const count = (node.effects[effect] ?? 0) + 1;
    node.effects[effect] = count;
    const unread = this.#refused.find((asked) => isAhead(asked, node) && count > (asked.effects[effect] ?? 0));
    if (unread === undefined) return;
    this.#stop ??= changed(
      `A person has refused '${unread.key}', but its node was about to begin ${effect} without asking that. The state was kept. Next: replay the task with the earlier graph. A new task would repeat its work.`,
    );
    this.check();
  }

  override handleChainStart(...start: ChainStart): void {
    const namespace = startedNode(...start);
    if (namespace === undefined) return;
    this.#stop ??= this.#changeIn(namespace);
    this.check();
    const [, , id, , , metadata] = start;
    const outer = namespace.replace(/(\|\d+)?\|[^|]*$/, '');
    // Only the nodes of a graph with checkpoints have the same id in each run.
    const position = digestOf(metadata?.langgraph_path).slice(0, 8);
    if (outer !== namespace) this.beforeEffect(outer, `'${metadata?.langgraph_node}' (${position})`);
    const node = { namespace, reached: -1, effects: {} };
    this.#byRun.set(id, node);
    this.#byNamespace.set(namespace, node);
  }

  override handleToolStart(...[, , , , , metadata, name]: ChainStart): void {
    this.beforeEffect(nodeOf(metadata), `the tool '${name}'`);
  }

  override async handleChainEnd(_output: unknown, id: string): Promise<void> {
    const node = await this.#end(id);
    if (node === undefined) return;
    const isUnread = (asked: Asked) =>
      isWithin(asked.namespace, node.namespace) ? this.#asked(asked.id)?.outcome !== 'read' : isAhead(asked, node);
    const skipped = this.#refused.find(isUnread);
    if (skipped === undefined) return;
    this.#stop ??= wasSkipped(skipped);
    await this.#note({ ...skipped, outcome: 'skipped' });
    this.check();
  }

  override async handleChainError(error: unknown, id: string): Promise<void> {
    if (isParentCommand(error)) return this.handleChainEnd(undefined, id);
    const node = await this.#end(id);
    if (node === undefined || !isGraphInterrupt(error)) return;
    for (const question of error.interrupts.filter(isQuestion)) {
      if (this.#noted.has(question.id)) continue;
      this.#noted.add(question.id);
      // What a review forbids is a tool call, which beforeEffect() stops.
      const code = isReview(question) ? undefined : codeOf(this.#graph, node.namespace);
      await this.#note({ ...node, code, id: question.id, key: keyOf(question) });
    }
  }

  /** The error for a node that would take a refusal to other code than that which asked. */
  #changeIn(starting: string): Error | undefined {
    for (const { namespace, key, code, outcome } of this.#refused) {
      const isAffected = namespace === starting || (isWithin(namespace, starting) && outcome !== 'read');
      if (isAffected && code && codeOf(this.#graph, namespace) !== code)
        return changed(
          `A person has refused '${key}', but the code that asked has changed, so its node was not resumed. The state was kept. Next: replay the task with the earlier graph. A new task would repeat its work.`,
        );
    }
    return undefined;
  }

  async #end(id: string): Promise<NodeRun | undefined> {
    const node = this.#byRun.get(id);
    if (node === undefined) return undefined;
    this.#byRun.delete(id);
    this.#byNamespace.delete(node.namespace);
    for (const asked of this.#refused)
      if (asked.namespace === node.namespace && !isAhead(asked, node)) await this.#note({ ...asked, outcome: 'read' });
    return node;
  }

  #asked(id: string): Asked | undefined {
    return this.#saver.notes.get(ASKED + id) as Asked | undefined;
  }

  #note(asked: Asked): Promise<void> {
    return this.#saver.note(ASKED + asked.id, asked);
  }
}

/** Whether this is a question of the node that it has not reached yet. */
const isAhead = (asked: Asked, node: NodeRun): boolean =>
  asked.namespace === node.namespace && node.reached < asked.reached;

const changed = (message: string): Error => new NonRetryableError(message, { code: 'GRAPH_CHANGED' });

const wasSkipped = ({ key }: Asked): Error =>
  changed(
    `A person has refused '${key}', but its node has run to its end without asking that. Next: check what it has done, decide in an earlier node whether to ask, and submit a new task.`,
  );
