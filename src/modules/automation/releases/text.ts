// Describes a release for people. The CLI and the dashboard share these pure functions.
import { sum } from '../../../base/counts.js';
import type { MoveReport, Release, Side, Stay } from './contract.js';

const tasks = (count: number): string => `${count.toLocaleString('en-US')} ${count === 1 ? 'task' : 'tasks'}`;
const total = (counts: object): number => sum(Object.values(counts));

function roleText({
  status,
  percent,
  agents,
  capabilities,
  current_for: own,
  current_for_tags: tags,
  rolled_back: back,
}: Release): string {
  switch (status) {
    case 'current':
      if (tags !== undefined) return `takes the new work that needs its tags (${tags.join(', ')})`;
      if (percent < 100) return 'takes new work that no other agent could run';
      return own.length === capabilities.length ? 'takes new work' : `takes the new work of ${own.join(', ')}`;
    case 'canary':
      return `takes ${percent}% of new work`;
    case 'standby':
      if (percent === 0 && back === undefined) return 'takes new work once it is promoted';
      return `takes ${percent === 100 ? '' : `${percent}% of `}new work once it has a ready agent`;
    case 'draining':
      return 'finishes its work';
    case 'stranded':
      return 'its work waits for an agent';
    case 'retired':
      return agents > 0 ? 'can be shut down' : 'has no agent and no work';
  }
}

export function releaseText(release: Release): string {
  const { rolled_back: back, percent } = release;
  if (back !== undefined)
    return `${roleText(release)}; rolled back by ${back.by}${back.reason ? `: ${back.reason}` : ''}`;
  return percent === 0 ? `${roleText(release)}; held back` : roleText(release);
}

/** The releases that take over from one that was rolled back. */
export const replacementsOf = (all: readonly Release[], { name, capabilities }: Release): ReleaseRow[] =>
  all
    .filter((other) => other.name !== name)
    .flatMap(rowsOf)
    .filter((other) => {
      const isNext = other.status === 'standby' && other.percent > 0;
      return (isNext ? other.capabilities : other.current_for).some((each) => capabilities.includes(each));
    });

export interface ReleaseRow extends Release {
  readonly label: string;
  /** Selects its service in a command. */
  readonly capability?: string;
}

/** A release, or its services if their states differ. */
export function rowsOf(release: Release): ReleaseRow[] {
  const { name, status, percent, services = [] } = release;
  if (services.every((each) => each.status === status && each.percent === percent))
    return [{ ...release, label: name }];
  return services.map((each) => {
    const [capability, ...more] = each.capabilities;
    return { ...each, capability, label: `${name} (${capability}${more.length > 0 ? ', ...' : ''})` };
  });
}

export function failuresText({ requests, failed, impaired }: Side): string {
  const dead = requests === 0 ? '-' : `${failed} (${Math.round((1000 * failed) / requests) / 10}%)`;
  return impaired ? `${dead}, ${impaired} impaired` : dead;
}

export function moveText({ dry_run: isDry, moved, stayed }: MoveReport): string {
  if (total(moved) + total(stayed) === 0) return 'No task is pinned to this release.';
  const targets = Object.entries(moved).map(([release, count]) => `${tasks(count)} to ${release}`);
  const left = total(stayed);
  const rest = left === 0 ? '' : ` ${tasks(left)} ${isDry ? 'would stay' : left === 1 ? 'stays' : 'stay'}.`;
  return `${isDry ? 'Would move' : 'Moved'} ${targets.join(', ') || 'no task'}.${rest}`;
}

export interface StayGroup extends Omit<Stay, 'id'> {
  readonly ids: string[];
}

/** The listed tasks by cause, most frequent first. */
export function stayGroups({ tasks: listed }: MoveReport): StayGroup[] {
  const groups = new Map<string, StayGroup>();
  for (const { id, capability, reason, message: own } of listed) {
    const message = reason === 'follows' ? 'its parent or workflow stays' : own;
    const key = `${capability} ${reason} ${message}`;
    if (!groups.has(key)) groups.set(key, { capability, reason, message, ids: [] });
    groups.get(key)!.ids.push(id);
  }
  return [...groups.values()].sort((a, b) => b.ids.length - a.ids.length);
}
