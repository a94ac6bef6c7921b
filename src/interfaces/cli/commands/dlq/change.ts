// `muster dlq replay|discard|export|import|rebuild`. On Ctrl-C, replay and import stop cleanly and print a report.

import { closeSync, writeSync } from 'node:fs';
import { storeReader } from '../../../../app/stores.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { currentActor } from '../../../../core/journal/actor.js';
import { approveCommand } from '../../../../core/tasks/approvals/command.js';
import {
  DeadLetters,
  type Imported,
  type LetterFilter,
  type PlannedLetter,
  plannedJson,
  type ReplayOptions,
  type ReplayReport,
} from '../../../../modules/dead-letters/dead-letters.js';
import { beginReplay } from '../../../../modules/dead-letters/replays/begin.js';
import { Holds } from '../../../../modules/views/why/replay-holds.js';
import { chunksOf, readCount, readDuration, readName } from '../../input/option-values.js';
import { openForWriting } from '../../output/file.js';
import { type Output, paint, printableJson, progressBar, write } from '../../output/output.js';
import { type Options, optional, text } from '../../program/command.js';
import { EXITS, exitOfCode } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';
import { listenForInterrupt } from '../../runtime/end-signals.js';
import { filterOf, requireFilter, warnIfIncomplete } from './options.js';

export type Args = readonly (string | readonly string[] | undefined)[];
const MAX_COUNT = 10_000_000;
export const MAX_SHOWN = 20;
/** An export updates its progress every this many dead letters. */
const PROGRESS_LETTERS = 100;
const idsOf = ([ids]: Args): readonly string[] => (Array.isArray(ids) ? ids : []);
const readNumber = (typed: string, flag: string): number => readCount(typed, flag, MAX_COUNT);

export function pacingOf(options: Options): Pick<ReplayOptions, 'limit' | 'rate' | 'canary' | 'canaryTimeoutMs'> {
  const number = (option: string) => optional(options, option, readNumber);
  const timeout = text(options, 'canaryTimeout');
  return {
    limit: number('limit'),
    rate: number('rate'),
    canary: number('canary'),
    ...(timeout === undefined ? {} : { canaryTimeoutMs: readDuration(timeout, '--canary-timeout') }),
  };
}

export const replayProgress =
  (output: Output): ReplayOptions['onProgress'] =>
  ({ step, done, refused, of }) =>
    output.progress(
      step === 'arriving'
        ? progressBar(done, of, 'waiting for dead letters to be indexed')
        : progressBar(done + refused, of, `${step}: ${done} redriven, ${refused} refused`),
    );

export async function dlqReplay(output: Output, words: Args, options: Options): Promise<number> {
  const pacing = pacingOf(options);
  const [capability, agent] = [text(options, 'toCapability'), text(options, 'toAgent')];
  const to = {
    ...(capability === undefined ? {} : { capability: readName(capability, '--to-capability') }),
    ...(agent === undefined ? {} : { agent: readName(agent, '--to-agent') }),
    ...(options.currentRelease === true && { current_release: true }),
  };
  const force = text(options, 'force');
  if (options.withSuperseded === true && force === undefined)
    throw InvalidInput('--with-superseded', 'it may repeat work that a task has done in another way; add --force WHY');
  const interruption = listenForInterrupt();
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const filter = requireFilter(filterOf(idsOf(words), options, instance.ports.clock.now()), options, 'The replay');
    const asked: ReplayOptions = {
      filter,
      ...pacing,
      ...(Object.keys(to).length === 0 ? {} : { to }),
      force,
      signal: interruption.signal,
      onProgress: replayProgress(output),
    };
    const replay = options.withSuperseded === true ? await deadLetters.withSuperseded(asked) : asked;
    if (options.dryRun === true) {
      const plan = await deadLetters.plan(replay);
      warnIfIncomplete(output, deadLetters);
      return printPlan(output, plan, filter);
    }
    if (options.background === true) {
      const id = await beginReplay(instance, replay, currentActor(instance.config));
      output.result({ id }, () => id);
      return EXITS.ok.code;
    }
    const holds = new Holds();
    const report = await deadLetters.replay({ ...replay, onReplayed: holds.add });
    const held = report.stopped === 'unreachable' ? [] : await holds.describe(storeReader(instance));
    output.result(report, () => [...held.map((why) => `${paint.yellow('held')} ${why}`), ...replayText(report)]);
    warnIfIncomplete(output, deadLetters);
    return exitOf(report, filter, interruption.isRequested);
  });
}

