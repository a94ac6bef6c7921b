// Stops a graph before concurrent code of one node can receive the answer to another question.
//
// Invariant: an answer is read only by the branch that asked, and no question is open whose number depends on timing.
// LangGraph finds an answer by the number of its question, and by those of the tasks and subgraphs around it.
import { GraphInterrupt } from '@langchain/langgraph';
import { NotSupported } from '../base/errors/errors.js';
import type { Counter, Draw, NodeRun } from './branches.js';

/** The value of the interrupt that unwinds a branch. Unlike an error, a tool node does not pass it to the model. */
export const OUT_OF_ORDER = '#concurrent question';

export const concurrentQuestions = (): Error =>
  NotSupported(
    'Concurrent code of one node asks questions with interrupt(), so an answer could reach another question',
    'Give each question a node of its own with Send, or ask in sequence, and replay the task',
  );

interface NodeDraws {
  /** The first call of interrupt() that found no answer. */
  question?: Draw | undefined;
  /** The tasks and subgraphs that branches have started since the node's own code started one. */
  started: Draw[];
  /** A question came from a task or subgraph of the node. */
  isAskedWithin?: true;
}

/** The questions of one task, in all its attempts in this process. */
export class QuestionOrder {
  /** Stays set, since a slow branch may reveal itself after its node has stopped. */
  isViolated = false;
  readonly #isStrict: boolean;
  /** By node, counter and number: the branch that drew it when a question was asked. */
  readonly #owners = new Map<string, string>();
  readonly #draws = new WeakMap<NodeRun, NodeDraws>();

  /** Unless `isStrict`, a node may ask concurrently, as long as its branches keep their order. */
  constructor(isStrict: boolean) {
    this.#isStrict = isStrict;
  }

  get size(): number {
    return this.#owners.size;
  }

  readonly onDraw = (draw: Draw): void => {
    const draws = this.#drawsOf(draw.node);
    // A retry policy restarts the node.
    if (draw.number < 0) draws.question = undefined;
    else if (this.isViolated || !isSameBranch(this.#owners.get(keyOf(draw)), draw.branch)) this.#stop();
    else if (draw.counter !== 'interruptCounter') this.#onStart(draws, draw);
    else if (draw.number >= draw.node.scratchpad.resume.length) this.#onQuestion(draws, draw);
  };

  #onStart(draws: NodeDraws, draw: Draw): void {
    if (draw.branch === '') draws.started = [];
    else draws.started.push(draw);
    if (draws.isAskedWithin) this.#bind(draws.started);
  }

  #onQuestion(draws: NodeDraws, draw: Draw): void {
    const first = draws.question;
    if (first !== undefined) {
      if (this.#isStrict || !(first.tick === draw.tick || areOtherToolCalls(first, draw))) this.#stop();
      // Its id would be that of the first question, whose branch receives the answer.
      unwind();
    }
    draws.question = draw;
    this.#bind([draw]);
    for (let node = draw.node.outer; node !== undefined; node = node.outer) {
      this.#drawsOf(node).isAskedWithin = true;
      this.#bind(this.#drawsOf(node).started);
    }
  }

  #bind(draws: readonly Draw[]): void {
    const firsts = new Map<Counter, Draw>();
    for (const draw of draws) {
      const first = firsts.get(draw.counter) ?? draw;
      if (first.tick !== draw.tick && !isSameBranch(first.branch, draw.branch)) this.#stop();
      firsts.set(draw.counter, first);
      this.#owners.set(keyOf(draw), draw.branch);
    }
  }

  #stop(): never {
    this.isViolated = true;
    unwind();
  }

  #drawsOf(node: NodeRun): NodeDraws {
    const draws = this.#draws.get(node) ?? { started: [] };
    this.#draws.set(node, draws);
    return draws;
  }
}

function unwind(): never {
  throw new GraphInterrupt([{ value: OUT_OF_ORDER }]);
}

const keyOf = ({ node, counter, number }: Draw): string => `${node.namespace} ${counter} ${number}`;

/** A branch has no index until its first await, and a cache may spare it that in one run. */
const isSameBranch = (owner = '', branch: string): boolean => owner.startsWith(branch) || branch.startsWith(owner);

/** A pool of workers also has branches, but which work each takes depends on timing. */
const areOtherToolCalls = (a: Draw, b: Draw): boolean =>
  a.isInToolNode && b.isInToolNode && !isSameBranch(a.branch, b.branch);
