// A record as a rehearsal reads it: the answers of its model calls, and its actions with their results.
//
// Invariant: each action answers one step, and only a step that asks for the same thing.

import { propertyOf } from '../../base/errors/record.js';
import { canonical } from '../../base/json/digest.js';
import {
  type Asked,
  decodeValue,
  type Numbered,
  Progress,
  questionOf,
  type StepEntry,
} from '../../core/adapter/history.js';
import { byPlace, isOutcomesStep, type Step, type WorkflowRecord } from '../../core/adapter/trials.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { addAmounts } from '../../core/policies/costs/rules.js';
import { type ModelResult, parseAiStep, shownStep } from '../ai/history/model-steps.js';
import { parsedInput } from '../ai/history/tool-calls.js';
import { digestsIn } from '../ai/past.js';
import { type Answer, toolCallsIn } from '../ai/protocol.js';
import type { Action, RehearsedCall, Take } from './contract.js';
import { shortened } from './entries.js';

const MAX_TEXT = 2000;
const MAX_INSTRUCTIONS = 8000;

type Ended = Numbered<StepEntry>;

export interface RecordedAction {
  readonly action: Action;
  /** Unset for a tool call that was not approved. */
  end?: Ended;
  /** The approval of a tool call. */
  approval?: Ended;
}

/** What a model has asked for. */
export interface Proposal {
  readonly name: string;
  readonly input: unknown;
}

export class Recording {
  readonly progress = new Progress();
  readonly actions: RecordedAction[] = [];
  readonly take: Take;
  /** The fields that may differ, and that an input has had. */
  readonly ignored = new Set<string>();
  readonly #approvals: readonly RecordedAction[];
  readonly #mayDiffer: readonly string[];
  /** Those that have not answered a step, by what they ask for. */
  readonly #unused = new Map<string, RecordedAction[]>();
  /** By the digest of the request. */
  readonly #answers = new Map<string | undefined, Ended[]>();

  constructor(record: WorkflowRecord, mayDiffer: readonly string[]) {
    this.#mayDiffer = mayDiffer;
    const { progress } = this;
    // The failure of a workflow drops the steps that a replay would repeat, but they have happened.
    const last = record.entries.findLastIndex(({ entry }) => 'ms' in entry);
    for (const [i, { entry, at }] of record.entries.entries())
      if (i < last || (entry.kind !== 'repeat' && entry.kind !== 'undo')) progress.add(entry, at);
    const steps = [...progress.steps.values()].filter(({ within }) => within === undefined).sort(byPlace);
    const calls = new Map<string, RecordedAction>();
    for (const step of steps) {
      const { name, kind } = step;
      const proposal = progress.roleOf(name) === 'tool' ? proposalOf(progress, name) : undefined;
      if (proposal !== undefined) {
        const call = calls.getOrInsertComputed(callOf(name), () =>
          this.#add({ kind: 'tool', ...proposal }, this.toolKey(proposal)),
        );
        if (kind !== 'approval') call.end = step;
        else Object.assign(call, { approval: step, action: { ...call.action, decision: decisionOf(step) } });
      } else if (isModelCall(step)) this.#answers.getOrInsert(requestOf(step), []).push(step);
      else if (isAction(progress, step)) {
        const submits = step.task === undefined ? undefined : record.subtasks?.[step.task];
        const action = {
          ...actionOf({ ...step, submits }),
          ...(kind === 'approval' && { decision: decisionOf(step) }),
        };
        this.#add(action, this.#stepKey({ ...step, submits })).end = step;
      }
    }
    this.#approvals = this.actions.filter(({ action }) => action.kind === 'approval');
    const actions = this.actions.map(({ action }) => action);
    this.take = {
      ...modelCallsIn(progress, () => false),
      actions,
      output: record.output,
      error: record.error?.message,
    };
  }

  /** The recorded end of a model call with this request. `request`: unset for embeddings, whose names identify them. */
  answerTo(name: string, request: string | undefined): Ended | undefined {
    return this.#answers.get(request ?? name)?.shift();
  }

  /** Whether a model was called inside a step or a tool. */
  get hasInnerCalls(): boolean {
    return [...this.progress.steps.values()].some((step) => step.within !== undefined && isModelCall(step));
  }

  toolCall(proposal: Proposal): RecordedAction | undefined {
    return this.#unused.get(this.toolKey(proposal))?.shift();
  }

  /** Only the name identifies a task whose input is no longer stored, or the function of a step. */
  step(step: Described): RecordedAction | undefined {
    const find = (described: Described) => this.#unused.get(this.#stepKey(described))?.shift();
    return find(step) ?? find({ ...step, submits: undefined });
  }

  /** The approvals of the workflow's own code that had been decided when this action began. */
  approvalsBefore({ end }: RecordedAction): RecordedAction[] {
    const beganAt = (end!.at ?? 0) - (end!.ms ?? 0);
    return this.#approvals.filter((each) => each.end!.at! <= beganAt && byPlace(each.end!, end!) < 0);
  }

  /** Whether such a call was running, or waiting for its approval, when the workflow ended. */
  hasAbandoned(proposal: Proposal): boolean {
    const open = [...this.progress.waits.keys()].flatMap((name) => proposalOf(this.progress, name) ?? []);
    return open.some((each) => this.toolKey(each) === this.toolKey(proposal));
  }

