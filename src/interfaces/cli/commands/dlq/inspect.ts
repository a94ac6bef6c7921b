// `muster dlq list|groups|stats|show`: shows dead letters. Changes nothing.

import { describeError } from '../../../../base/errors/describe.js';
import { type ErrorRecord, propertyOf } from '../../../../base/errors/record.js';
import { indentedJson } from '../../../../base/json/parse.js';
import { redactBody, redactPayload } from '../../../../base/telemetry/redact.js';
import { systemClock, systemRandom } from '../../../../base/time/clock.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { logsOfFailure } from '../../../../core/data/output/logs/read.js';
import type { TaskLookup } from '../../../../core/queue/task/lookup.js';
import { CODES_WITH_REMEDY, remedyCommand } from '../../../../core/tasks/replay/advice.js';
import { resolveSourceId } from '../../../../core/tasks/source-id.js';
import { type DeadLetter, DeadLetters, type LetterGroup } from '../../../../modules/dead-letters/dead-letters.js';
import type { Notice } from '../../../../modules/dead-letters/notice.js';
import { LetterReader } from '../../../../modules/dead-letters/reader.js';
import { editCommand, needsEdit } from '../../../../modules/dead-letters/rules/advice.js';
import type { LetterFilter } from '../../../../modules/dead-letters/rules/filter.js';
import { capabilitiesOf } from '../../../../modules/dead-letters/rules/groups.js';
import type { Judged } from '../../../../modules/dead-letters/superseded.js';
import { withPaths } from '../../../../modules/views/tree/paths.js';
import { readCount } from '../../input/option-values.js';
import { errorPairs } from '../../output/error-lines.js';
import { lastLinesText } from '../../output/log-lines.js';
import { columns, namedTable, type Output, paint, pairs, table } from '../../output/output.js';
import { type Args, type Options, text } from '../../program/command.js';
import { withClient, withStoresAndBus } from '../../runtime/connections.js';
import { filterOf, warnIfIncomplete } from './options.js';

const MAX_MESSAGES = 5;

export async function dlqList(output: Output, _: Args, options: Options): Promise<void> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', 100_000);
  return withLetters(output, options, async (deadLetters, filter, now, tasks) => {
    const found = await deadLetters.newest(filter, limit + 1);
    const rest = found.length > limit ? (await deadLetters.count(filter)) - limit : 0;
    const judged = await deadLetters.judge(found.slice(0, limit));
    output.redactedResult(await withPaths(tasks, judged, ({ task }) => task), (shown) => {
      if (found.length === 0) return 'No dead letters.';
      const rows = shown.map((letter) => [
        letter.id,
        letter.subscription === undefined ? letter.capability : `subscription ${letter.subscription}`,
        letter.superseded ? `${letter.reason} (superseded)` : letter.reason,
        ago(letter.died_at, now),
        String(letter.attempts),
        letter.fingerprint,
        errorOf(letter),
      ]);
      return [
        ...namedTable(
          ['dead letter', 'capability', 'reason', 'died', 'attempts', 'fingerprint', 'error'],
          rows,
          shown.map(({ path }) => path),
        ).map(fitted),
        ...(rest > 0 ? [`... and ${rest} more: show them with --limit, or group them with 'muster dlq groups'`] : []),
      ];
    });
  });
}

export async function dlqGroups(output: Output, _: Args, options: Options): Promise<void> {
  return withLetters(output, options, async (deadLetters, filter, now) => {
    const groups = await deadLetters.groups(filter);
    const remedies = new Map<string, string | undefined>();
    for (const { fingerprint } of groups.filter(({ code }) => CODES_WITH_REMEDY.includes(code))) {
      const [letter] = await deadLetters.select({ ...filter, fingerprint }, 1);
      remedies.set(fingerprint, letter && remedyOf(letter));
    }
    output.result(groups, () =>
      groups.length === 0
        ? 'No dead letters.'
        : groups.flatMap((group) => groupText(group, now, remedies.get(group.fingerprint))),
    );
  });
}

const remedyOf = ({ task, root, reason, error }: DeadLetter): string | undefined =>
  task === undefined ? undefined : remedyCommand({ task, root, reason, error: error as ErrorRecord });

