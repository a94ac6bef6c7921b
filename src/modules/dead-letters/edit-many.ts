// Applies one change to many dead letters. Each edit is stored separately, so one that fails does not stop the others.

import { isUtf8 } from 'node:buffer';
import { MusterError } from '../../base/errors/muster-error.js';
import { quoteLongNumbers, readJson } from '../../base/json/parse.js';
import type { DeadLetter } from '../../core/queue/dead-letters/contract.js';
import { LetterBusy } from '../../core/queue/dead-letters/errors.js';
import { checkEdit, type Editable, edit, editableOf } from './edit.js';
import {
  addToJournal,
  journalSubject,
  type LetterDeps,
  type LetterWithBody,
  labelDigestsOf,
  readBodies,
} from './find.js';
import { readingProblem } from './replay-one.js';
import type { LetterFilter } from './rules/filter.js';

export interface EditManyOptions {
  /** Returns the new payload. Throws INVALID_INPUT if the change does not apply. */
  readonly change: (opened: Editable) => unknown;
  /** The filter that has selected the dead letters, for the journal. */
  readonly filter?: LetterFilter;
  readonly force?: string | undefined;
  readonly isDryRun?: boolean;
  readonly signal?: AbortSignal;
  readonly onProgress?: (done: number, of: number) => void;
}

export interface EditResult {
  readonly letter: string;
  readonly outcome: 'edited' | 'unchanged' | 'refused';
  /** Why the edit was refused, or why a replay would still refuse the message. */
  readonly problem?: string;
  /** What a replay does with recorded steps and idempotency keys. */
  readonly notes?: readonly string[];
}

/** Dead letters that the signal has prevented from being edited have no result. */
export async function editMany(
  deps: LetterDeps,
  letters: readonly DeadLetter[],
  options: EditManyOptions,
): Promise<EditResult[]> {
  const results: EditResult[] = [];
  await readBodies(deps, letters, async (found) => {
    if (options.signal?.aborted) return;
    try {
      results.push(await editOne(deps, found, options));
    } catch (error) {
      // An outage would affect all the others too.
      if (!(error instanceof MusterError) || (error.retryable && error.code !== LetterBusy.code)) throw error;
      results.push({ letter: found.letter.id, outcome: 'refused', problem: error.message });
    }
    options.onProgress?.(results.length, letters.length);
  });
  const edited = results.filter(({ outcome }) => outcome === 'edited').map(({ letter }) => letter);
  // Each edit has an entry of its own too.
  if (edited.length <= 1 || options.isDryRun === true) return results;
  const ids = new Set(edited);
  const label_digests = await labelDigestsOf(
    deps,
    letters.filter(({ id }) => ids.has(id)),
  );
  await addToJournal(deps, {
    action: 'letter.edit',
    ...journalSubject(edited, { filter: options.filter ?? {}, label_digests }),
    reason: options.force,
    outcome: `${edited.length} edited`,
  });
  return results;
}

async function editOne(deps: LetterDeps, found: LetterWithBody, options: EditManyOptions): Promise<EditResult> {
  const opened = await editableOf(deps, found);
  if (opened === undefined) throw LetterBusy(found.letter.id);
  const payload = options.change(opened.payload === undefined ? withQuotedNumbers(opened) : opened);
  const { next, isChanged } = await checkEdit(deps, opened, payload, options.force);
  const { notes } =
    options.isDryRun || !isChanged ? { notes: undefined } : await edit(deps, opened, payload, options.force);
  const problem = readingProblem(deps, { ...found, body: next });
  return {
    letter: opened.letter.id,
    outcome: isChanged ? 'edited' : 'unchanged',
    ...(problem !== undefined && { problem }),
    ...(notes !== undefined && { notes }),
  };
}

/** A message that was refused for a long number can only be corrected by quoting that number. */
function withQuotedNumbers(opened: Editable): Editable {
  if (opened.letter.task !== undefined || !isUtf8(opened.body)) return opened;
  const read = readJson(quoteLongNumbers(opened.body.toString()));
  return 'value' in read ? { ...opened, payload: read.value } : opened;
}
