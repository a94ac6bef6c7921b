// The triggers whose events or messages wait, and those that cannot read their queue.
import { count } from '../../../base/wording.js';
import { readBacklogs } from '../../automation/triggers/backlog.js';
import type { TriggerBacklog } from '../../automation/triggers/contract.js';
import { hasEvents } from '../../automation/triggers/rules.js';
import type { StoredTrigger } from '../../automation/triggers/store.js';
import type { Need } from './contract.js';
import type { OverviewReader } from './ports.js';

export interface WaitingTrigger {
  readonly state: TriggerBacklog;
  readonly perMinute: number;
}

export async function readWaitingTriggers(
  { triggers, config, inspectQueues }: OverviewReader,
  all: readonly StoredTrigger[],
  hasBroker: boolean,
): Promise<WaitingTrigger[]> {
  const rates = new Map(all.filter(hasEvents).map(({ spec }) => [spec.name, spec.most_per_minute]));
  const states = await readBacklogs({ triggers, config, inspectQueues: hasBroker ? inspectQueues : undefined }, all);
  return states
    .filter(({ backlog = 0, waiting_for, problem }) => backlog > 0 || (waiting_for ?? problem) !== undefined)
    .map((state) => ({ state, perMinute: rates.get(state.name)! }));
}

export function triggerNeeds({ state, perMinute }: WaitingTrigger): Need[] {
  const { name, backlog = 0, waiting_for: reason, problem } = state;
  const waiting = `${count(backlog, 'message')} ${backlog === 1 ? 'is' : 'are'} waiting`;
  const common = { trigger: name, count: backlog, command: `muster trigger show ${name}` };
  if (problem !== undefined) {
    const title = `Trigger ${name} cannot read its queue${backlog > 0 ? `, ${waiting}` : ''}`;
    return [{ kind: 'trigger_unread', title, detail: problem, ...common }];
  }
  // A trigger that keeps up has a few messages in transit.
  if (reason === undefined && backlog <= perMinute) return [];
  return [
    {
      kind: 'trigger_waiting',
      title: `Trigger ${name} is behind, ${waiting}`,
      ...(reason !== undefined && { detail: reason }),
      note: `They stay in RabbitMQ. The trigger starts at most ${perMinute} per minute, which its most_per_minute sets.`,
      ...common,
    },
  ];
}
