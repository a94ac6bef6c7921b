// Reads from the histories of a task and its subtasks what became of each tool call that a model has asked for.

import { type ErrorRecord, propertyOf } from '../../base/errors/record.js';
import { agentOf } from '../../base/instances.js';
import { digestOf } from '../../base/json/digest.js';
import type { Instance } from '../instance.js';
import { isFinal } from '../tasks/contract.js';
import type { RecordedDecision } from './contract.js';
import { isInternal, type Progress, type StepEntry, type WaitEntry } from './history.js';
import { modelResultOf, parseAiStep } from './model-steps.js';
import { recordEnd } from './outside.js';
import { readProgress } from './read-progress.js';

/** Such as 'call_Qm3vXk81LpZr', but not 'call_0' or 'functions.getWeather:0'. */
const isRandom = (id: string): boolean => /^[\w-]+$/.test(id) && /[a-z\d]{9}/i.test(id);

/**
 * A chat sends the id of a tool call back to the provider, which may look it up, so a random id stays. Some providers
 * use the same ids in every answer. Those are replaced by ids that OpenAI and Anthropic accept too.
 */
export const streamIdOf = (task: string, position: string, id: string): string =>
  isRandom(id) ? id : `call_${digestOf([task, position, id])}`;

export interface Outcome {
  /** 'unstarted' includes the calls of tools that Muster does not run. 'interrupted': no result will be recorded. */
  readonly state: 'unstarted' | 'running' | 'interrupted' | 'returned' | 'failed';
  readonly output?: unknown;
  /** The result of the tool's toModelOutput(), or null if it has none. Undefined: no model may see `output`. */
  readonly told?: unknown;
  /** The step that has recorded the result. */
  readonly entry?: StepEntry;
  readonly error?: ErrorRecord | undefined;
  /** The task that performs the call. */
  readonly subtask?: string | undefined;
  /** The calls of its sub-agent, unless it has returned. */
  readonly inner: readonly RecordedCall[];
}

export interface RecordedCall extends Outcome {
  /** Its id in the stream. */
  readonly id: string;
  readonly name: string;
  /** What the model wrote. */
  readonly input: unknown;
  /** The step of its code or task. */
  readonly step?: string | undefined;
  readonly decision?: RecordedDecision['outcome'] | undefined;
}

/** Undefined if the task has no history. */
export async function progressOfTask(instance: Instance, id: string): Promise<Progress | undefined> {
  const stored = await instance.ports.workflows.find(id);
  return stored && readProgress(instance.ports.workflows, stored);
}

/** The same for a cancelled task. Its agent may start steps until the history has the cancellation. */
export async function progressOfCancelled(instance: Instance, id: string): Promise<Progress | undefined> {
  await recordEnd(instance, id);
  return progressOfTask(instance, id);
}

/** The calls outside other tool calls, in the order of the history. */
export const recordedCalls = (instance: Instance, task: string, progress: Progress): Promise<RecordedCall[]> =>
  new CallReader(instance, task, progress).callsIn(undefined);

/** What became of the code or the task of one call. */
export const outcomeOfStep = (instance: Instance, task: string, progress: Progress, step: string): Promise<Outcome> =>
  new CallReader(instance, task, progress).outcomeOf(step);

/** These calls and those of their sub-agents, at any depth. */
export const withInner = (calls: readonly RecordedCall[]): RecordedCall[] =>
  calls.flatMap((call) => [call, ...withInner(call.inner)]);

/** An entry with its large result. If that has expired, the entry has no `output`. */
export const loadedEntry = (instance: Instance, entry: StepEntry): Promise<StepEntry> =>
  instance.values.load(entry).catch((error) => (propertyOf(error, 'retryable') ? Promise.reject(error) : entry));

class CallReader {
  readonly #instance: Instance;
  readonly #task: string;
  readonly #progress: Progress;
  /** The names of the steps that have begun. */
  readonly #names: readonly string[];
  /** The steps of tool calls, by their kind and position. */
  readonly #steps = new Map<string, string>();

