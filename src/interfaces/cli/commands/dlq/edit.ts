// `muster dlq edit`: edits a dead letter's payload in an editor or with options. The edit applies on replay.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { parseJson } from '../../../../base/json/parse.js';
import { loadConfig } from '../../../../base/process/config.js';
import { approveCommand } from '../../../../core/tasks/approvals/command.js';
import {
  applyAssignment,
  applyPatch,
  DeadLetters,
  type Editable,
  type Edited,
} from '../../../../modules/dead-letters/dead-letters.js';
import { readInput, readText } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withClient } from '../../runtime/connections.js';
import type { Args } from './change.js';
import { dlqEditMany } from './edit-many.js';
import { filterOf } from './options.js';

const PACING = ['canary', 'canaryTimeout', 'rate'];

export async function dlqEdit(output: Output, words: Args, options: Options): Promise<number> {
  const ways = ['patch', 'set', 'input'].filter((way) => options[way] !== undefined);
  if (ways.length > 1)
    throw InvalidInput('The edit', `--${ways.join(' and --')} are mutually exclusive; use one of them`);
  if (options.replay !== true && PACING.some((option) => options[option] !== undefined))
    throw InvalidInput('The edit', '--canary, --canary-timeout and --rate apply to the replay; add --replay');
  const change = ways.length === 0 ? undefined : changeOf(options);
  const ids = words.flat().filter((word) => word !== undefined);
  const hasFilter = Object.keys(filterOf([], options, 0)).length > 0;
  const isSingle =
    ids.length === 1 &&
    !hasFilter &&
    ['all', 'dryRun', 'limit', ...PACING].every((option) => options[option] === undefined);
  if (isSingle) return editOne(output, ids[0]!, options, change);
  if (change === undefined)
    throw InvalidInput(
      'The edit',
      'the editor opens one dead letter; give only its id, or use --patch, --set or --input',
    );
  return dlqEditMany(output, ids, options, change);
}

type Change = (opened: Editable) => unknown;

async function editOne(output: Output, id: string, options: Options, change: Change | undefined): Promise<number> {
  const force = text(options, 'force');
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const letter = await deadLetters.show(id);
    const save = (payload: unknown): Promise<Edited> => deadLetters.edit(letter, payload, force);
    const edited = await (change ? save(change(letter)) : editInEditor(output, letter, save));
    const notes = (edited.notes ?? []).map((note) => `Note: ${note}.`);
    if (options.replay !== true) {
      output.result(edited, () => [
        ...notes,
        edited.changed ? `${id} was changed. Next: muster dlq replay ${id}` : `${id} is unchanged`,
      ]);
      return EXITS.ok.code;
    }
    const report = await deadLetters.replay({ filter: { ids: [edited.letter] }, force });
    const next = report.awaiting_approval
      ? `. It needs a new approval: ${approveCommand({ task: letter.letter.task! })}`
      : '';
    output.result({ ...edited, replay: report }, () => [
      ...notes,
      report.redriven === 1
        ? `${id} was changed and replayed${next}`
        : `${id} was changed, but not replayed: ${report.refused[0]?.why ?? 'it no longer exists'}`,
    ]);
    return (report.redriven === 1 ? EXITS.ok : EXITS.conflict).code;
  });
}

/** Reads the option once, since it may come from stdin. */
function changeOf(options: Options): Change {
  const given = text(options, 'patch') ?? text(options, 'input');
  const document = given === undefined ? undefined : readInput(given);
  if (options.patch !== undefined) return ({ payload }) => applyPatch(payload, structuredClone(document));
  if (options.input !== undefined) return () => document;
  const assignments = options.set as readonly string[];
  return ({ payload }) => assignments.reduce((edited, assignment) => applyAssignment(edited, assignment), payload);
}

/** Opens the payload in an editor and saves the result. An invalid file is kept, so that the changes are not lost. */
async function editInEditor(
  output: Output,
  { letter, payload, body }: Editable,
  save: (payload: unknown) => Promise<Edited>,
): Promise<Edited> {
  const editor = loadConfig().EDITOR ?? 'vi';
  const folder = mkdtempSync(join(tmpdir(), 'muster-edit-'));
  const isJson = payload !== undefined;
  const file = join(folder, isJson ? 'payload.json' : 'message.txt');
  let isUnsaved = false;
  try {
    writeFileSync(file, isJson ? `${JSON.stringify(payload, undefined, 2)}\n` : body, { mode: 0o600 });
    const { status, error } = spawnSync('/bin/sh', ['-c', `${editor} "$1"`, 'sh', file], { stdio: 'inherit' });
    if (error !== undefined || status !== 0)
      throw InvalidInput('The editor', `'${editor}' exited with ${error?.message ?? status}; nothing was changed`);
    isUnsaved = true;
    const content = readText(file, 'The payload');
    const edited = await save(isJson ? parseJson(content, 'The payload') : withoutAddedNewline(content, body));
    isUnsaved = false;
    return edited;
  } finally {
    if (isUnsaved) {
      const next = isJson ? `. Next: correct it, then: muster dlq edit ${letter.id} --input @${file}` : '';
      output.note(`Your changes are in ${file}${next}`);
    } else rmSync(folder, { recursive: true, force: true });
  }
}

/** Removes the newline that editors add at the end of a file, unless the original message had one. */
const withoutAddedNewline = (content: string, original: Buffer): string =>
  original.at(-1) === 10 ? content : content.replace(/\r?\n$/, '');
