// Reads from the histories of a task and its subtasks what became of each tool call that a model has asked for.

import { type ErrorRecord, propertyOf } from '../../../base/errors/record.js';
import { agentOf } from '../../../base/instances.js';
import { digestOf } from '../../../base/json/digest.js';
import {
  type Histories,
  isInternal,
  type Progress,
  type RecordedDecision,
  readProgress,
  type StepEntry,
  type WaitEntry,
} from '../../../core/adapter/history.js';
import { isFinal } from '../../../core/tasks/contract.js';
import { modelResultOf, parseAiStep, type Round } from './model-steps.js';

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
  /** The calls of its sub-agent. Only workOfTree() reads them for a call that has returned. */
  readonly inner: readonly RecordedCall[];
  /** It has no result, but has run steps that no model asked for. Another call would run them again. */
  readonly isPartial?: boolean;
}

export interface RecordedCall extends Outcome {
  /** Its id in the stream. Empty for a step or task that no model asked for. */
  readonly id: string;
  readonly name: string;
  /** What the model wrote. */
  readonly input: unknown;
  /** The step of its code or task. */
  readonly step?: string | undefined;
  readonly decision?: RecordedDecision['outcome'] | undefined;
  /** What the model was told, if the SDK has rejected the call. */
  readonly rejection?: string | undefined;
}

/** Undefined if the task has no history. */
export async function progressOfTask(histories: Histories, id: string): Promise<Progress | undefined> {
  const stored = await histories.workflows.find(id);
  return stored && readProgress(histories.workflows, stored);
}

/** The same for a cancelled task. Its agent may start steps until the history has the cancellation. */
export async function progressOfCancelled(histories: Histories, id: string): Promise<Progress | undefined> {
  await histories.recordEnd(id);
  return progressOfTask(histories, id);
}

/** The calls outside other tool calls, in the order of the history. */
export const recordedCalls = (histories: Histories, task: string, progress: Progress): Promise<RecordedCall[]> =>
  new CallReader(histories, task, progress).callsIn(undefined);

/** The calls, steps and subtasks of a task, with all that was done inside them. */
export const workOfTree = (histories: Histories, task: string, progress: Progress): Promise<RecordedCall[]> =>
  new CallReader(histories, task, progress, true).work();

/** Whether a step may be an effect of the application. Most steps of `context` only wait or read. */
export const mayBeEffect = (name: string): boolean => !isInternal(name) || /^#(task:|tasks:|once )/.test(name);

/** What became of the code or the task of one call. */
export const outcomeOfStep = (histories: Histories, task: string, progress: Progress, step: string): Promise<Outcome> =>
  new CallReader(histories, task, progress).outcomeOf(step);

/** These calls and those of their sub-agents, at any depth. */
export const withInner = (calls: readonly RecordedCall[]): RecordedCall[] =>
  calls.flatMap((call) => [call, ...withInner(call.inner)]);

/** An entry with its large result. If that has expired, the entry has no `output`. */
export const loadedEntry = (histories: Histories, entry: StepEntry): Promise<StepEntry> =>
  histories.values.load(entry).catch((error) => (propertyOf(error, 'retryable') ? Promise.reject(error) : entry));

type Inside = Pick<Outcome, 'inner' | 'isPartial'>;
type OwnOutcome = Omit<Outcome, keyof Inside>;

class CallReader {
  readonly #histories: Histories;
  readonly #task: string;
  readonly #progress: Progress;
  /** Whether it also reads inside the calls that have returned. */
  readonly #isDeep: boolean;
  /** The names of the steps that have begun. */
  readonly #names: readonly string[];
  /** The steps of tool calls, by their kind and position. */
  readonly #steps = new Map<string, string>();

