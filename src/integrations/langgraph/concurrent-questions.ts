// Finds questions whose answers could reach each other.
//
// LangGraph finds an answer by the number of its question in the node, and by the numbers of the tasks and subgraphs
// around it. It numbers them in the order of their calls. Invariant: the open questions of one node, or the tasks and
// subgraphs that ask them, were begun together. No timer or I/O has then decided their order.
// A slow branch may first ask in a later run. Unless its question is compared then, it may not draw another's number.

import { AsyncLocalStorageProviderSingleton as Configs } from '@langchain/core/singletons';
import { GraphInterrupt } from '@langchain/langgraph';
import { ContextVariable } from '../../base/async/context-variable.js';
import { afterMicrotasks } from '../../base/async/event-loop.js';
import { NotSupported } from '../../base/errors/errors.js';
import { branchOfCaller, isSameBranch } from './branches.js';

/** The value of the interrupt that unwinds a second question. Unlike an error, a tool node does not pass it to the model. */
export const CONCURRENT = '#concurrent question';

export const concurrentQuestions = (): Error =>
  NotSupported(
    'Concurrent code of one node asks questions with interrupt(), so an answer could reach another question',
    'Give each question a node of its own with Send, or ask in sequence, and replay the task',
  );

/** By node, counter and number: the branch that drew it on the way to a question. */
export type Owners = Map<string, string>;

export interface QuestionWatcher {
  /** Undefined if questions are compared after every answer. A node may then not even ask two questions together. */
  readonly owners: Owners | undefined;
  /** A slow branch may cause this call after its graph has stopped. */
  onConcurrent(): void;
  /** A node has called interrupt(). Its calls are numbered from 0. */
  onInterrupt(namespace: string, number: number): void;
}

/** Equal for two moments if no timer or I/O has completed between them. */
type Tick = object;

/** LangGraph's state of one run of a node, or of a task of the functional API. */
interface Scratchpad {
  interruptCounter: number;
  callCounter: number;
  subgraphCounter: number;
  readonly resume: readonly unknown[];
}

interface NodeRun {
  /** The node whose code has begun this task, or the subgraph of this node. */
  readonly outer: NodeRun | undefined;
  readonly begunAt: Tick;
  /** The tasks and subgraphs that its branches have begun since its own code began one. */
  readonly begun: Owners;
  /** When its own code asked the first open question. */
  askedAt?: Tick | undefined;
  /** When it began the first task or subgraph that has an open question. */
  delegatedAt?: Tick;
}

interface Scope {
  readonly watcher: QuestionWatcher;
  readonly node?: NodeRun | undefined;
  readonly branch: string;
  /** Set in the code that runs a subgraph of that node. */
  subgraphAt?: Tick | undefined;
}

const scopes = new ContextVariable<Scope | undefined>();
const nodes = new WeakMap<Scratchpad, NodeRun>();
let isInstalled = false;
let tick: Tick | undefined;

export function watchQuestions<T>(watcher: QuestionWatcher | undefined, invoke: () => T): T {
  if (!isInstalled) install();
  return scopes.run(watcher && { watcher, branch: '' }, invoke);
}

/** LangGraph has no hook for interrupt(), but its counters are in the config that LangChain keeps in an async context. */
function install(): void {
  isInstalled = true;
  const storage = Configs.getInstance();
  const run = storage.run.bind(storage);
  storage.run = <T>(store: unknown, callback: (...args: unknown[]) => T, ...args: unknown[]): T =>
    run(store, () => {
      const outer = scopes.getStore();
      return outer === undefined ? callback(...args) : scopes.run(enter(outer), callback, ...args);
    });
}

function enter(outer: Scope): Scope {
  const configurable = Configs.getRunnableConfig()?.configurable;
  const scratchpad: Scratchpad | undefined = configurable?.__pregel_scratchpad;
  if (scratchpad === undefined || nodes.has(scratchpad)) return { ...outer, branch: branchIn(outer) };
  const { watcher } = outer;
  const node: NodeRun = { outer: outer.node, begunAt: outer.subgraphAt ?? thisTick(), begun: new Map() };
  nodes.set(scratchpad, node);
  for (const counter of ['interruptCounter', 'callCounter', 'subgraphCounter'] as const)
    onChange(scratchpad, counter, (number) => {
      const scope = scopes.getStore();
      const key = `${configurable?.checkpoint_ns} ${counter} ${number}`;
      const branch = scope?.node === node ? branchIn(scope) : '';
      if (!isSameBranch(watcher.owners?.get(key) ?? '', branch)) {
        watcher.onConcurrent();
        unwind();
      }
      if (counter === 'subgraphCounter' && scope !== undefined) scope.subgraphAt = thisTick();
      if (counter !== 'interruptCounter') {
        if (branch === '') node.begun.clear();
        else node.begun.set(key, branch);
      } else if (number < 0) {
        // A retry policy restarts the node.
        node.askedAt = undefined;
      } else if (number >= scratchpad.resume.length) {
        onQuestion(node, watcher);
        watcher.owners?.set(key, branch);
      }
      if (counter === 'interruptCounter') watcher.onInterrupt(configurable?.checkpoint_ns, number);
    });
  return { watcher, node, branch: '' };
}

const branchIn = ({ watcher, node, branch }: Scope): string => (watcher.owners && node ? branchOfCaller(branch) : '');

function onQuestion(node: NodeRun, watcher: QuestionWatcher): void {
  if (node.askedAt !== undefined) {
    if (watcher.owners === undefined || node.askedAt !== thisTick()) watcher.onConcurrent();
    // It would have the id of the first question. It is asked when that one has its answer.
    unwind();
  }
  node.askedAt = thisTick();
  for (let inner = node; inner.outer !== undefined; inner = inner.outer) {
    inner.outer.delegatedAt ??= inner.begunAt;
    if (inner.outer.delegatedAt !== inner.begunAt) watcher.onConcurrent();
    for (const [key, branch] of inner.outer.begun) watcher.owners?.set(key, branch);
  }
}

function unwind(): never {
  throw new GraphInterrupt([{ value: CONCURRENT }]);
}

function onChange(pad: Scratchpad, counter: Exclude<keyof Scratchpad, 'resume'>, listener: (to: number) => void): void {
  let value = pad[counter];
  Object.defineProperty(pad, counter, {
    get: () => value,
    set(number: number) {
      listener(number);
      value = number;
    },
  });
}

function thisTick(): Tick {
  if (tick === undefined) {
    tick = {};
    // It runs once the queue of microtasks is empty.
    afterMicrotasks(() => (tick = undefined));
  }
  return tick;
}
