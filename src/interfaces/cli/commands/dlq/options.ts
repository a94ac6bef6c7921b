// The filter options that the `muster dlq` commands share, and their conversion into a filter.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { compact } from '../../../../base/objects.js';
import { count } from '../../../../base/wording.js';
import { LETTER_REASONS } from '../../../../core/queue/dead-letters/contract.js';
import { readLabels } from '../../../../core/queue/task/labels.js';
import type { LetterFilter } from '../../../../modules/dead-letters/rules/filter.js';
import { quote, readCount, readDuration, readName, readTaskId, readTenant } from '../../input/option-values.js';
import type { Output } from '../../output/output.js';
import { type Command, collect, type Options, optional, text } from '../../program/command.js';

export function withFilterOptions(command: Command): Command {
  return command
    .option('-c, --capability <name>', "only this capability; 'unknown' selects messages without one")
    .option('--subscription <name>', 'only events of this durable subscription')
    .option('--tenant <name>', 'only tasks of this tenant')
    .option('-r, --reason <reason>', 'only with this reason')
    .option('-f, --fingerprint <digits>', 'only this failure fingerprint, or a prefix of it')
    .option('--since <age>', 'only since this time: a duration such as 2h, or ISO 8601')
    .option('--until <age>', 'only before this time: a duration such as 2h, or ISO 8601')
    .option('--attempts <count>', 'only after at least this many attempts')
    .option(
      '-t, --text <words>',
      'only with these words in the error, agent or message (the first 300 characters, if it is not a task)',
    )
    .option('-l, --label <label>', 'only with this label: name=value, or name; may be repeated', collect)
    .option('--source-id <id>', 'only the work that this message id or idempotency key has started')
    .option('--task <id>', 'only this task')
    .option('--run <id>', 'only tasks of this run')
    .option('-a, --agent <id>', 'only if this agent or instance ran the last attempt')
    .option('--agent-version <version>', 'only if that agent had this version')
    .option('--unreadable', 'only messages that belong to no known task');
}

/** `words`: dead letter or task ids. `now`: the reference time for durations, in ms. */
export function filterOf(words: readonly (string | undefined)[], options: Options, now: number): LetterFilter {
  const ids = words.filter((word) => word !== undefined);
  const given: Record<string, unknown> = {
    ids: ids.length === 0 ? undefined : ids,
    capability: optional(options, 'capability', readName),
    subscription: text(options, 'subscription'),
    tenant: optional(options, 'tenant', readTenant),
    reason: optional(options, 'reason', readReason),
    fingerprint: optional(options, 'fingerprint', readFingerprint),
    since: optional(options, 'since', moment),
    until: optional(options, 'until', moment),
    attempts: optional(options, 'attempts', (value) => readCount(value, '--attempts', 1000)),
    text: text(options, 'text'),
    labels: options.label === undefined ? undefined : readLabels(options.label as string[]),
    sourceId: text(options, 'sourceId'),
    task: optional(options, 'task', readTaskId),
    run: optional(options, 'run', (value) => readTaskId(value).split('.', 1)[0]!),
    agent: text(options, 'agent'),
    version: text(options, 'agentVersion'),
    unreadable: options.unreadable === true ? true : undefined,
  };
  return compact(given);

  function moment(value: string, option: string): number {
    if (/^\d{4}-/.test(value)) {
      const at = Date.parse(value);
      if (!Number.isNaN(at) && /(Z|[+-]\d{2}:\d{2})$/i.test(value)) return at;
      throw InvalidInput(
        option,
        `${quote(value)} is not a valid time; write it with an offset, such as 2026-01-31T12:00:00Z`,
      );
    }
    return now - readDuration(value, option);
  }
}

function readReason(value: string): string {
  if ((LETTER_REASONS as readonly string[]).includes(value)) return value;
  throw InvalidInput('--reason', `${quote(value)} is not a reason; use one of ${LETTER_REASONS.join(', ')}`);
}

function readFingerprint(value: string): string {
  if (/^[0-9a-f]{1,12}$/.test(value)) return value;
  throw InvalidInput(
    '--fingerprint',
    `${quote(value)} is not a fingerprint; write its twelve hex digits, or a prefix, as 'muster dlq groups' shows`,
  );
}

/** Warns if a result omits dead letters that no manager has published or indexed yet. */
export function warnIfIncomplete(output: Output, { coming }: { readonly coming: number }): void {
  if (coming > 0)
    output.note(
      `${count(coming, 'dead letter')} ${coming === 1 ? 'is' : 'are'} not included, since no manager has indexed ${coming === 1 ? 'it' : 'them'} yet. Next: muster doctor`,
    );
}

/** Requires a filter, an id or --all, so that a forgotten filter does not select every dead letter. */
export function requireFilter(filter: LetterFilter, options: Options, what: string): LetterFilter {
  if (options.all === true || Object.keys(filter).length > 0) return filter;
  throw InvalidInput(what, 'no dead letters are selected; give ids, a filter, or --all');
}
