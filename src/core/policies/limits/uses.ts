// The limits that a task names, and the string in which its record stores them: 'customer:Acme,openai=1200'.

/** A limit that a task names. The task holds one slot and spends `weight` tokens of the rate. */
export interface LimitUse {
  readonly key: string;
  readonly weight: number;
}

/** A limit as a submission names it: 'openai', 'openai=1200' or { key: 'openai', weight: 1200 }. */
export type NamedLimit = string | { readonly key: string; readonly weight?: number | undefined };

/** Where the head of a lane waits when it waits for its locks, not at a limit. */
export const LOCKS_PLACE = '#locks';

/** The class and tenant of the tasks in a lane, from its name `<class>/<tenant>/...`. */
export function laneOwner(lane: string): { readonly priority: number; readonly tenant: string } {
  const [priority, tenant] = lane.split('/');
  return { priority: Number(priority), tenant: tenant! };
}

export const keyOf = (limit: NamedLimit): string => (typeof limit === 'string' ? limit.split('=')[0]! : limit.key);

export function limitText(limit: NamedLimit): string {
  if (typeof limit === 'string') return limit;
  return (limit.weight ?? 1) === 1 ? limit.key : `${limit.key}=${limit.weight}`;
}

export const writeUses = (limits: readonly NamedLimit[]): string => limits.map(limitText).join(',');

/** The task of a schedule or trigger as it is shown: with every limit as a string. */
export function withLimitTexts<Task extends { readonly limits?: readonly NamedLimit[] | undefined }>({
  limits,
  ...rest
}: Task): Omit<Task, 'limits'> & { limits?: string[] } {
  return limits === undefined ? rest : { ...rest, limits: limits.map(limitText) };
}

export function readUses(stored: string | undefined): LimitUse[] {
  return (stored?.split(',') ?? []).map((use) => {
    const [key, weight = 1] = use.split('=');
    return { key: key!, weight: Number(weight) };
  });
}

/** The fields `limits` and `weights` of a task's view. */
export function viewUses(stored: string | undefined): { limits?: string[]; weights?: Record<string, number> } {
  if (stored === undefined) return {};
  const uses = readUses(stored);
  const limits = uses.map(({ key }) => key);
  const weighted = uses.filter(({ weight }) => weight !== 1);
  if (weighted.length === 0) return { limits };
  return { limits, weights: Object.fromEntries(weighted.map(({ key, weight }) => [key, weight])) };
}
