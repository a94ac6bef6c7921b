// `muster release list|show|promote|rollback|move`.

import type { Client } from '../../../../app/client/client.js';
import { InvalidInput } from '../../../../base/errors/errors.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count, list } from '../../../../base/wording.js';
import type { Comparison, MoveReport, Release, Side } from '../../../../modules/automation/releases/contract.js';
import { moveRelease as move } from '../../../../modules/automation/releases/move.js';
import type { Checker } from '../../../../modules/automation/releases/move-fit.js';
import {
  failuresText,
  moveText,
  releaseText,
  replacementsOf,
  rowsOf,
  stayGroups,
} from '../../../../modules/automation/releases/text.js';
import { durationSince } from '../../../../modules/views/why/rules/snapshot.js';
import { perform } from '../../../operations/operation.js';
import {
  listReleases,
  moveRelease,
  promoteRelease,
  rollBackRelease,
  showRelease,
} from '../../../operations/releases.js';
import { type Output, pairs, table } from '../../output/output.js';
import { type Args, type Command, type Options, text } from '../../program/command.js';
import { EXITS } from '../../program/exits.js';
import { NO_FIELD, readGiven } from '../../program/operation-input.js';
import { performs } from '../../program/performs.js';
import { cliCaller } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { findFile } from '../agent/find-file.js';

const MAX_GROUPS = 20;

export const releaseList = performs(listReleases, async ({ output, answer, stores }) => {
  const nowMs = await stores.now();
  const rows = answer.items
    .flatMap(rowsOf)
    .map((each) => [
      each.label,
      each.status,
      String(each.agents),
      String(each.pinned),
      `${durationSince(each.first_seen_at, nowMs)} ago`,
      releaseText(each),
    ]);
  output.result(answer, () =>
    rows.length === 0
      ? 'There are no releases. Start an agent with MUSTER_RELEASE, such as its commit.'
      : table(['release', 'status', 'agents', 'pinned tasks', 'first seen', ''], rows),
  );
});

export const releaseShow = performs(showRelease, ({ output, answer: shown }) => {
  const limits = Object.entries(shown.rollback_if ?? {}).map(
    ([name, value]) => `${name.replaceAll('_', ' ')} ${value}`,
  );
  output.result(shown, () => [
    ...pairs([
      ['release', shown.name],
      ['status', `${shown.status}: ${releaseText(shown)}`],
      ['agents', String(shown.agents)],
      ['pinned tasks', String(shown.pinned)],
      ['capabilities', shown.capabilities.join(', ')],
      ['rollback', limits.join(', ') || undefined],
    ]),
    ...(rowsOf(shown).some(({ status }) => status === 'canary')
      ? ['', ...comparisonLines(shown.name, shown.comparisons)]
      : []),
  ]);
});

function comparisonLines(name: string, comparisons: readonly Comparison[]): readonly string[] {
  if (comparisons.length === 0) return ['No request has finished since the canary began.'];
  const cells = (side: Side): string[] => [
    String(side.requests),
    failuresText(side),
    side.median_ms === undefined ? '-' : formatDuration(side.median_ms),
    Object.entries(side.cost)
      .map(([unit, amount]) => `${Number(amount.toPrecision(3))} ${unit}`)
      .join(', ') || '-',
  ];
  return table(
    ['capability', 'release', 'requests', 'failed', 'median', 'cost per request'],
    comparisons.flatMap(({ capability, against = '(none)', canary, current }) => [
      [capability, name, ...cells(canary)],
      ['', against, ...cells(current)],
    ]),
  );
}

export const releasePromote = performs(promoteRelease, ({ output, answer }) => report(output, answer), {
  readers: {
    maxExtraFailures: 'rollback_if.max_extra_failures',
    maxDurationRatio: 'rollback_if.max_duration_ratio',
    maxCostRatio: 'rollback_if.max_cost_ratio',
    minRequests: 'rollback_if.min_requests',
  },
});

export const releaseRollback = performs(rollBackRelease, async ({ output, answer, client }) =>
  report(output, answer, replacementsOf(await client.releases.list(), answer)),
);

function report(output: Output, release: Release, replacements: readonly Release[] = []): void {
  const { name, status, percent, pinned } = release;
  output.result(release, () =>
    [release, ...replacements].map((each) => `${each.name} (${each.status}): ${releaseText(each)}`),
  );
  if (status === 'canary') output.note(`'muster release show ${name}' compares it with the current release.`);
  else if (status === 'current' && percent < 100)
    output.note('Start an agent of an earlier release, which then takes over.');
  else if (percent === 0 && pinned > 0)
    output.note(
      `It keeps ${count(pinned, 'pinned task')}. 'muster release move ${name}' moves those that fit the current release.`,
    );
}

export function releaseMove(output: Output, _: Args, options: Options, command: Command): Promise<number> {
  const given = readGiven(command, moveRelease, { id: 'ids', code: NO_FIELD, python: NO_FIELD });
  const code = text(options, 'code');
  if (code !== undefined && (given.to === undefined || !code.endsWith('.py')))
    throw InvalidInput(
      '--code',
      'it needs a Python file, and --to with the release of that file. A TypeScript agent checks its own code',
    );
  const file = code === undefined ? undefined : findFile(code);
  return withClient(async (client) => {
    const caller = cliCaller(client);
    const { release, ...rest } = given;
    const done =
      file === undefined
        ? await perform(moveRelease, caller, given)
        : await move(client.instance, release, rest, {
            actor: caller.actor,
            checker: fileChecker(client, file, options),
          });
    output.redactedResult(done, moveLines);
    return Object.keys(done.stayed).length === 0 ? EXITS.ok.code : EXITS.failed.code;
  });
}

const fileChecker = ({ instance }: Client, file: string, options: Options): Checker => ({
  canCheck: () => true,
  async check(_, ids) {
    const { checkPythonFile } = await import('../workflow/python-check.js');
    const { verdictsOf } = await import('../../../../integrations/changes/verdicts.js');
    const python = text(options, 'python');
    return verdictsOf(instance, ids, (source, given) => checkPythonFile(file, source, { ...given, python }));
  },
});

function moveLines(done: MoveReport): string[] {
  const groups = stayGroups(done);
  return [
    ...groups
      .slice(0, MAX_GROUPS)
      .flatMap(({ capability, reason, message, ids }) => [
        `${count(ids.length, 'task')} of ${capability} (${reason}): ${message}`,
        `  ${list(ids)}`,
      ]),
    ...(groups.length > MAX_GROUPS ? [`${count(groups.length - MAX_GROUPS, 'more cause')}; --json lists them.`] : []),
    moveText(done),
  ];
}
