// Writes and reads the lines of an export: a header, one record per line, and an end line. An export that has its
// header and lacks its end line was interrupted. docs/reference/formats.md specifies them.

import { z } from 'zod';
import { storedLevel } from '../../../base/defaults.js';
import { errorMessage } from '../../../base/errors/record.js';
import { type Clock, isoTime } from '../../../base/time/clock.js';
import { explain, problemsOf } from '../../../base/validation/problems.js';
import { untrusted } from '../../queue/task/untrusted/contract.js';
import { PHASES, STEP_KINDS, type StepKind } from './contract.js';
import { UnreadableExport } from './errors.js';
import type { Entry } from './history.js';
import type { ExportedWorkflow, RecordQuery, RecordSource } from './record.js';
import { type Survey, survey } from './survey.js';

const FORMAT = 1;
const HEADER = 'workflow-export';
export const EXPORT_AGAIN = "create the export again with 'muster workflow export'";

export type ExportLine =
  | { readonly kind: typeof HEADER; readonly format: typeof FORMAT; readonly at: string }
  | ExportedWorkflow
  | { readonly kind: 'end'; readonly workflows: number; readonly survey?: Survey };

export async function* exportLines(source: RecordSource, query: RecordQuery, clock: Clock): AsyncGenerator<ExportLine> {
  yield { kind: HEADER, format: FORMAT, at: isoTime(clock.now()) };
  let workflows = 0;
  const end: { survey?: Survey } = {};
  for await (const record of source(query, (survey) => Object.assign(end, { survey }))) {
    workflows += 1;
    yield record;
  }
  yield { kind: 'end', workflows, ...end };
}

// The schemas allow unknown fields, which later releases may add, and do not look into users' values.
const object = z.looseObject({});
const strings = z.record(z.string(), z.string());
const time = z.iso.datetime({ offset: true });
const common = { format: z.literal(FORMAT), id: z.string().min(1), type: z.string().min(1), phase: z.enum(PHASES) };
const unreadable = z.looseObject({ ...common, started_at: time.optional(), unreadable: z.string() });

/** A replay would take an entry of an unknown kind for the end of a step. */
const OTHER_KINDS: Record<Exclude<Entry['kind'], StepKind>, true> = {
  wait: true,
  message: true,
  answer: true,
  node: true,
  final: true,
  retry: true,
  resume: true,
  begun: true,
  undo: true,
  overtake: true,
  repeat: true,
  reinstate: true,
  restore: true,
  checkpoint: true,
  change: true,
};

const entry = z
  .looseObject({ kind: z.enum([...STEP_KINDS, ...Object.keys(OTHER_KINDS)]), name: z.string().optional() })
  .refine(
    ({ kind, name }) => name !== undefined || !(STEP_KINDS as readonly string[]).includes(kind),
    'a step needs a name',
  );

const record = z.looseObject({
  ...common,
  first_type: z.string().optional(),
  version: z.string().optional(),
  release: z.string().optional(),
  started_at: time,
  input: z.unknown().refine((input) => input !== undefined, 'it is required'),
  labels: strings.optional(),
  tenant: z.string().optional(),
  untrusted: untrusted.optional(),
  defaults: storedLevel.optional(),
  dependencies: object.optional(),
  state: object,
  doing: z.record(z.string(), z.number()),
  entries: z.array(z.looseObject({ at: z.number(), entry })),
  calls: strings.optional(),
  subtasks: z.record(z.string(), z.looseObject({ capability: z.string() })).optional(),
});

export interface ReadRecord {
  readonly record: ExportedWorkflow;
  readonly text: string;
}

/**
 * The records of one or more concatenated exports. Records outside an export are accepted, as a filter such as jq leaves
 * them. Throws INVALID_INPUT.
 */
export async function* recordsOfLines(
  name: string,
  lines: AsyncIterable<string | Error>,
  onSurvey: (survey: Survey) => void,
): AsyncGenerator<ReadRecord> {
  let number = 0;
  /** The line of the header that has no end line yet. */
  let openedAt: number | undefined;
  let isEmpty = true;
  const refuse = (problem: string, next = EXPORT_AGAIN) => UnreadableExport(`${name}, line ${number}`, problem, next);
  const incomplete = () => refuse(`the export that begins at line ${openedAt} has no end line, so it is incomplete`);
  for await (const text of lines) {
    number += 1;
    if (typeof text !== 'string') throw refuse('it is not UTF-8 text, or is too long; save it as UTF-8');
    if (text.trim() === '') continue;
    isEmpty = false;
    const line = parseLine(text, refuse);
    if (line.kind === 'export')
      throw refuse("this is the output of 'muster tenant export'", "use 'muster workflow export --tenant NAME'");
    // The API sends this line when a store fails. With --json, so does the CLI.
    if (line.id === undefined && typeof Object(line.error).message === 'string')
      throw refuse(`the export failed (${Object(line.error).message})`);
    if (typeof line.format === 'number' && line.format > FORMAT)
      throw refuse(`it has format ${line.format}, and this version of Muster reads format ${FORMAT}`, 'upgrade Muster');
    if (line.kind === HEADER) {
      if (openedAt !== undefined) throw incomplete();
      openedAt = number;
    } else if (line.kind === 'end') {
      if (openedAt === undefined) throw refuse('this end line has no header, so the export is incomplete');
      openedAt = undefined;
      const { data, error } = survey.optional().safeParse(line.survey);
      if (error !== undefined) throw refuse('its survey is damaged');
      if (data !== undefined) onSurvey(data);
    } else {
      if (line.format === undefined) throw refuse('it is not a line of a workflow export');
      const { error } = ('unreadable' in line ? unreadable : record).safeParse(line, { error: explain });
      if (error !== undefined) throw refuse(problemsOf(error.issues.slice(0, 3)).join('; '));
      yield { record: line as unknown as ExportedWorkflow, text };
    }
  }
  if (openedAt !== undefined) throw incomplete();
  if (isEmpty)
    throw UnreadableExport(name, 'it is empty, but even an export of no workflows has two lines', EXPORT_AGAIN);
}

function parseLine(text: string, refuse: (problem: string) => Error): Record<string, unknown> {
  try {
    return Object(JSON.parse(text));
  } catch (error) {
    // The parser's message may quote the content.
    const column = /position (\d+)/.exec(errorMessage(error))?.[1];
    const where = column === undefined ? '' : ` (column ${Number(column) + 1})`;
    throw refuse(`it is not one whole JSON document${where}; the file was cut off or reformatted, or is not an export`);
  }
}
