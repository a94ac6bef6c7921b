// `muster dlq edit` with several ids, filters or --dry-run: applies one change to all selected dead letters.
import { count } from '../../../../base/wording.js';
import { DeadLetters, type Editable } from '../../../../modules/dead-letters/dead-letters.js';
import type { EditResult } from '../../../../modules/dead-letters/edit-many.js';
import { type Output, paint, progressBar } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';
import { listenForInterrupt } from '../../runtime/end-signals.js';
import { exitOf, exitOfNone, MAX_SHOWN, pacingOf, replayProgress, replayText } from './change.js';
import { filterOf, requireFilter, warnIfIncomplete } from './options.js';

export async function dlqEditMany(
  output: Output,
  ids: readonly string[],
  options: Options,
  change: (opened: Editable) => unknown,
): Promise<number> {
  const { limit, ...pacing } = pacingOf(options);
  const force = text(options, 'force');
  const isDryRun = options.dryRun === true;
  const interruption = listenForInterrupt();
  const { signal } = interruption;
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const filter = requireFilter(filterOf(ids, options, instance.ports.clock.now()), options, 'The edit');
    const chosen = await deadLetters.select(filter, limit, { signal });
    const { coming } = deadLetters;
    warnIfIncomplete(output, deadLetters);
    const onProgress = (done: number, of: number) => output.progress(progressBar(done, of, 'dead letters edited'));
    const letters = await deadLetters.editMany(chosen, { change, filter, force, isDryRun, signal, onProgress });
    const ready = letters.filter(({ problem }) => problem === undefined).map(({ letter }) => letter);
    const isReplayed = options.replay === true && !isDryRun && !signal.aborted && ready.length > 0;
    const replay = isReplayed
      ? await deadLetters.replay({
          ...pacing,
          filter: { ids: ready },
          selectedBy: filter,
          isPreselected: (filter.ids ?? filter.task) === undefined,
          force,
          signal,
          onProgress: replayProgress(output),
        })
      : undefined;
    const counts = countsOf(letters);
    output.result({ dry_run: isDryRun, selected: chosen.length, ...counts, letters, replay }, () => [
      ...editText(letters, isDryRun),
      ...(replay === undefined ? [] : replayText(replay)),
    ]);
    if (interruption.isRequested) return EXITS.interrupted.code;
    const exitOfReplay = replay === undefined ? EXITS.ok.code : exitOf(replay, filter, false);
    if (exitOfReplay !== EXITS.ok.code) return exitOfReplay;
    if (coming > 0) return EXITS.failed.code;
    if (chosen.length === 0) return exitOfNone(filter);
    const problems = options.replay === true ? letters.length - ready.length : counts.refused;
    return (problems > 0 && !isDryRun ? EXITS.conflict : EXITS.ok).code;
  });
}

function countsOf(letters: readonly EditResult[]): Record<EditResult['outcome'], number> {
  const counts = { edited: 0, unchanged: 0, refused: 0 };
  for (const { outcome } of letters) counts[outcome] += 1;
  return counts;
}

function editText(letters: readonly EditResult[], isDryRun: boolean): string[] {
  if (letters.length === 0) return ['No dead letters match: nothing was done.'];
  const remarks = letters.flatMap(({ letter, outcome, problem, notes = [] }) => [
    ...(problem === undefined
      ? []
      : [`${paint.yellow(outcome === 'refused' ? 'refused' : 'still invalid')} ${letter}: ${problem}`]),
    ...notes.map((note) => `Note on ${letter}: ${note}.`),
  ]);
  const rest = remarks.length > MAX_SHOWN ? [`... and ${remarks.length - MAX_SHOWN} more, which --json lists`] : [];
  const { edited, unchanged, refused } = countsOf(letters);
  const summary = `${count(edited, 'dead letter')} ${isDryRun ? 'would be ' : ''}edited, ${unchanged} unchanged, ${refused} refused`;
  return [...remarks.slice(0, MAX_SHOWN), ...rest, isDryRun ? `${summary}. Nothing was done.` : summary];
}