  toolKey({ name, input }: Proposal): string {
    return canonical(['tool', name, this.#compared(name, input)]);
  }

  #stepKey({ kind, name, submits, asked }: Described): string {
    const task = submits && [submits.capability, this.#compared(submits.capability, submits.input ?? {})];
    return canonical([kind, name, task ?? null, asked?.digest ?? asked?.question ?? null, asked?.risk ?? null]);
  }

  /** The input as JSON, without the fields that may differ. */
  #compared(name: string, input: unknown): unknown {
    const copy = JSON.parse(JSON.stringify(input) ?? 'null');
    for (const ignored of this.#mayDiffer) {
      const prefix = [`${name}.`, '*.'].find((each) => ignored.startsWith(each));
      if (prefix !== undefined && removeField(copy, ignored.slice(prefix.length).split('.'))) this.ignored.add(ignored);
    }
    return copy;
  }

  #add(action: Action, key: string): RecordedAction {
    const recorded = { action };
    this.actions.push(recorded);
    this.#unused.getOrInsert(key, []).push(recorded);
    return recorded;
  }
}

/** A step that the code begins, or one that has ended. */
export interface Described extends Pick<Step, 'kind' | 'name'> {
  readonly submits?: { readonly capability: string; readonly input: unknown } | undefined;
  readonly asked?: Omit<Asked, 'capability'> | undefined;
}

export const actionOf = ({ kind, name, submits, asked }: Described): Action => ({
  kind: kind as Action['kind'],
  name: shownStep(name),
  input: submits?.input ?? questionOf(asked),
});

/** The same for the steps of one tool call: 'approve refund 1.2/1' -> 'refund 1.2/1'. */
export const callOf = (step: string): string => step.slice(step.indexOf(' ') + 1);

/** What the model wrote for the tool call that a step approves or runs. */
export function proposalOf(progress: Progress, step: string): Proposal | undefined {
  const { kind, conversation, round, call } = parseAiStep(step) ?? {};
  if (kind === undefined || kind === 'model') return undefined;
  return proposalsIn(progress.steps.get(`model ${conversation}${round === 1 ? '' : `.${round}`}`))[call! - 1];
}

export function proposalsIn(answer: StepEntry | undefined): Proposal[] {
  const content = (propertyOf(answer?.output, 'answer') as Answer | undefined)?.content;
  const parts = answer !== undefined && isModelCall(answer) && Array.isArray(content) ? toolCallsIn(content) : [];
  return parts.map((part) => ({ name: part.toolName, input: parsedInput(part) }));
}

/** The model calls of a history that its code made directly. */
export function modelCallsIn(
  { steps }: Progress,
  isLive: (step: string) => boolean,
): Pick<Take, 'calls' | 'cost' | 'instructions'> {
  const calls: RehearsedCall[] = [];
  let [total, instructions]: [Amounts, string?] = [{}];
  for (const step of [...steps.values()].sort(byPlace)) {
    if (step.within !== undefined || step.error !== undefined || !isModelCall(step)) continue;
    const { model, answer, messages = [], cost: paid, saved = {} } = decodeValue(step) as ModelResult;
    // A rehearsal has no cache, so both sides count as without one.
    const cost = addAmounts(paid, saved);
    const text = shortened(
      answer.content.flatMap(({ type, text }) => (type === 'text' ? [text] : [])).join(''),
      MAX_TEXT,
    );
    calls.push({ model, text, tools: proposalsIn(step).map(({ name }) => name), cost, live: isLive(step.name) });
    total = addAmounts(total, cost);
    const system = messages.flatMap(({ role, text }) => (role === 'system' ? [text] : [])).join('\n');
    instructions ||= shortened(system, MAX_INSTRUCTIONS) || undefined;
  }
  return { calls, cost: total, instructions };
}

const isEmbedding = ({ name, output }: StepEntry): boolean =>
  /^embedding \d+\/\d+$/.test(name) && propertyOf(output, 'answer') !== undefined;

/** Checks the shape too, because a user's own step may have such a name. */
const isModelCall = (step: StepEntry): boolean =>
  isEmbedding(step) || (parseAiStep(step.name)?.kind === 'model' && digestsIn(step)?.all !== undefined);

const requestOf = (step: StepEntry): string | undefined => (isEmbedding(step) ? step.name : digestsIn(step)!.request);

function isAction(progress: Progress, { kind, name, role }: StepEntry): boolean {
  if (kind === 'sleep' || kind === 'update' || kind === 'lock' || /^#(unlock|extend) /.test(name)) return false;
  if (isOutcomesStep(name)) return false;
  if (role !== undefined || progress.roleOf(name) !== 'bookkeeping') return role !== 'bookkeeping';
  // The report of a call that no tool ran has no tool name.
  return ![`tool ${callOf(name)}`, `tool - ${callOf(name)}`].some((each) => proposalOf(progress, each));
}

function decisionOf({ output, decision }: StepEntry): NonNullable<Action['decision']> {
  const { outcome = output === true ? 'approved' : 'refused', by, comment } = decision ?? {};
  return { outcome, by, comment };
}

/** Returns whether the value had the field. A path reaches into every item of an array. */
function removeField(value: unknown, [name, ...rest]: readonly string[]): boolean {
  if (Array.isArray(value)) return value.map((item) => removeField(item, [name!, ...rest])).includes(true);
  if (typeof value !== 'object' || value === null || !Object.hasOwn(value, name!)) return false;
  return rest.length > 0 ? removeField(Reflect.get(value, name!), rest) : Reflect.deleteProperty(value, name!);
}