  constructor(histories: Histories, task: string, progress: Progress, isDeep = false) {
    this.#isDeep = isDeep;
    this.#histories = histories;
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
      const { output } = await loadedEntry(this.#histories, entry);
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
          rejection: step === undefined ? await this.#rejection(round, index + 1) : undefined,
          ...(step === undefined ? { state: 'unstarted', inner: [] } : await this.outcomeOf(step)),
        });
      }
    }
    return calls;
  }

  async #rejection({ conversation, round }: Round, place: number): Promise<string | undefined> {
    const next = this.#progress.steps.get(`model ${conversation}.${round + 1}`);
    return next && Object((await loadedEntry(this.#histories, next)).output).rejected?.[place]?.value;
  }

  async outcomeOf(step: string): Promise<Outcome> {
    const outcome = await this.#ownOutcome(step);
    const { state, subtask } = outcome;
    if (state === 'returned' && !this.#isDeep) return { ...outcome, inner: [] };
    const inside = subtask === undefined ? await this.#insideCode(step) : await this.#insideTask(subtask);
    return { ...outcome, inner: inside.inner, isPartial: state !== 'returned' && inside.isPartial };
  }

  async #ownOutcome(step: string): Promise<OwnOutcome> {
    const { steps, waits, halted } = this.#progress;
    const { failedTasks } = this.#progress.repeats;
    const [entry, wait] = [steps.get(step), waits.get(step)];
    const subtask = entry?.task ?? (wait?.for === 'task' ? wait.target : failedTasks.get(step));
    if (entry !== undefined && entry.error === undefined) {
      const loaded = await loadedEntry(this.#histories, entry);
      if (loaded.output_blob !== undefined) return { state: 'returned', subtask };
      const { output, told } = entry.kind === 'task' ? { output: loaded.output, told: null } : Object(loaded.output);
      return { state: 'returned', output, told, entry: loaded, subtask };
    }
    if (subtask !== undefined) return this.#outcomeOfTask(subtask, entry?.error);
    if (entry !== undefined) return { state: 'failed', error: entry.error };
    const isRunning = wait !== undefined && !halted.has(step) && (await this.#mayReport(wait));
    return { state: isRunning ? 'running' : 'interrupted' };
  }

  /** Whether the process that has started a step is alive. */
  async #mayReport({ target }: WaitEntry): Promise<boolean> {
    const agent = await this.#histories.agents.find(agentOf(target!), target);
    return agent !== undefined && agent.instance === target && agent.status !== 'offline';
  }

  /** `failure`: what the caller has recorded. */
  async #outcomeOfTask(subtask: string, failure: ErrorRecord | undefined): Promise<OwnOutcome> {
    const histories = this.#histories;
    const task = await histories.tasks.find(subtask);
    if (task?.status === 'completed' && failure === undefined) {
      const { output, output_blob } = await loadedEntry(histories, {
        kind: 'task',
        name: subtask,
        output: task.result,
        ...(task.result_blob && { output_blob: task.result_blob }),
      });
      return { state: 'returned', output, told: output_blob === undefined ? null : undefined, subtask };
    }
    if (failure !== undefined) return { state: 'failed', error: failure, subtask };
    return { state: task === undefined || isFinal(task.status) ? 'interrupted' : 'running', subtask };
  }

  async #insideCode(step: string): Promise<Inside> {
    if (this.#progress.roleOf(step) !== 'tool') return { inner: [] };
    const inner = await this.work(step);
    return { inner, isPartial: this.#hasOwnEffects(step, inner) };
  }

  async #insideTask(subtask: string): Promise<Inside> {
    const histories = this.#histories;
    const { tasks } = histories;
    const status = (await tasks.find(subtask))?.status;
    const progress = await (status === 'cancelled' ? progressOfCancelled : progressOfTask)(histories, subtask);
    // A plain handler records once() with its task.
    const hasRunOnce =
      status !== 'completed' && [...(await tasks.effects(subtask)).keys()].some((key) => !isInternal(key));
    if (progress === undefined) return { inner: [], isPartial: hasRunOnce };
    const reader = new CallReader(histories, subtask, progress, this.#isDeep);
    const inner = await reader.work();
    // The start of a step's code is not recorded, so a task that waited for nothing was probably running one.
    const wasInStep = status !== 'dead' && progress.unfinished().length === 0;
    return { inner, isPartial: hasRunOnce || wasInStep || reader.#hasOwnEffects(undefined, inner) };
  }

  /** Whether the code of this tool, or else of the task, has lasting effects besides the calls that a model asked for. */
  #hasOwnEffects(tool: string | undefined, inner: readonly RecordedCall[]): boolean {
    const isOwnEffect = ({ name, kind, error, undo }: StepEntry): boolean =>
      (kind === 'step' || kind === 'task') &&
      error === undefined &&
      !undo &&
      mayBeEffect(name) &&
      ['application', 'tool'].includes(this.#progress.roleOf(name)) &&
      !inner.some(({ step }) => step === name);
    return (
      inner.some(({ id, state, isPartial }) => id === '' && (isPartial || state === 'returned')) ||
      [...this.#progress.steps.values()].some((entry) => this.#toolAround(entry) === tool && isOwnEffect(entry))
    );
  }

  /** The calls and other effects of this tool's code, or else of the task. Of the latter, only the names count. */
  async work(tool?: string): Promise<RecordedCall[]> {
    const { steps, waits } = this.#progress;
    const work = await this.callsIn(tool);
    for (const name of this.#names) {
      const [entry, wait] = [steps.get(name), waits.get(name)];
      const kind = entry?.kind ?? wait?.for;
      if (this.#progress.roleOf(name) !== 'application' || (entry ?? wait)?.undo) continue;
      if ((entry && this.#toolAround(entry)) !== tool) continue;
      if (kind !== 'task' && (kind !== 'step' || isInternal(name))) continue;
      const { state, subtask, inner, isPartial } = await this.outcomeOf(name);
      work.push({ id: '', name, input: undefined, state, subtask, inner, isPartial });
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
