// RabbitMQ's policies as its management API lists them, and the rule by which RabbitMQ selects one.

export interface PolicyInfo {
  readonly name: string;
  readonly pattern: string;
  readonly priority: number;
  readonly 'apply-to'?: string;
  readonly definition: Readonly<Record<string, unknown>>;
}

/** undefined for syntax that only RabbitMQ understands. */
export function patternOf({ pattern }: PolicyInfo): RegExp | undefined {
  try {
    return new RegExp(pattern);
  } catch {
    return undefined;
  }
}

/**
 * The policies of which RabbitMQ may apply one to an exchange. There are several if priorities are equal, or if a
 * pattern cannot be evaluated here.
 */
export function candidatePolicies(policies: readonly PolicyInfo[], exchange: string): PolicyInfo[] {
  const possible = policies
    .filter(({ 'apply-to': to = 'all' }) => to === 'all' || to === 'exchanges')
    .filter((policy) => patternOf(policy)?.test(exchange) ?? true);
  const certain = possible.filter((policy) => patternOf(policy) !== undefined);
  const highest = Math.max(...certain.map(({ priority }) => priority));
  return possible.filter(({ priority }) => priority >= highest);
}