type Replayed = ReplayReport & { readonly coming: number };

export function exitOf(
  { stopped, refused, selected, coming }: Replayed,
  filter: LetterFilter,
  interrupted: boolean,
): number {
  if (interrupted) return EXITS.interrupted.code;
  if (stopped === 'unreachable') return EXITS.unreachable.code;
  if (stopped !== undefined) return EXITS.failed.code;
  if (coming > 0) return EXITS.failed.code;
  if (selected === 0) return exitOfNone(filter);
  return (refused.length > 0 ? EXITS.conflict : EXITS.ok).code;
}

/** The exit code if nothing matches: a failure only if a dead letter or task was named. */
export const exitOfNone = ({ ids, task }: LetterFilter): number =>
  (ids === undefined && task === undefined ? EXITS.ok : EXITS.notFound).code;

function printPlan(output: Output, plan: readonly PlannedLetter[], filter: LetterFilter): number {
  const lines = plan.map(plannedJson);
  const refused = lines.filter(({ deed }) => deed === 'refuse').length;
  output.result(lines, () => [
    ...lines.map(({ letter, deed, says, notes }) => {
      const mark = deed === 'refuse' ? paint.red('refused ') : paint.green(deed.padEnd(8));
      return `${mark}  ${letter}  ${[says, ...notes].join('; ')}`;
    }),
    lines.length === 0
      ? 'No dead letters match: nothing would be done.'
      : `${lines.length - refused} would be replayed, ${refused} refused. Nothing was done.`,
  ]);
  return lines.length === 0 ? exitOfNone(filter) : EXITS.ok.code;
}

function nextStep({ stopped, canary }: ReplayReport): string {
  if (stopped !== 'canary') return 'run it again for the rest';
  if (canary === undefined) return "remove the cause of the refusals; 'muster dlq edit' takes the same filters";
  if (canary.failed === 0)
    return "find out with 'muster status' why the canaries have not finished, or allow more time with --canary-timeout";
  return canary.completed === 0
    ? "the rest would probably fail too, so fix the cause that 'muster dlq groups' shows before you replay again"
    : "some canaries completed, so the rest may complete too. See with 'muster dlq groups' why the others died, and replay again without --canary, or with a filter that leaves them out";
}

export function replayText(report: ReplayReport): string[] {
  const { selected, superseded, awaiting_approval, redriven, refused, left, stopped, why, canary, duration_ms } =
    report;
  const skipped = superseded ? [`${count(superseded, 'superseded dead letter')} skipped: see 'muster dlq list'`] : [];
  if (selected === 0) return superseded ? skipped : ['No dead letters match: nothing was done.'];
  const waiting = awaiting_approval
    ? [`${count(awaiting_approval, 'changed task')} must be approved again with '${approveCommand({ task: 'ID' })}'`]
    : [];
  const shown = refused
    .slice(0, MAX_SHOWN)
    .map(({ letter, code, why: because }) => `${paint.yellow('refused')} ${letter} (${code}): ${because}`);
  const rest = refused.length > shown.length ? [`... and ${refused.length - shown.length} more refused`] : [];
  const canaries =
    canary === undefined
      ? []
      : [`canary: ${canary.completed} completed, ${canary.failed} died, ${canary.undecided} unfinished`];
  const interrupted =
    stopped === undefined
      ? []
      : [`${paint.red('stopped')} (${stopped})${why === undefined ? '' : `: ${why}`}. Next: ${nextStep(report)}`];
  const summary = `${count(redriven, 'dead letter')} redriven, ${refused.length} refused, ${left} left, in ${formatDuration(duration_ms)}`;
  if (superseded && redriven > 0)
    skipped.push("If a task fails again for lack of them, 'muster task why ID' shows how to replay both");
  return [...shown, ...rest, ...skipped, ...waiting, ...canaries, ...interrupted, summary];
}

