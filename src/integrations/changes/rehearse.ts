// Rehearses code on recorded requests, within a budget, and compares the results with the records.

import { z } from 'zod';
import { errorMessage } from '../../base/errors/record.js';
import { systemClock } from '../../base/time/clock.js';
import { validate } from '../../base/validation/validate.js';
import { count, list } from '../../base/wording.js';
import type { Offer } from '../../core/adapter/index.js';
import type { ExportedWorkflow, RecordQuery, RecordSource, WorkflowRecord } from '../../core/adapter/trials.js';
import { FORK_LABEL } from '../../core/adapter/trials.js';
import { type Amounts, amounts } from '../../core/policies/budgets/contract.js';
import { addAmounts } from '../../core/policies/costs/rules.js';
import { batchesOf } from './batches.js';
import { codeOf, type StartAgent, typesOf } from './code.js';
import {
  GROUPS,
  type Group,
  hasRefusal,
  type RehearsalOptions,
  type RehearsalReport,
  type RehearsalSummary,
  type RehearsedCase,
  type RehearsedTake,
  type Score,
  type Take,
} from './contract.js';
import { Recording } from './recording.js';
import { RehearsalTrial } from './rehearsal-trial.js';
import { type Code, Sandbox } from './sandbox.js';
import { isEffect, takeOf } from './verdict.js';

/** The code and its baseline take turns, so that a spent budget leaves both with about the same cases. */
const BATCHES_PER_SLOT = 5;
const NO_TAKE: Take = { actions: [], calls: [], cost: {} };

const settings = z.object({
  budget: amounts.refine((each) => Object.keys(each).length > 0, 'it needs a unit, as in { usd: 5 }'),
  ignore: z.array(z.string().regex(/^.+\..+$/, "it must name a tool and a field, as in 'refund.reason'")).default([]),
  concurrency: z.int().min(1).max(100).default(4),
  score: z.custom((given) => typeof given === 'function', 'it must be a function').optional(),
});

export interface RehearseRecordsOptions extends RehearsalOptions<readonly Offer[]> {
  readonly query?: RecordQuery | undefined;
}

export async function rehearseRecords(
  startAgent: StartAgent,
  offers: readonly Offer[],
  source: RecordSource,
  options: RehearseRecordsOptions,
): Promise<RehearsalReport> {
  const { query = {}, onCase, signal } = options;
  const beganAt = systemClock.monotonic();
  const [code, baseline] = [codeOf(startAgent, offers), options.baseline && codeOf(startAgent, options.baseline)];
  const types = typesOf(code, query);
  if (baseline !== undefined) typesOf(baseline, { types }, 'The baseline');
  const rehearsal = new Rehearsal(options);
  const cases: RehearsedCase[] = [];
  const records = requestsOf(source, { ...query, types });
  for await (const batch of batchesOf(records, BATCHES_PER_SLOT * rehearsal.settings.concurrency)) {
    const before = new Map<ExportedWorkflow, RehearsedCase>();
    const done = new Map<ExportedWorkflow, RehearsedCase>();
    if (baseline !== undefined)
      await rehearsal.run(baseline, batch, false, (record, rehearsed) => before.set(record, rehearsed));
    await rehearsal.run(code, batch, true, (record, rehearsed, spent) => {
      const old = before.get(record);
      // The record is scored only beside a take that has run to its end.
      const { recorded } = old?.recorded.score === undefined ? rehearsed : old;
      done.set(record, { ...rehearsed, recorded, baseline: old?.rehearsed });
      onCase?.(done.get(record)!, spent);
    });
    signal?.throwIfAborted();
    cases.push(...batch.map((record) => done.get(record)!));
  }
  return {
    types,
    ...summaryOf(cases, ({ rehearsed }) => rehearsed),
    refusals: cases.filter(({ recorded }) => hasRefusal(recorded)).length,
    baseline: baseline && summaryOf(cases, (each) => each.baseline!),
    unused_ignores: rehearsal.settings.ignore.filter((field) => !rehearsal.ignored.has(field)),
    not_compared: notCompared(cases, rehearsal.hasInnerCalls),
    budget: rehearsal.settings.budget,
    spent: rehearsal.spent,
    cases,
    duration_ms: Math.round(systemClock.monotonic() - beganAt),
  };
}

/**
 * The completed workflows, and those that failed after a refusal. Other failures have no outcome to compare with,
 * and a fork repeats the request of its original.
 */
async function* requestsOf(source: RecordSource, { last, ...query }: RecordQuery): AsyncIterable<ExportedWorkflow> {
  let count = 0;
  for await (const record of source({ ...query, phases: ['completed', 'failed'] })) {
    if ('labels' in record && record.labels?.[FORK_LABEL] !== undefined && query.ids === undefined) continue;
    if (record.phase === 'failed' && ('unreadable' in record || !hasRefusal(new Recording(record, []).take))) continue;
    yield record;
    if (++count === last) return;
  }
}

class Rehearsal {
  readonly settings: z.infer<typeof settings>;
  /** In the sandboxes that have been closed. */
  spent: Amounts = {};
  /** The items of `ignore` that have matched a field. */
  readonly ignored = new Set<string>();
  hasInnerCalls = false;
  readonly #options: RehearseRecordsOptions;
  /** A score may come from a model, so each record is scored once. */
  readonly #recordedTakes = new WeakMap<WorkflowRecord, Promise<Take>>();

  constructor(options: RehearseRecordsOptions) {
    this.#options = options;
    const { budget, ignore, concurrency, score } = options;
    this.settings = validate(settings, { budget, ignore, concurrency, score }, 'The rehearsal');
  }