function groupText(group: LetterGroup, now: number, remedy: string | undefined): string[] {
  const { fingerprint, reason, code, message, first_seen, last_seen, agents, versions, sample, changed } = group;
  const head = `${paint.bold(count(group.count, 'dead letter'))}  ${fingerprint}  ${paint.red(code)}: ${oneLine(message)}`;
  const isWanted = group.superseded !== group.count || group.callers !== undefined;
  const correction = isInputError(reason) ? editCommand(sample, fingerprint, group.count) : remedy;
  const facts = pairs([
    ['  reason', reason],
    ['  superseded', group.superseded === undefined ? undefined : `${group.superseded}, which a replay skips`],
    ['  callers', group.callers === undefined ? undefined : `${group.callers} died of them, and are replayed too`],
    ['  seen', `first ${ago(first_seen, now)} ago, last ${ago(last_seen, now)} ago`],
    ['  capabilities', capabilitiesOf(group).join(', ') || undefined],
    ['  subscriptions', group.subscriptions?.join(', ')],
    [
      '  agents',
      agents.length === 0
        ? undefined
        : `${agents.join(', ')}${versions.length === 0 ? '' : ` (version ${versions.join(', ')})`}`,
    ],
    ['  show', `muster dlq show ${sample}`],
    ['  correct', isWanted ? correction : undefined],
    isWanted
      ? [
          correction === undefined ? '  replay' : '  then replay',
          `muster dlq replay --fingerprint ${fingerprint} --canary 3`,
        ]
      : ['  discard', `muster dlq discard --fingerprint ${fingerprint} --because superseded`],
  ]);
  const messages = group.messages.length < 2 ? [] : group.messages.slice(0, MAX_MESSAGES);
  const variants = messages.map((each) => fitted(`  ${each.count} × ${oneLine(each.message)}`));
  return [fitted(head), ...variants, ...changed.map((what) => `  ${paint.yellow('changed')}  ${what}`), ...facts, ''];
}

/** The input was rejected, so replaying it unchanged would probably fail again. */
const isInputError = (reason: string): boolean => reason === 'invalid_input' || reason === 'malformed';

export async function dlqStats(output: Output, _: Args, options: Options): Promise<void> {
  return withLetters(output, options, async (deadLetters, filter, now) => {
    const stats = await deadLetters.stats(filter);
    output.result(stats, () => {
      const part = (title: string, counts: Readonly<Record<string, number>>): string[] => [
        '',
        ...table(
          [title, 'dead letters'],
          Object.entries(counts).map(([name, n]) => [name, String(n)]),
        ),
      ];
      const span = stats.oldest === undefined ? '' : `, the oldest from ${ago(stats.oldest, now)} ago`;
      return [
        `${count(stats.letters, 'dead letter')} of ${stats.bytes} bytes${span}`,
        ...(stats.letters === 0
          ? []
          : [
              ...part('capability', stats.by_capability),
              ...part('reason', stats.by_reason),
              ...part('age', stats.by_age),
            ]),
      ];
    });
  });
}

export async function dlqShow(output: Output, [id = '']: Args): Promise<void> {
  return withClient(async ({ instance }) => {
    const deadLetters = await DeadLetters.of(instance);
    const opened = await deadLetters.show(id).catch(async (error) => {
      const isUnknown = propertyOf(error, 'code') === 'LETTER_NOT_FOUND';
      const task = isUnknown ? await resolveSourceId(instance.ports.tasks, id, { states: ['dead'] }) : undefined;
      if (task === undefined) throw error;
      return deadLetters.show(task);
    });
    const { letter: stored, body, edits: made } = opened;
    const notice = await deadLetters.notice(opened);
    const notes = notice.notes.length === 0 ? undefined : notice.notes;
    const [letter = stored] = await withPaths(
      instance.ports.tasks,
      await deadLetters.judge([stored]),
      ({ task }) => task,
    );
    const edits = made.map((edit) => ({ ...edit, before: redactBody(edit.before), after: redactBody(edit.after) }));
    const text = body.toString();
    const isText = Buffer.from(text).equals(body);
    const shown = redactBody(text);
    const content = isText ? { body: shown } : { body_base64: body.toString('base64') };
    const { logs } = await logsOfFailure(instance.ports, letter.task);
    const document = { ...(redactPayload(letter) as DeadLetter), edits, notes, logs, ...content };
    output.result(document, () => [
      ...showText(
        letter,
        edits,
        isText ? shown : `${body.length} bytes that are not text; 'muster dlq export' prints them`,
        notice,
      ),
      ...lastLinesText(logs),
    ]);
  });
}

