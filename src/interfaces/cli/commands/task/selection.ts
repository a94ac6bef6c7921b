// Reads the filters that `muster task list` and the repairs share.

import { InvalidInput } from '../../../../base/errors/errors.js';
import { systemClock } from '../../../../base/time/clock.js';
import { STATE_NAMES, statesNamed } from '../../../../core/tasks/rules/state-names.js';
import type { TaskSelection } from '../../../operations/backlog.js';
import { quote, readName, readPastTime, readTaskId, readTenant } from '../../input/option-values.js';
import { type Options, optional, text } from '../../program/command.js';

/** Throws INVALID_INPUT before a connection is needed. The result resolves ages, such as 2h, with the store's time. */
export function readSelection(options: Options): (nowMs: number) => TaskSelection {
  const words = ([options.state ?? [], options.status ?? []].flat() as string[]).flatMap((given) => given.split(','));
  const states = [...new Set(words.flatMap(statesNamed))];
  const wrong = words.find((word) => statesNamed(word).length === 0);
  if (wrong !== undefined)
    throw InvalidInput('--state', `${quote(wrong)} is not a state; use one of ${STATE_NAMES.join(', ')}`);
  const [run, root, parent] = ['run', 'root', 'parent'].map((option) => optional(options, option, readTaskId));
  const selection = {
    state: states.length === 0 ? undefined : states,
    capability: optional(options, 'capability', readName),
    id: (options.id as string[] | undefined)?.map((id) => readTaskId(id)),
    source_id: text(options, 'sourceId'),
    run,
    root,
    parent,
    label: options.label as string[] | undefined,
    tenant: readTenant(text(options, 'tenant')),
    agent: text(options, 'agent'),
    assigned_to: text(options, 'assignedTo'),
    pinned_to: text(options, 'pinnedTo'),
    requires: options.requires as string[] | undefined,
    text: text(options, 'search'),
  };
  return (nowMs) => {
    const time = (typed: string, flag: string): string => readPastTime(typed, flag, nowMs).toISOString();
    return { ...selection, since: optional(options, 'since', time), until: optional(options, 'until', time) };
  };
}

export const hasFilter = (options: Options): boolean =>
  options.all === true || Object.values(readSelection(options)(systemClock.now())).some((value) => value !== undefined);
