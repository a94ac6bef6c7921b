// The result of `muster doctor`. Every area is either checked completely, or listed as not checked: an area that was
// never recorded counts as not checked, so a skipped step cannot pass for a clean result.

import { isBrokerDenial } from '../../../../base/bus/amqp-errors.js';
import { isDenied } from '../../../../base/redis/store-errors.js';
import { count } from '../../../../base/wording.js';
import { paint } from '../../output/output.js';
import { EXITS } from '../../program/exits.js';
import type { Finding } from './findings.js';

/** Each area, and what it needs. */
const AREAS = {
  settings: 'nothing',
  broker: 'RabbitMQ',
  'broker limits': 'RabbitMQ',
  'broker settings': 'AMQP_URL and REDIS_URL',
  queues: 'RabbitMQ and Redis',
  store: 'Redis',
  PostgreSQL: 'PostgreSQL',
  blobs: 'Redis',
  fleet: 'Redis',
} as const;
export type Area = keyof typeof AREAS;

export interface Unchecked {
  readonly check: string;
  readonly cause: string;
  /** How to enable the check. */
  readonly next: string;
}
export interface Result {
  readonly status: 'ok' | 'warnings' | 'unreachable';
  readonly findings: readonly Finding[];
  readonly unchecked: readonly Unchecked[];
}

/** A note, because a warning would change the exit code for an installation that works. */
export const notChecked = (check: string, cause: string, next: string): Finding => ({
  check,
  level: 'note',
  cause,
  next,
  unchecked: true,
});

/** For what the Redis user of an agent or a publisher may not read. */
export const USE_OPERATOR = 'run it with the login of an operator or a manager';

/** Lists a check as not checked if a server denies it to this login. */
export const unlessDenied = (check: string, findings: Promise<Finding[]>): Promise<Finding[]> =>
  findings.catch((error) => {
    if (!isDenied(error) && !isBrokerDenial(error)) throw error;
    return [notChecked(check, 'this login may not read what the check needs', USE_OPERATOR)];
  });

export class Report {
  readonly #findings: Finding[] = [];
  readonly #checked = new Set<Area>();

  /** Adds findings that complete no area. */
  add(...findings: readonly Finding[]): void {
    this.#findings.push(...findings);
  }

  /** Completes an area. `findings` must include notChecked() for each part of it that could not be seen. */
  record(area: Area, ...findings: readonly Finding[]): void {
    this.#checked.add(area);
    this.add(...findings);
  }

  has(check: string): boolean {
    return this.#findings.some((finding) => finding.check === check);
  }

  result(): Result {
    const findings = this.#findings;
    const has = (level: Finding['level']): boolean => findings.some((finding) => finding.level === level);
    const parts = findings.flatMap(({ check, cause, next, unchecked }) =>
      unchecked ? [{ check, cause, next: next! }] : [],
    );
    const areas = Object.entries(AREAS).flatMap(([check, needs]) =>
      this.#checked.has(check as Area) ? [] : [{ check, cause: `it needs ${needs}`, next: 'fix the problems above' }],
    );
    const status = has('unreachable') ? 'unreachable' : has('warning') ? 'warnings' : 'ok';
    return { status, findings, unchecked: [...parts, ...areas] };
  }
}

export const exitCodeOf = ({ status }: Result): number =>
  ({ ok: EXITS.ok, warnings: EXITS.failed, unreachable: EXITS.unreachable })[status].code;

const MARKS = { ok: '✓', note: '·', warning: '!', unreachable: '✗' } as const;

export function reportText(result: Result): string[] {
  const colours = { ok: paint.green, note: paint.dim, warning: paint.yellow, unreachable: paint.red };
  const lines = result.findings
    .filter(({ unchecked, level }) => !unchecked || level !== 'note')
    .flatMap(({ check, level, cause, effect, next }) => [
      `${colours[level](MARKS[level])} ${check}: ${cause}`,
      ...(effect === undefined ? [] : [`  effect: ${effect}`]),
      ...(next === undefined ? [] : [`  next: ${next}`]),
    ]);
  const gaps = result.unchecked.flatMap(({ check, cause, next }) => [`? ${check}: ${cause}`, `  next: ${next}`]);
  return [...lines, ...(gaps.length === 0 ? [] : ['', 'Not checked:', ...gaps]), '', summaryOf(result)];
}

function summaryOf({ status, findings, unchecked }: Result): string {
  if (status === 'ok' && unchecked.length === 0) return 'No problems found.';
  const warnings = findings.filter(({ level }) => level === 'warning').length;
  const verdict = {
    ok: 'The checks that ran have passed.',
    warnings: `${count(warnings, 'warning')}.`,
    unreachable: 'A server that Muster needs cannot be reached.',
  }[status];
  const names = [...new Set(unchecked.map(({ check }) => check))];
  return names.length === 0 ? verdict : `${verdict} Not checked: ${names.join(', ')}.`;
}
