// Finds questions whose answers could reach each other.
//
// LangGraph finds an answer by the number of its question in the node, and by the numbers of the tasks and subgraphs
// around it. It numbers them in the order of their calls. Invariant: a node has one open question of its own, and the
// tasks and subgraphs that ask others were begun together. No timer or I/O has then decided their order.

import { AsyncLocalStorage } from 'node:async_hooks';
import { AsyncLocalStorageProviderSingleton as Configs } from '@langchain/core/singletons';
import { GraphInterrupt } from '@langchain/langgraph';
import { afterMicrotasks } from '../../base/async/event-loop.js';
import { NotSupported } from '../../base/errors/errors.js';

/** The value of the interrupt that unwinds a second question. Unlike an error, a tool node does not pass it to the model. */
export const CONCURRENT = '#concurrent question';

export const concurrentQuestions = (): Error =>
  NotSupported(
    'Concurrent code of one node asks questions with interrupt(), so an answer could reach another question',
    'Give each question a node of its own with Send, or ask in sequence. Then replay the task if it has failed',
  );

export interface QuestionWatcher {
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
  subgraphCounter: number;
  readonly resume: readonly unknown[];
}

interface NodeRun {
  /** The node whose code has begun this task, or the subgraph of this node. */
  readonly outer: NodeRun | undefined;
  readonly begunAt: Tick;
  /** Its own code has asked an open question. */
  isAsking?: boolean;
  /** When it began the first task or subgraph that has an open question. */
  delegatedAt?: Tick;
}

interface Scope {
  readonly watcher: QuestionWatcher;
  readonly node?: NodeRun | undefined;
  /** Set in the code that runs a subgraph of that node. */
  subgraphAt?: Tick | undefined;
}

const scopes = new AsyncLocalStorage<Scope | undefined>();
const nodes = new WeakMap<Scratchpad, NodeRun>();
let isInstalled = false;
let tick: Tick | undefined;

export function watchQuestions<T>(watcher: QuestionWatcher | undefined, invoke: () => T): T {
  if (!isInstalled) install();
  return scopes.run(watcher && { watcher }, invoke);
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
  if (scratchpad === undefined || nodes.has(scratchpad)) return { ...outer };
  const { watcher } = outer;
  const node: NodeRun = { outer: outer.node, begunAt: outer.subgraphAt ?? thisTick() };
  nodes.set(scratchpad, node);
  for (const counter of ['interruptCounter', 'subgraphCounter'] as const)
    onChange(scratchpad, counter, (number) => {
      const scope = scopes.getStore();
      if (counter === 'subgraphCounter') {
        if (scope !== undefined) scope.subgraphAt = thisTick();
        return;
      }
      // A retry policy restarts the node.
      if (number < 0) node.isAsking = false;
      else if (number >= scratchpad.resume.length) onQuestion(node, watcher);
      watcher.onInterrupt(configurable?.checkpoint_ns, number);
    });
  return { watcher, node };
}

function onQuestion(node: NodeRun, watcher: QuestionWatcher): void {
  if (node.isAsking) {
    watcher.onConcurrent();
    throw new GraphInterrupt([{ value: CONCURRENT }]);
  }
  node.isAsking = true;
  for (let inner = node; inner.outer !== undefined; inner = inner.outer) {
    inner.outer.delegatedAt ??= inner.begunAt;
    if (inner.outer.delegatedAt !== inner.begunAt) watcher.onConcurrent();
  }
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
