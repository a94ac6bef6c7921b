// The conversations that the history has, and what the code of one attempt has claimed of them.

import type { Steps } from '../../core/adapter/index.js';
import { refusal } from '../../core/context/running-work.js';
import { parseAiStep } from './history/model-steps.js';
import { recordKey } from './identity.js';
import { PromptChanged } from './models/errors.js';
import { digestsIn, type Past, pastOf } from './past.js';
import { type Loop, Series } from './series.js';
import { modelStep, type Turn } from './turn.js';

/** How long a call waits for another branch of the code to claim a record. */
export const CLAIM_MS = 5000;

/** How many records an error names. */
const MAX_NAMED = 10;

/** The options of a model that identify its conversations. */
export interface Identity {
  readonly key?: string | undefined;
  readonly name?: string | undefined;
}

const prefixOf = (...parts: (string | undefined)[]): string => parts.map((part) => (part ? `${part} ` : '')).join('');

/** Use it after Steps.recorded(). */
export class Records {
  /** Set once a call has ended the attempt. */
  stopped: Promise<never> | undefined;
  readonly #steps: Steps;
  readonly #series = new Map<string, Series>();
  /** By scope: the names of the models that have begun conversations there. */
  readonly #names = new Map<string | undefined, Set<string | undefined>>();
  #past: Past | undefined;
  #hasOldRecords: boolean | undefined;
  /** By execution of a step: its first calls since the last one that called tools. */
  readonly #inPass = new WeakMap<object, Loop[]>();

  constructor(steps: Steps) {
    this.#steps = steps;
  }

  /** Whether the caller is workflow code outside steps, which makes the same calls in every attempt. */
  get isDeterministic(): boolean {
    return this.#steps.isWorkflow && this.#steps.pass() === undefined;
  }

  /** Whether the history has a conversation whose digests cover only its prompt. */
  hasOldRecords(): boolean {
    this.#past ??= pastOf(this.#steps.progress());
    this.#hasOldRecords ??= [...this.#past.values()].flat().some(({ digests }) => digests && !digests.request);
    return this.#hasOldRecords;
  }

  /** The series of the calling code for a model with this name. */
  series(name: string | undefined): Series {
    const steps = this.#steps;
    const prefix = prefixOf(name, steps.scope());
    let series = this.#series.get(prefix);
    // A node that restarts after interrupt() replays its calls, as it would in another attempt.
    if (series !== undefined && series.pass !== steps.pass() && steps.wasInterrupted(series.pass))
      series = this.#past = undefined;
    this.#past ??= pastOf(steps.progress());
    series ??= new Series(prefix, this.#past.get(prefix) ?? [], steps.capability);
    this.#series.set(prefix, series);
    series.pass = steps.pass();
    this.#namesInScope().add(name);
    return series;
  }

  /** The series of the calling code, under any name. */
  inScope(): Series[] {
    return [...this.#namesInScope()].map((name) => this.series(name));
  }

  /** Remembers the answer to a first call for the retry of the enclosing step. */
  keep(turn: Turn, callsTools: boolean): void {
    const pass = this.#steps.pass();
    if (pass === undefined) return;
    // The prompt of a loop may hold earlier answers, so a retry of the step must receive these again.
    const loops = this.#inPass.getOrInsert(pass, []);
    loops.push({ turn, callsTools, pass });
    for (const loop of callsTools ? loops.splice(0) : []) {
      const { conversation } = loop.turn;
      this.#series.get(conversation.replace(/\d+$/, ''))?.loops.set(conversation, loop);
    }
  }

  /** The loops that an earlier execution of the calling step began in this attempt, and that this one has not reached. */
  earlierLoops({ loops }: Series): Loop[] {
    const pass = this.#steps.pass();
    return [...loops.values()].filter((loop) => loop.pass !== pass);
  }

  /** The code must follow the history to its end. The history does not record where the code of a step ends. */
  verify(step: string): void {
    if (this.#steps.pass() === undefined) this.#steps.assume(this.#doubt(step));
  }

  /** Ends the attempt, since the code no longer fits this step. */
  stop(step: string, error = this.#doubt(step)): Promise<never> {
    const steps = this.#steps;
    // Compensation would otherwise fail for lack of the `undo` functions after this step.
    this.stopped ??= steps.abort(steps.isCompensating() ? refusal(error) : error);
    return this.stopped;
  }

  /** Defers the task, since the code has not reached these conversations. */
  hold(conversations: readonly string[], difference: string): Promise<never> {
    const step = modelStep(conversations[0]!);
    return this.stop(step, this.#changed(step, conversations, difference));
  }

  #changed(step: string, conversations: readonly string[], difference?: string): Error {
    const keys = conversations.slice(0, MAX_NAMED).flatMap((name) => {
      const entry = this.#steps.ended(modelStep(name));
      const digests = entry && digestsIn(entry);
      return digests ? `'${recordKey(name, digests)}' for '${modelStep(name)}'` : [];
    });
    const details = { step, ...(difference !== undefined && { difference }) };
    const followsUndone = this.#steps.progress().compensation.mayBeOutdated.has(step);
    return PromptChanged(step, followsUndone, difference, keys.join(', '), { details });
  }

  #doubt(step: string): Error {
    const ai = parseAiStep(step);
    const error = this.#changed(step, ai?.kind === 'model' && ai.round === 1 ? [ai.conversation] : []);
    // The retry of a handler has probably asked something else without any deployment, so waiting would not help.
    const mayWait = this.#steps.isWorkflow || !this.#steps.hasFailed;
    return mayWait ? error : Object.defineProperty(error, 'retryable', { value: false });
  }

  #namesInScope(): Set<string | undefined> {
    const scope = this.#steps.scope();
    return this.#names.getOrInsertComputed(scope, () => {
      const names = new Set<string | undefined>();
      for (const [prefix, recorded] of this.#past!) {
        const name = recorded.find(({ digests }) => digests)?.digests?.name;
        if (prefix === prefixOf(name, scope)) names.add(name);
      }
      return names;
    });
  }
}
