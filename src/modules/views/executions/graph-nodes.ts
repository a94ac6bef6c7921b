// Reduces the runs of a graph's nodes to one step per node, which is also the unit of costs, logs and output.
// Runs of a node that overlap, as those of Send do, count as one.
import type { NodeEntry } from '../../../core/workflows/histories/history.js';
import type { Cause } from './causes.js';
import { addRun, newStep, type StepRecord } from './step-record.js';

const ASK = /^#graph ask:([^/]+)\//;

/** The name of a node's step, from the namespace of a run: 'a:1|b:2' -> '#node:a|b'. */
const stepOf = (run: string): string => `#node:${run.replace(/:[^|]*/g, '')}`;

interface Open {
  /** By namespace. false: it was interrupted. */
  readonly runs: Map<string, boolean>;
  error?: Cause | undefined;
}

export class GraphNodes {
  readonly #steps: Map<string, StepRecord>;
  readonly #open = new Map<StepRecord, Open>();
  /** The names of steps, by LangGraph's id of a run. */
  readonly #names = new Map<string, string>();

  constructor(steps: Map<string, StepRecord>) {
    this.#steps = steps;
  }

  add(entry: NodeEntry): void {
    const { run, at, end } = entry;
    const name = stepOf(run);
    const step = this.#steps.get(name) ?? this.#steps.set(name, newStep(name, 'node')).get(name)!;
    if (end === undefined) this.#begin(step, run, at);
    else this.#end(step, entry);
  }

  #end(step: StepRecord, { run, at, end, error }: NodeEntry): void {
    const open = this.#open.get(step);
    if (open?.runs.has(run) !== true) return;
    if (end === 'interrupted') open.runs.set(run, false);
    else open.runs.delete(run);
    open.error ??= error;
    if ([...open.runs.values()].includes(true)) return;
    if (open.runs.size === 0 || open.error !== undefined) this.#close(step, at);
    else step.pause = { at, isInterrupted: true };
  }

  /** A wait may suspend the task, which stops the running nodes without an entry. */
  onWait(at: number): void {
    for (const [step, { runs }] of this.#open)
      if ([...runs.values()].includes(true)) step.pause = { at, isInterrupted: false };
  }

  /** The step of the node that made a call of ask(). */
  askerOf(name: string): string | undefined {
    return this.#names.get(ASK.exec(name)?.[1] ?? '');
  }

  #begin(step: StepRecord, run: string, at: number): void {
    // The graph has resumed.
    if (this.#open.get(step)?.runs.has(run)) this.#close(step, step.pause?.at ?? at);
    const open = this.#open.getOrInsertComputed(step, () => ({ runs: new Map() }));
    open.runs.set(run, true);
    this.#names.set(run.slice(run.lastIndexOf(':') + 1), step.name);
    if (run.includes('|')) step.within = stepOf(run.slice(0, run.lastIndexOf('|')));
    step.since ??= at;
    step.pause = undefined;
    step.error = undefined;
  }

  #close(step: StepRecord, to: number): void {
    const { error } = this.#open.get(step)!;
    this.#open.delete(step);
    addRun(step, { from: step.since!, to, isFailed: error !== undefined, error });
    step.since = undefined;
    step.pause = undefined;
    step.error = error;
  }
}
