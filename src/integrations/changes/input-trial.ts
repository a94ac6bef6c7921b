// Tries the input of work that has not started: runs the code on it, without a history, until the first step.
import { errorMessage, propertyOf } from '../../base/errors/record.js';
import { type Cancel, isoTime, systemClock } from '../../base/time/clock.js';
import type { WorkflowRecord } from '../../core/adapter/trials.js';
import type { CheckedWorkflow } from './contract.js';
import { never, shortened } from './entries.js';
import { type Case, type Code, Sandbox } from './sandbox.js';

export type Judgement = Pick<CheckedWorkflow, 'findings' | 'gaps'>;

const MAX_AWAIT_MS = 10_000;
export const FITS: Judgement = { findings: [], gaps: [] };

export const rejected = (problem: string): Judgement => ({
  findings: [{ kind: 'input', message: `the code rejects the input, so the task would fail: ${problem}` }],
  gaps: [],
});
const untried = (why: string): Judgement => ({ findings: [], gaps: [{ kind: 'unrecorded', message: why }] });

/** Only the input is real here, so another error may be due to a missing label or dependency. */
function judgeError(error: unknown): Judgement {
  const message = shortened(errorMessage(error), 600);
  if (propertyOf(error, 'code') === 'INVALID_INPUT') return rejected(message);
  return untried(`the code throws before its first step: ${message}`);
}

/** One judgement for each input. Equal inputs run once. */
export async function tryInputs(
  code: Code,
  type: string,
  inputs: readonly unknown[],
  signal: AbortSignal | undefined,
): Promise<Judgement[]> {
  const texts = inputs.map((input) => JSON.stringify(input));
  const trials = new Map([...new Set(texts)].map((text, i) => [text, new InputTrial(`input-${i}`, type, text)]));
  if (trials.size === 0) return [];
  await Sandbox.use(code, { concurrency: trials.size }, async (sandbox) => {
    await Promise.all([...trials.values()].map((trial) => sandbox.run(trial, 'beginning', signal)));
  });
  signal?.throwIfAborted();
  return Promise.all(texts.map((text) => trials.get(text)!.ended));
}

class InputTrial implements Case {
  readonly stallMs = 1000;
  readonly record: WorkflowRecord;
  readonly #judged = Promise.withResolvers<Judgement>();
  readonly ended = this.#judged.promise;
  #cancelTimer: Cancel | undefined;

  constructor(id: string, type: string, input: string) {
    const started_at = isoTime(systemClock.now());
    this.record = {
      format: 1,
      id,
      type,
      phase: 'running',
      started_at,
      input: JSON.parse(input),
      state: {},
      doing: {},
      entries: [],
    };
  }

  attach(): void {
    this.#cancelTimer ??= systemClock.after(MAX_AWAIT_MS, () =>
      this.#end(untried('the code awaits something other than a step, and does not continue')),
    );
  }

  answer(): Promise<never> {
    this.#end(FITS);
    return never();
  }

  onAsked(): void {}

  onRecorded(): void {}

  onMismatches(): void {}

  onSubmitted(): void {
    this.#end(FITS);
  }

  onHandOff(): void {
    this.#end(FITS);
  }

  onEnded(failure?: { readonly error: unknown }): void {
    this.#end(failure === undefined ? FITS : judgeError(failure.error));
  }

  #end(judgement: Judgement): void {
    this.#cancelTimer?.();
    this.#judged.resolve(judgement);
  }
}
