// `muster status`: problems that need attention, the commands that fix them, and the fleet's load.

import { sum } from '../../../../base/counts.js';
import { formatDuration } from '../../../../base/time/duration.js';
import { count } from '../../../../base/wording.js';
import { APPROXIMATE_COUNTS } from '../../../../core/policies/backlog/store.js';
import type { CapabilityState, Need, Overview } from '../../../../modules/views/overview/contract.js';
import { fleetLine, versionsLine } from '../../../../modules/views/overview/fleet-line.js';
import { msSince } from '../../../../modules/views/why/rules/snapshot.js';
import { showOverview } from '../../../operations/overview.js';
import { andLimited } from '../../output/limited.js';
import { type Output, paint, painted, table } from '../../output/output.js';
import { invoke } from '../../runtime/caller.js';
import { subscriptionTable } from '../subscription/table.js';

export async function status(output: Output): Promise<void> {
  const seen = await invoke(showOverview, {});
  output.result(seen, () => linesOf(seen));
}

function linesOf(seen: Overview): string[] {
  const { total, needs, more, capabilities, idle } = seen;
  const left = sum(Object.values(more));
  return [
    total === 0 ? 'Nothing needs attention.' : `${count(total, 'item')} ${total === 1 ? 'needs' : 'need'} attention.`,
    fleetLine(seen),
    ...(seen.counts_are_approximate ? [APPROXIMATE_COUNTS] : []),
    ...outboxLines(seen),
    ...triggerLines(seen),
    ...needs.flatMap((need) => ['', ...needLines(need, Date.parse(seen.at))]),
    ...(left === 0 ? [] : ['', `${left} more are not shown.`]),
    ...(capabilities.length === 0 ? [] : ['', ...capabilityTable(capabilities, Date.parse(seen.at))]),
    ...(idle.length === 0 ? [] : ['', `Idle: ${idle.join(', ')}`]),
    ...(seen.subscriptions === undefined ? [] : ['', ...subscriptionTable(seen.subscriptions)]),
    ...(seen.versions === undefined ? [] : ['', versionsLine(seen)]),
  ];
}

function outboxLines({ outbox }: Overview): string[] {
  if (outbox === undefined) return [];
  if (outbox.rows === 0) return ['The outbox is empty.'];
  return [`The outbox has ${count(outbox.rows, 'row')}, and its lag is ${formatDuration(outbox.lag_ms)}.`];
}

/** A trigger that needs attention has its own item. */
function triggerLines({ triggers = [], needs }: Overview): string[] {
  return triggers
    .filter(({ name }) => !needs.some(({ trigger }) => trigger === name))
    .map(({ name, backlog = 0 }) => `Trigger ${name} has ${count(backlog, 'message')} in its queue.`);
}

function needLines({ kind, title, detail, note, since, last_at, until, command }: Need, nowMs: number): string[] {
  const ago = (at: string): string => `${formatDuration(msSince(at, nowMs))} ago`;
  const times = [
    ...(last_at === undefined
      ? since === undefined
        ? []
        : [`For ${formatDuration(msSince(since, nowMs))}.`]
      : [`Last ${ago(last_at)}.`]),
    ...(until === undefined ? [] : [`Ends in ${formatDuration(Math.max(0, Date.parse(until) - nowMs))}.`]),
  ];
  const rest = [...times, ...(note === undefined ? [] : [note])].join(' ');
  const isBad = kind === 'server_away' || kind === 'no_manager' || kind === 'failures';
  return [
    isBad ? paint.red(title) : paint.yellow(title),
    ...(detail === undefined ? [] : [`  ${detail.replace(/\s+/g, ' ')}`]),
    ...(rest === '' ? [] : [`  ${rest}`]),
    `  ${paint.dim('$')} ${command}`,
  ];
}

function capabilityTable(capabilities: readonly CapabilityState[], nowMs: number): string[] {
  const rows = capabilities.map((one) => [
    one.capability,
    `${one.waiting}${one.waiting_is_more === true ? '+' : ''}${andLimited(one)}`,
    String(one.busy),
    String(one.slots),
    String(one.agents),
    String(sum(one.completed)),
    String(sum(one.dead)),
    String(one.last_minute),
    one.typical_ms === undefined ? '-' : formatDuration(one.typical_ms),
    one.waiting_since === undefined ? '-' : formatDuration(msSince(one.waiting_since, nowMs)),
    one.paused ? painted('paused') : '',
  ]);
  const titles = ['capability', 'waiting', 'running', 'slots', 'agents', 'finished in 20 min', 'failed', 'last min'];
  return table([...titles, 'typical time', 'longest wait', ''], rows);
}