function showText(
  letter: Judged<DeadLetter> & { readonly path?: string },
  edits: readonly { by: string; at: string; before: string; after: string }[],
  body: string,
  { notes, readsInput }: Notice,
): string[] {
  const { error, history } = letter;
  const edit = `muster dlq edit ${letter.id} --replay`;
  const replays = needsEdit(letter) ? edit : `muster dlq replay ${letter.id}${readsInput ? ` | ${edit}` : ''}`;
  return [
    ...pairs([
      ['dead letter', letter.id],
      letter.subscription === undefined ? ['task', letter.task ?? 'unknown'] : ['subscription', letter.subscription],
      ['published as', letter.task === undefined ? letter.published_as?.id : undefined],
      ['name', letter.path],
      ['capability', letter.subscription === undefined ? letter.capability : undefined],
      ['reason', letter.reason],
      ['superseded', letter.superseded?.why],
      ...errorPairs(error),
      ['fingerprint', letter.fingerprint],
      ['died', letter.died_at],
      ['submitted', letter.submitted_at],
      ['attempts', String(letter.attempts)],
      ['redriven before', letter.redriven_before === 0 ? undefined : `${letter.redriven_before} times`],
      [
        'agent',
        letter.agent === undefined
          ? undefined
          : `${letter.agent}${letter.agent_version === undefined ? '' : ` (version ${letter.agent_version})`}`,
      ],
      ['published to', letter.exchange === undefined ? undefined : `${letter.exchange}, key ${letter.routing_key}`],
      ['queue', letter.queue],
      ['trace', letter.traceparent?.split('-')[1]],
    ]),
    ...(error.stack === undefined ? [] : ['', ...error.stack.split('\n').map((line) => paint.dim(line))]),
    ...(history.length === 0
      ? []
      : [
          '',
          ...table(
            ['attempt', 'agent', 'ended', 'error'],
            history.map((past) => [
              String(past.number ?? past.attempt),
              past.agent,
              past.ended_at,
              oneLine(describeError(past.error)),
            ]),
          ),
        ]),
    ...edits.map(({ by, at, before, after }) => `edited by ${by} at ${at}: ${before} became ${after}`),
    '',
    indentedJson(body),
    '',
    ...notes.map((note) => `Note: ${note}.`),
    letter.superseded
      ? `next: muster dlq discard ${letter.id} --because superseded`
      : `next: ${remedyOf(letter) ?? replays} | muster dlq discard ${letter.id} --because WHY`,
  ];
}

async function withLetters(
  output: Output,
  options: Options,
  work: (deadLetters: LetterReader, filter: LetterFilter, now: number, tasks: TaskLookup) => Promise<void>,
): Promise<void> {
  return withStoresAndBus(async (stores, bus) => {
    const now = systemClock.now();
    const prefix = stores.config.MUSTER_PREFIX;
    const deadLetters = new LetterReader({ ...stores, bus, prefix, clock: systemClock, random: systemRandom });
    await work(deadLetters, filterOf([], options, now), now, stores.tasks);
    warnIfIncomplete(output, deadLetters);
  });
}

const errorOf = ({ error }: DeadLetter): string => oneLine(describeError(error));
const oneLine = (words: string): string => words.replace(/\s+/g, ' ').slice(0, 200);
const ago = (at: string, now: number): string => formatDuration(Math.max(0, now - Date.parse(at)));

/** Truncates a line to the terminal width, if stdout is a terminal. */
function fitted(line: string): string {
  return process.stdout.isTTY === true && line.length > columns() + 20 ? `${line.slice(0, columns() - 1)}…` : line;
}
