// The remedy for a waiting or failed task: a command, and the equivalent action for user interfaces. Part of why.ts.

import type { ErrorRecord } from '../../../../base/errors/record.js';
import { BUS_ONLY } from '../../../../base/instances.js';
import { quoteInSentence, shellQuote } from '../../../../base/shell-quote.js';
import { RESUMED } from '../../../../core/queue/task/rules/of-workflow.js';
import { APPROVAL, EVENT, INBOX } from '../../../../core/queue/task/rules/reserved-keys.js';
import { offers } from '../../../../core/registry/contract.js';
import { approveCommand } from '../../../../core/tasks/approvals/command.js';
import { forcingCommand, remedyCommand } from '../../../../core/tasks/replay/advice.js';
import type { WhyAction, WhyReason } from '../../tasks/contract.js';
import { shownApproval } from './approval.js';
import { needsManager } from './limited.js';
import type { OpenApproval, StoredTaskSnapshot, WhySnapshot } from './snapshot.js';

interface Help {
  readonly hint?: string;
  readonly action?: WhyAction;
}

export function helpFor(reason: WhyReason, snapshot: WhySnapshot): Help {
  const { task } = snapshot;
  if (snapshot.whereabouts === 'unread' && snapshot.managers === 0) return startManager();
  if (task !== undefined && task.retired_by === task.id)
    return { hint: `muster dlq list --capability ${task.capability}` };
  if (task?.retired_by !== undefined) return { hint: `muster workflow show ${task.retired_by}` };
  if (snapshot.superseded !== undefined) return { hint: `muster task tree ${snapshot.id}` };
  if (snapshot.mark !== undefined) return reason === 'cancelling' && snapshot.managers === 0 ? startManager() : {};
  const help = task === undefined ? {} : (HELP[reason]?.({ ...snapshot, task }) ?? {});
  return help.hint === undefined ? helpOpenApproval(snapshot) : help;
}

/** A descendant's approval has no action, which an interface would present as one on the explained task. */
function helpOpenApproval({ id, openApproval }: WhySnapshot): Help {
  if (openApproval === undefined) return {};
  return openApproval.task === id ? approve(openApproval) : { hint: approveCommand(openApproval) };
}

function approve(approval: OpenApproval): Help {
  const { task, key, question } = approval;
  const action = { do: 'approve', task, key, ...(question !== undefined && { question }) } as const;
  return { hint: approveCommand(approval), action };
}

const startManager = (): Help => ({ hint: 'muster manager', action: { do: 'start_manager' } });
const replay = (letter: string): Help => ({ hint: `muster dlq replay ${letter}`, action: { do: 'replay', letter } });
function replayTask({ task, awaitsSuperseded }: StoredTaskSnapshot): Help {
  const { id, root, reason } = task;
  const error = task.error as ErrorRecord | undefined;
  const hint = remedyCommand({ task: id, root, reason, error });
  // An interface offers the replay beside its own means of raising a budget or editing an input.
  if (hint !== undefined) return error?.code === 'FAILURE_IS_FINAL' ? { hint } : { ...replay(id), hint };
  // The first failure may have had another cause, which a replay shows without any risk.
  return awaitsSuperseded && (task.deaths ?? 1) > 1
    ? { hint: `${forcingCommand(task.id)} --dry-run` }
    : replay(task.id);
}
const undrain = (agent: string): Help => ({
  hint: `muster agent drain ${agent} --undo`,
  action: { do: 'undrain', agent },
});