export async function dlqDiscard(output: Output, words: Args, options: Options): Promise<number> {
  const reason = text(options, 'because') ?? '';
  const limit = optional(options, 'limit', readNumber);
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const filter = requireFilter(filterOf(idsOf(words), options, instance.ports.clock.now()), options, 'The discard');
    const { discarded, coming } = await deadLetters.discard(filter, reason, limit);
    warnIfIncomplete(output, deadLetters);
    output.result({ discarded, coming }, () =>
      discarded.length === 0
        ? 'No dead letters match: nothing was done.'
        : `${count(discarded.length, 'dead letter')} discarded: ${reason}`,
    );
    if (coming > 0) return EXITS.failed.code;
    return discarded.length === 0 ? exitOfNone(filter) : EXITS.ok.code;
  });
}

export async function dlqExport(output: Output, words: Args, options: Options): Promise<number> {
  const file = text(options, 'output');
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const filter = filterOf(idsOf(words), options, instance.ports.clock.now());
    const to = file === undefined ? undefined : openForWriting(file);
    let at = 0;
    const counts = await deadLetters.export(filter, (line, of) => {
      if (at++ % PROGRESS_LETTERS === 0) output.progress(progressBar(at, of, 'dead letters exported'));
      const text = `${printableJson(line)}\n`;
      if (to === undefined) write(1, text);
      else writeSync(to, text);
    });
    if (to !== undefined) closeSync(to);
    warnIfIncomplete(output, deadLetters);
    if (counts.missing > 0)
      output.note(
        `${count(counts.missing, 'dead letter')} omitted, because the messages are not currently in the queue. Next: export again`,
      );
    const summary = `${count(counts.exported, 'dead letter')} exported`;
    if (file !== undefined) output.result({ ...counts, file }, () => `${summary} to ${file}`);
    else output.note(summary);
    return (counts.missing + deadLetters.coming > 0 ? EXITS.failed : EXITS.ok).code;
  });
}

export async function dlqImport(output: Output, [file]: Args): Promise<number> {
  const interruption = listenForInterrupt();
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const report = await deadLetters.import(chunksOf(String(file), interruption.signal), interruption.signal);
    output.result(report, () => importText(report));
    if (interruption.isRequested) return EXITS.interrupted.code;
    const { stopped, bad, refused } = report;
    const exit = stopped === undefined ? EXITS.ok.code : exitOfCode(stopped.code);
    // The usage exit code implies that nothing was done, which is not true here.
    if (exit !== EXITS.ok.code && exit !== EXITS.usage.code) return exit;
    return (bad.length > 0 || stopped !== undefined ? EXITS.failed : refused.length > 0 ? EXITS.conflict : EXITS.ok)
      .code;
  });
}

function importText({ imported, known, corrected, refused, bad, stopped }: Imported): string[] {
  const left = bad
    .slice(0, MAX_SHOWN)
    .map(({ line, code, why }) => `${paint.yellow('skipped')} line ${line} (${code}): ${why}`);
  const rest = bad.length > left.length ? [`... and ${bad.length - left.length} more lines skipped`] : [];
  const ended =
    stopped === undefined ? [] : [`${paint.red('stopped')} at line ${stopped.line} (${stopped.code}): ${stopped.why}`];
  const again =
    left.length + ended.length === 0
      ? []
      : ['Next: correct this and import the whole file again. Existing dead letters are not imported twice.'];
  const counts = `${imported} imported, ${known} already existed, ${refused.length} refused because their tasks were redriven or erased after the export`;
  const edited = corrected ? [`${count(corrected, 'correction')} stored for the next replay`] : [];
  return [...left, ...rest, ...ended, counts, ...edited, ...again];
}

export async function dlqRebuild(output: Output, _: Args, options: Options): Promise<void> {
  const given = options.capability;
  const capabilities = (Array.isArray(given) ? given : []).map((name) => readName(name, '--capability'));
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const swept = await deadLetters.rebuild(capabilities, (queue, seen) =>
      output.progress(`${queue}: ${seen} dead letters read`),
    );
    output.result(swept, () =>
      Object.entries(swept).map(
        ([queue, { seen, indexed, taken, incomplete }]) =>
          `${queue}: ${seen} dead letters; ${indexed} added to the index, ${taken} already handled and removed${incomplete ? '. Another program read the queue at the same time. Next: run this again' : ''}`,
      ),
    );
  });
}