  async run(
    code: Code,
    batch: readonly ExportedWorkflow[],
    reusesAnswers: boolean,
    onCase: (record: ExportedWorkflow, rehearsed: RehearsedCase, spent: Amounts) => void,
  ): Promise<void> {
    const { concurrency, budget: limits } = this.settings;
    const left = Object.entries(limits).map(([unit, limit]) => [unit, Math.max(0, limit - (this.spent[unit] ?? 0))]);
    const queue = batch.values();
    const work = async (sandbox: Sandbox): Promise<void> => {
      for (const record of queue) {
        if (this.#options.signal?.aborted) return;
        const rehearsed = await this.#rehearse(sandbox, record, reusesAnswers);
        onCase(record, rehearsed, addAmounts(this.spent, await sandbox.spent()));
      }
    };
    const spent = await Sandbox.use(code, { concurrency, budget: Object.fromEntries(left) }, async (sandbox) => {
      await Promise.all(Array.from({ length: concurrency }, () => work(sandbox)));
    });
    this.spent = addAmounts(this.spent, spent);
  }

  async #rehearse(sandbox: Sandbox, record: ExportedWorkflow, reusesAnswers: boolean): Promise<RehearsedCase> {
    const { id, type } = record;
    if ('unreadable' in record) {
      const rehearsed = { ...NO_TAKE, group: 'failed', diverged: false, reason: record.unreadable } as const;
      return { id, type, input: null, recorded: NO_TAKE, rehearsed };
    }
    const { score, signal } = this.#options;
    const recording = new Recording(record, this.settings.ignore);
    this.hasInnerCalls ||= recording.hasInnerCalls;
    const trial = new RehearsalTrial(record, recording, reusesAnswers);
    await sandbox.run(trial, 'beginning', signal);
    const about = { id, type, input: record.input, recorded: recording.take };
    const rehearsed = takeOf(recording, await trial.ended);
    for (const field of recording.ignored) this.ignored.add(field);
    if (score === undefined || !isComparable(rehearsed)) return { ...about, rehearsed };
    try {
      if (!this.#recordedTakes.has(record))
        this.#recordedTakes.set(record, scored(sandbox, score, about, recording.take));
      const recorded = await this.#recordedTakes.get(record)!;
      return { ...about, recorded, rehearsed: await scored(sandbox, score, about, rehearsed) };
    } catch (error) {
      // The other cases have cost money, so the rehearsal continues.
      const failure = { error: errorMessage(error), reason: `The score cannot be computed: ${errorMessage(error)}` };
      return {
        ...about,
        rehearsed: rehearsed.group === 'refused' ? rehearsed : { ...rehearsed, ...failure, group: 'failed' },
      };
    }
  }
}

async function scored<T extends Take>(
  sandbox: Sandbox,
  score: Score,
  { id, input, recorded }: Pick<RehearsedCase, 'id' | 'input' | 'recorded'>,
  take: T,
): Promise<T> {
  const given = await sandbox.pay((context) => score(structuredClone({ ...take, id, input, recorded }), context));
  return { ...take, score: Number(validate(z.number().or(z.boolean()), given, 'The result of the score')) };
}

function notCompared(cases: readonly RehearsedCase[], hasInnerCalls: boolean): string[] {
  const takes = cases.map(({ rehearsed }) => rehearsed);
  const replayed = takes
    .flatMap(({ actions }) => actions)
    .filter((action) => isEffect(action) && action.difference === undefined);
  const names = [...new Set(replayed.map(({ kind, name }) => `${kind} '${name}'`))];
  const diverged = takes.filter(({ diverged }) => diverged).length;
  return [
    names.length > 0 && `the code of ${list(names)}, whose results came from the records`,
    hasInnerCalls && 'the model calls inside steps and tools, such as those of a sub-agent',
    diverged > 0 && `the rest of ${count(diverged, 'case')} after the first action that the record lacks`,
    takes.every(({ score }) => score === undefined) && 'the text of answers and the outputs, which only a score rates',
  ].filter((what) => what !== false);
}

const isComparable = ({ group, diverged, error }: RehearsedTake): boolean =>
  !diverged && error === undefined && group !== 'skipped' && group !== 'failed';

function summaryOf(cases: readonly RehearsedCase[], takeIn: (each: RehearsedCase) => RehearsedTake): RehearsalSummary {
  const count = (isMatch: (take: RehearsedTake) => boolean): number => cases.map(takeIn).filter(isMatch).length;
  const groups = Object.fromEntries(GROUPS.map((name) => [name, count(({ group }) => group === name)]));
  const compared = cases.filter((each) => isComparable(takeIn(each)));
  const rated = compared.filter((each) => takeIn(each).score !== undefined);
  const cost = (takes: readonly Take[]): Amounts => takes.reduce((sum, take) => addAmounts(sum, take.cost), {});
  const mean = (takes: readonly Take[]): number => takes.reduce((sum, { score }) => sum + score!, 0) / takes.length;
  const recordedOf = ({ recorded }: RehearsedCase): Take => recorded;
  return {
    groups: groups as Record<Group, number>,
    diverged: count(({ diverged }) => diverged),
    compared: compared.length,
    cost: { recorded: cost(compared.map(recordedOf)), rehearsed: cost(compared.map(takeIn)) },
    ...(rated.length > 0 && { score: { recorded: mean(rated.map(recordedOf)), rehearsed: mean(rated.map(takeIn)) } }),
  };
}
