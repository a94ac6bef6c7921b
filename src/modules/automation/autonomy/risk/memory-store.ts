// The RiskStore in memory.
import type { Clock } from '../../../../base/time/clock.js';
import type { GivenApproval } from '../../../../core/queue/tasks/approvals/contract.js';
import type { RiskRule } from './contract.js';
import { GIVEN_KEPT_MS, type RiskStore, type Step } from './store.js';

export class MemoryRiskStore implements RiskStore {
  readonly #clock: Pick<Clock, 'now'>;
  /** As JSON, like on Redis. */
  readonly #rules = new Map<string, string>();
  readonly #given = new Map<string, { readonly text: string; readonly until: number }>();
  readonly #trials = new Map<string, number>();

  constructor(clock: Pick<Clock, 'now'>) {
    this.#clock = clock;
  }

  async rules(): Promise<ReadonlyMap<string, RiskRule>> {
    return new Map([...this.#rules].map(([capability, text]) => [capability, JSON.parse(text) as RiskRule]));
  }

  async rule(capability: string): Promise<RiskRule | undefined> {
    const text = this.#rules.get(capability);
    return text === undefined ? undefined : (JSON.parse(text) as RiskRule);
  }

  async set(capability: string, rule: RiskRule | undefined): Promise<boolean> {
    const was = this.#rules.delete(capability);
    if (rule !== undefined) this.#rules.set(capability, JSON.stringify(rule));
    return was;
  }

  async given(task: string): Promise<readonly GivenApproval[] | undefined> {
    const text = this.#textOf(task);
    return text === undefined ? undefined : (JSON.parse(text) as GivenApproval[]);
  }

  async change({ capability, rule, task, given, checkAt }: Step): Promise<boolean> {
    if (this.#rules.get(capability) !== textOf(rule.from) || this.#textOf(task) !== textOf(given.from)) return false;
    if (rule.to !== undefined) this.#rules.set(capability, JSON.stringify(rule.to));
    const until = checkAt === undefined ? this.#clock.now() + GIVEN_KEPT_MS : Number.POSITIVE_INFINITY;
    this.#given.delete(task);
    if (given.to !== undefined) this.#given.set(task, { text: JSON.stringify(given.to), until });
    if (checkAt === undefined) this.#trials.delete(task);
    else this.#trials.set(task, checkAt);
    for (const [id, { until: end }] of this.#given) if (end <= this.#clock.now()) this.#given.delete(id);
    return true;
  }

  async trials(nowMs: number, limit: number): Promise<readonly string[]> {
    const due = [...this.#trials].filter(([, at]) => at <= nowMs).sort(([, a], [, b]) => a - b);
    return due.slice(0, limit).map(([task]) => task);
  }

  async postpone(task: string, checkAt: number): Promise<void> {
    if (this.#trials.has(task)) this.#trials.set(task, checkAt);
  }

  #textOf(task: string): string | undefined {
    const found = this.#given.get(task);
    return found === undefined || found.until <= this.#clock.now() ? undefined : found.text;
  }
}

const textOf = (value: unknown): string | undefined => (value === undefined ? undefined : JSON.stringify(value));
