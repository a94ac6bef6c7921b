// `muster journal`: shows manual changes with their actor, time and reason.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { isDecision, ownerOf } from '../../../../core/journal/decisions.js';
import { extentText, isBulk } from '../../../../core/journal/extent.js';
import { entriesAfter, lastEntries } from '../../../../core/journal/search.js';
import { ENTRY_SOURCES, type JournalEntry, type JournalFilter } from '../../../../core/journal/store.js';
import { labelsText, readLabels } from '../../../../core/queue/task/labels.js';
import { readCount, readPastTime } from '../../input/option-values.js';
import { type Output, paint, table } from '../../output/output.js';
import { type Args, type Options, optional, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { withRedis } from '../../runtime/connections.js';
import { listenForInterrupt } from '../../runtime/end-signals.js';

/** The polling interval of --follow. */
const POLL_MS = 500;

export async function journal(output: Output, _: Args, options: Options): Promise<number> {
  const limit = readCount(text(options, 'limit') ?? '50', '--limit', 100_000);
  const filter = filterOf(options);
  return withRedis(async ({ journal: store }) => {
    const entries = await lastEntries(store, filter, limit);
    if (options.follow !== true) {
      output.result(entries, () =>
        entries.length === 0
          ? 'No matching journal entries.'
          : table(['time', 'actor', 'action', 'object', 'outcome', 'changed', 'reason'], entries.map(row)),
      );
      return EXITS.ok.code;
    }
    const interruption = listenForInterrupt();
    const print = (some: readonly JournalEntry[]): void => {
      for (const entry of some) output.item(entry, () => row(entry).join('  '));
    };
    print(entries);
    let last = entries.at(-1)?.id ?? '0-0';
    while (!interruption.isRequested) {
      const { entries: more, upTo } = await entriesAfter(store, filter, last, 1000);
      print(more);
      last = upTo;
      await new Promise((resolve) => setTimeout(resolve, POLL_MS));
    }
    return interruption.exitCode;
  });
}

function filterOf(options: Options): JournalFilter {
  const given = text(options, 'of') ?? 'operators';
  const of = ENTRY_SOURCES.find((source) => source === given);
  if (of === undefined) throw InvalidInput('--of', `'${given}' is not one of ${ENTRY_SOURCES.join(', ')}`);
  const readTime = (typed: string, flag: string): number => readPastTime(typed, flag, Date.now()).getTime();
  return {
    actor: text(options, 'actor'),
    action: text(options, 'action'),
    object: text(options, 'object'),
    of,
    since: optional(options, 'since', readTime),
    until: optional(options, 'until', readTime),
    tenant: text(options, 'tenant'),
    labels: readLabels(options.label as string[] | undefined),
  };
}

function row(entry: JournalEntry & { readonly actor_label?: string }): string[] {
  const { at, actor, actor_label: label, action, object, outcome, details, reason } = entry;
  const who = label === undefined ? actor : `${label} (${actor})`;
  return [
    paint.dim(at),
    who,
    action,
    object,
    outcome,
    isBulk(entry) ? extentText(entry) : changeText(isDecision(entry) ? summaryOf(entry) : (details ?? {})),
    reason ?? '',
  ];
}

type Details = NonNullable<JournalEntry['details']>;
const MAX_CHANGE_LENGTH = 100;

/** What was decided, and for whom. */
function summaryOf(decision: JournalEntry): Details {
  const { question, key, capability, input, limits } = decision.details ?? {};
  const { tenant, labels } = ownerOf(decision);
  const subject = question === undefined ? { key, capability, input, limits } : { question };
  const fields = Object.entries({ ...subject, tenant, labels: labels && labelsText(labels) });
  return Object.fromEntries(fields.filter(([, value]) => value !== undefined));
}

/** The changed fields, such as 'concurrency 5 -> 10', or other details. May be truncated; --json prints everything. */
function changeText({ before, after, changes, actor_label: _, label_digests: __, ...rest }: Details): string {
  // The edit of a dead letter records two digests.
  const fieldsOf = (state: unknown) => (typeof state === 'string' ? { body: state } : (state as Details | undefined));
  const [old = {}, now = {}]: (Details | undefined)[] = [before, after].map(fieldsOf);
  const differing = [...new Set([...Object.keys(old), ...Object.keys(now)])].map(
    (name) => `${name} ${valueText(old[name])} -> ${valueText(now[name])}`,
  );
  const lines = Array.isArray(changes) ? (changes as { what: string }[]).map(({ what }) => what) : [];
  const others = Object.entries(rest).map(([name, value]) => `${name} ${valueText(value)}`);
  const text = [...differing, ...lines, ...others].join(', ').replace(/\s+/g, ' ');
  return text.length <= MAX_CHANGE_LENGTH ? text : `${text.slice(0, MAX_CHANGE_LENGTH - 3)}...`;
}

function valueText(value: unknown): string {
  if (value === undefined) return '-';
  return Array.isArray(value)
    ? value.map(valueText).join(' ')
    : typeof value === 'string'
      ? value
      : JSON.stringify(value);
}