  constructor(instance: Instance, task: string, progress: Progress) {
    this.#instance = instance;
    this.#task = task;
    this.#progress = progress;
    this.#names = [...new Set([...progress.steps.keys(), ...progress.unfinished()])];
    for (const name of this.#names) {
      const step = progress.roleOf(name) === 'tool' ? parseAiStep(name.replace(/^#approval \d+:/, '')) : undefined;
      if (step !== undefined) this.#steps.set(`${step.kind} ${step.conversation}.${step.round}/${step.call}`, name);
    }
  }

  /** `tool`: the step in whose code the model was called. */
  async callsIn(tool: string | undefined): Promise<RecordedCall[]> {
    const { steps } = this.#progress;
    const calls: RecordedCall[] = [];
    for (const entry of steps.values()) {
      const { name } = entry;
      const round = this.#progress.roleOf(name) === 'model' ? parseAiStep(name) : undefined;
      if (round === undefined || this.#toolAround(entry) !== tool) continue;
      const { output } = await loadedEntry(this.#instance, entry);
      const parts = modelResultOf(name, output)?.answer.content.filter(({ type }) => type === 'tool-call') ?? [];
      for (const [index, part] of parts.entries()) {
        const stepOf = (kind: string) => this.#steps.get(`${kind} ${round.conversation}.${round.round}/${index + 1}`);
        const step = stepOf('tool');
        calls.push({
          id: streamIdOf(this.#task, name.slice('model '.length), String(propertyOf(part, 'toolCallId'))),
          name: String(part.toolName),
          input: parsedInput(part),
          step,
          decision: steps.get(stepOf('approve') ?? '')?.decision?.outcome,
          ...(step === undefined ? { state: 'unstarted', inner: [] } : await this.outcomeOf(step)),
        });
      }
    }
    return calls;
  }

  async outcomeOf(step: string): Promise<Outcome> {
    const { steps, waits, failedTasks, halted } = this.#progress;
    const [entry, wait] = [steps.get(step), waits.get(step)];
    const subtask = entry?.task ?? (wait?.for === 'task' ? wait.target : failedTasks.get(step));
    if (entry !== undefined && entry.error === undefined) {
      const loaded = await loadedEntry(this.#instance, entry);
      if (loaded.output_blob !== undefined) return { state: 'returned', inner: [] };
      const { output, told } = entry.kind === 'task' ? { output: loaded.output, told: null } : Object(loaded.output);
      return { state: 'returned', output, told, entry: loaded, inner: [] };
    }
    if (subtask !== undefined) return this.#outcomeOfTask(subtask, entry?.error);
    const inner = await this.callsIn(step);
    if (entry !== undefined) return { state: 'failed', error: entry.error, inner };
    const isRunning = wait !== undefined && !halted.has(step) && (await this.#mayReport(wait));
    return { state: isRunning ? 'running' : 'interrupted', inner };
  }

  /** Whether the process that has started a step is alive. */
  async #mayReport({ target }: WaitEntry): Promise<boolean> {
    const agent = await this.#instance.ports.agents.find(agentOf(target!), target);
    return agent !== undefined && agent.instance === target && agent.status !== 'offline';
  }

  /** `failure`: what the caller has recorded. */
  async #outcomeOfTask(subtask: string, failure: ErrorRecord | undefined): Promise<Outcome> {
    const instance = this.#instance;
    const task = await instance.ports.tasks.find(subtask);
    if (task?.status === 'completed' && failure === undefined) {
      const { output, output_blob } = await loadedEntry(instance, {
        kind: 'task',
        name: subtask,
        output: task.result,
        ...(task.result_blob && { output_blob: task.result_blob }),
      });
      return { state: 'returned', output, told: output_blob === undefined ? null : undefined, inner: [] };
    }
    const progress = await (task?.status === 'cancelled' ? progressOfCancelled : progressOfTask)(instance, subtask);
    const inner = progress === undefined ? [] : await new CallReader(instance, subtask, progress).#work();
    if (failure !== undefined) return { state: 'failed', error: failure, subtask, inner };
    return { state: task === undefined || isFinal(task.status) ? 'interrupted' : 'running', subtask, inner };
  }

  /** The calls of a subtask, and its other effects. Their results are for its own code, so only their names count. */
  async #work(): Promise<RecordedCall[]> {
    const { steps, waits } = this.#progress;
    const work = await this.callsIn(undefined);
    for (const name of this.#names) {
      const [entry, wait] = [steps.get(name), waits.get(name)];
      const kind = entry?.kind ?? wait?.for;
      if (this.#progress.roleOf(name) !== 'application' || (entry ?? wait)?.undo || entry?.within) continue;
      if (kind !== 'task' && (kind !== 'step' || isInternal(name))) continue;
      const { state, subtask, inner } = await this.outcomeOf(name);
      work.push({ id: '', name, input: undefined, state, subtask, inner });
    }
    return work;
  }

  #toolAround({ within }: StepEntry): string | undefined {
    // A set, since once() may be called with its own key.
    const around = new Set(within === undefined ? [] : [within]);
    for (const name of around) {
      if (this.#progress.roleOf(name) === 'tool') return name;
      around.add(this.#progress.steps.get(name)?.within ?? name);
    }
    return undefined;
  }
}

/** The input of a tool call in an answer, or its text if that is not JSON. */
export function parsedInput({ input }: Readonly<Record<string, unknown>>): unknown {
  try {
    return JSON.parse(String(input).trim() || '{}');
  } catch {
    // The SDK reports the invalid input to the model.
    return input;
  }
}
