// The budget, costs and cache to which a model call has access.

import { answerCacheOf } from '../../app/integrations.js';
import { plainTimes } from '../../base/time/temporal.js';
import {
  type CallReservation,
  type Context,
  meteringOf,
  type Payer,
  payerOfRequest,
  payerOfTask,
  type Services,
  servicesOf,
} from '../../core/adapter/index.js';
import type { Emitter } from '../../core/emitter.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { findBudgets } from '../../core/policies/budgets/reservations.js';
import { firstSpent, isSpent, spentError, tightest } from '../../core/policies/budgets/rules.js';
import type { SpendOptions } from '../../core/policies/budgets/spend.js';
import type { StoredBudget } from '../../core/policies/budgets/store.js';
import type { Spender } from '../../core/policies/costs/rules.js';
import { Answers, DEFAULT_TTL_MS } from './cache.js';
import type { CallOptions } from './candidates.js';
import { identityOf } from './endpoint.js';
import { Calibration } from './estimate.js';
import type { Model, NamedModel } from './protocol.js';
import type { Quote } from './quote.js';
import type { Tokens } from './tokens.js';

const MAX_CALIBRATIONS = 1000;

/** The least recently used comes first. */
const calibrations = new WeakMap<Emitter, Map<string, Calibration>>();

/** Shared by the tasks of a tree in this process: their prompts are alike, and they compete for one budget. */
export function calibrationOf({ emitter }: Services, root: string, model: NamedModel): Calibration {
  const known = calibrations.getOrInsert(emitter, new Map());
  const key = JSON.stringify([root, identityOf(model)]);
  const found = known.get(key) ?? new Calibration();
  known.delete(key);
  known.set(key, found);
  if (known.size > MAX_CALIBRATIONS) known.delete(known.keys().next().value!);
  return found;
}

/** The usage of one request to a model. */
export interface Bill {
  readonly model: string;
  readonly cost: Amounts;
  /** Default: the step whose code is calling. */
  readonly step?: string | undefined;
  /** See Spender.stepLabel. */
  readonly stepLabel?: string | undefined;
}

export class Account {
  readonly #payer: Payer;

  private constructor(payer: Payer) {
    this.#payer = payer;
  }

  static async of(context: Context): Promise<Account> {
    return new Account(context.kind === 'task' ? payerOfTask(context) : await payerOfRequest(context));
  }

  static ofTask(context: Context): Account {
    return new Account(payerOfTask(context));
  }

  get root(): string {
    return this.#payer.spender().root;
  }

  get tenant(): string | undefined {
    return this.#payer.spender().tenant;
  }

  /** The budgets of the tree and the tenant, as one. */
  async budget(): Promise<StoredBudget> {
    return tightest(await this.#budgets());
  }

  /** The error for a call that was cut off because the budgets do not cover `wanted`. */
  async spentError(wanted: Amounts): Promise<Error> {
    const { client, signal } = this.#payer.context;
    const budgets = await this.#budgets();
    // The budget may have been raised since.
    const budget =
      firstSpent(budgets, wanted) ?? budgets.findLast(({ limits }) => Object.keys(limits).length > 0) ?? budgets[0]!;
    await servicesOf(client).throughOutages(signal, () => meteringOf(client).announceStop(budget));
    return spentError(this.root, budget, wanted);
  }

  #budgets(): Promise<readonly StoredBudget[]> {
    const { client, signal } = this.#payer.context;
    return servicesOf(client).throughOutages(signal, () => findBudgets(meteringOf(client).budgets, this));
  }

  /** Reserves the most that a call may cost, or the rest of the budget. `estimate` is charged if this process dies. */
  reserve({ amounts: needed, most }: Quote, estimate: Bill): Promise<CallReservation> {
    return this.#payer.reserveCall({ needed, most, estimate: { ...this.#spenderOf(estimate), used: estimate.cost } });
  }

  /** Charges a request in place of its reservation, even if the attempt has ended. */
  async settle(
    bill: Bill & { readonly tokens: Tokens },
    reservation?: CallReservation,
    options?: SpendOptions,
  ): Promise<void> {
    const { client } = this.#payer.context;
    const charge = () =>
      meteringOf(client).spend(this.#spenderOf(bill), bill.cost, {
        id: reservation?.charge,
        settles: reservation?.id,
        isEstimated: bill.tokens.estimated,
        isOver: servicesOf(client).isClosed,
        ...options,
      });
    await (reservation?.settleWith(charge) ?? charge());
  }

  #spenderOf({ model, step, stepLabel }: Bill): Spender {
    const spender = this.#payer.spender();
    return { ...spender, innerStep: spender.innerStep ?? step, stepLabel, model };
  }

  calibration(model: Model): Calibration {
    return calibrationOf(servicesOf(this.#payer.context.client), this.root, model);
  }

  /** Records usage of work in progress, and resolves to whether a budget is spent. The caller decides when to stop. */
  async charge(used: Amounts): Promise<boolean> {
    const { client } = this.#payer.context;
    const spender = this.#payer.spender();
    const budgets = await meteringOf(client).spend(spender, used, { isOver: servicesOf(client).isClosed });
    return budgets.some((budget) => isSpent(budget));
  }

  /** Unlike context.spend(), this succeeds under a spent budget. */
  async recordSavings(model: string, saved: Amounts, stepLabel: string | undefined): Promise<void> {
    const { client, signal } = this.#payer.context;
    const spender = this.#payer.spender();
    const nothing = Object.fromEntries(Object.keys(saved).map((unit) => [unit, 0]));
    await meteringOf(client).spend({ ...spender, model, stepLabel }, nothing, { saved, isOver: () => signal.aborted });
  }

  /** The answers that the tasks of this tenant share. */
  cache(cache: CallOptions['cache']): Answers | undefined {
    if (!cache) return undefined;
    const { client } = this.#payer.context;
    const { capability } = this.#payer.spender();
    const { ttlMs = DEFAULT_TTL_MS, key } = cache === true ? {} : plainTimes(cache);
    const deps = { answers: answerCacheOf(client), emitter: servicesOf(client).emitter };
    return new Answers(deps, { tenant: this.tenant, capability, ttlMs, key }, client.callerContext);
  }
}