const HELP: Readonly<Partial<Record<WhyReason, (snapshot: StoredTaskSnapshot) => Help>>> = {
  blocked_on_dependencies: ({ dependencies: [first] }) =>
    first === undefined ? {} : { hint: `muster task why ${first.id}` },
  blocked_on_approval: ({ task }) => approve({ task: task.id, key: APPROVAL }),
  blocked_on_replaced: ({ replaced }) => (replaced === undefined ? {} : { hint: `muster task why ${replaced.id}` }),
  blocked_on_order: ({ order }) => (order === undefined ? {} : { hint: `muster task why ${order.head.id}` }),
  suspended: helpSuspended,
  limited: helpLimited,
  no_agent_offers: ({ task }) => ({ hint: task.pinned ? 'muster release list' : 'muster agent list' }),
  agents_draining({ agents, task }) {
    const draining = agents.find((one) => one.draining && offers(one, task.capability));
    return draining === undefined ? {} : undrain(draining.agent_id);
  },
  assigned_agent_draining: ({ task }) => undrain(task.assigned_to!),
  capability_paused: ({ task: { capability } }) => ({
    hint: `muster queue resume ${capability}`,
    action: { do: 'resume', capability },
  }),
  breaker_open: helpBreaker,
  broker_unreachable: () => ({ hint: 'muster doctor' }),
  no_manager: startManager,
  running_alone: startManager,
  running_silent: ({ task, agents }) =>
    task.agent?.startsWith(BUS_ONLY) === true && agents.every(({ instance }) => instance !== task.agent)
      ? { hint: 'muster audit --repair' }
      : {},
  attempts_exhausted: replayTask,
  not_retryable: replayTask,
  invalid_input: replayTask,
  deadline: replayTask,
  timeout: replayTask,
  agents_lost: replayTask,
  delivery_limit: replayTask,
  dependency_failed: helpFailedDependency,
};

/** Only the task that started the chain of failures has a dead letter. */
function helpFailedDependency({ origin, originNeedsRemedy, dependencies }: StoredTaskSnapshot): Help {
  const first = origin ?? dependencies.find(({ status }) => status === 'dead');
  if (first?.status !== 'dead') return {};
  // Its own explanation names the remedy.
  return originNeedsRemedy ? { ...replay(first.id), hint: `muster task why ${first.id}` } : replay(first.id);
}

function helpSuspended(snapshot: StoredTaskSnapshot): Help {
  const { task, tenantBudget } = snapshot;
  if (tenantBudget !== undefined) return { hint: `muster tenant show ${task.tenant}` };
  const approval = shownApproval(snapshot);
  if (approval !== undefined)
    return approval.task === task.id ? approve(approval) : { hint: `muster task why ${approval.task}` };
  const event = task.waiting_for.find((target) => target.startsWith(`${EVENT}:`));
  if (event !== undefined) return { hint: eventCommand(task.id, event.slice(EVENT.length + 1)) };
  const inbox = task.waiting_for.find((target) => target.startsWith(`${INBOX}:`));
  if (inbox !== undefined) return { hint: inboxCommand(task.id, inbox.slice(INBOX.length + 1)) };
  const handoff = task.waiting_for.find((target) => target.startsWith('#handoff:'));
  if (handoff === undefined) return {};
  const id = `${task.id}:${handoff.slice('#handoff:'.length)}`;
  return { hint: `muster handoff list --task ${task.id}`, action: { do: 'answer_handoff', handoff: id } };
}

/** The command that sends the event a workflow is waiting for, or resumes a paused workflow. */
export function eventCommand(task: string, event: string): string {
  if (event.startsWith(RESUMED)) return `muster workflow resume ${task}`;
  return `muster workflow send ${task} ${quoteInSentence(event)}`;
}

export const inboxCommand = (task: string, inbox: string): string =>
  `muster workflow post ${task} --inbox ${quoteInSentence(inbox)} --data JSON`;

function helpLimited({ task, limited, locks = [], managers }: StoredTaskSnapshot): Help {
  if (limited === undefined && task.locks !== undefined) {
    const [held] = locks;
    if (held !== undefined) return { hint: `muster lock show ${shellQuote(held.lock)}` };
    return managers === 0 ? startManager() : {};
  }
  if (limited === undefined) return {};
  const { seen } = limited;
  return needsManager(seen) && managers === 0 ? startManager() : { hint: `muster limit show ${shellQuote(seen.key)}` };
}

function helpBreaker({ breaker }: StoredTaskSnapshot): Help {
  if (breaker === undefined) return { hint: 'muster breaker list' };
  const { name } = breaker;
  return {
    hint: `muster breaker close ${shellQuote(name)} --reason TEXT`,
    action: { do: 'close_breaker', breaker: name },
  };
}
