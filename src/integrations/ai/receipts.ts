// What the step of a model call has paid for so far. It is stored with the task until the step is recorded, so that a
// retry or another agent neither buys an answer again nor loses its cost.
//
// A payment takes two writes: the receipt, and then the charge under the receipt's id. Each later run of the step repeats
// the charge, which stays open, and therefore counts once, for as long as the receipt exists.

import { inBackground, reportFailure } from '../../base/async/service.js';
import { propertyOf } from '../../base/errors/record.js';
import { digestOf } from '../../base/json/digest.js';
import {
  type CallReservation,
  type Context,
  meteringOf,
  payerOfTask,
  servicesOf,
  taskOf,
} from '../../core/adapter/index.js';
import type { Amounts } from '../../core/policies/budgets/contract.js';
import { budgetsOf } from '../../core/policies/budgets/tenant.js';
import { CALL } from '../../core/queue/task/rules/reserved-keys.js';
import { Account } from './account.js';
import { type Exact, fromExact, toExact } from './exact.js';
import type { ChoiceReason } from './models/contract.js';
import type { Answer } from './protocol.js';
import type { Tokens } from './tokens.js';

/** One request that a provider has accepted. */
export interface Receipt {
  readonly model: string;
  /** See Spender.stepLabel. */
  readonly stepLabel?: string | undefined;
  /** Identifies the request and the model. */
  readonly digest: string;
  readonly reason: ChoiceReason;
  readonly tokens: Tokens;
  readonly cost: Amounts;
  /** Absent if the response is of no use, or too large to be stored. */
  readonly answer?: Answer | undefined;
  /** The answer is incomplete, because the context of the model was full. */
  readonly contextFull?: true | undefined;
  readonly timedOut?: true;
}

type Stored = Exact<Receipt & { readonly charge: string; readonly reservation?: string }>;

export class Receipts {
  readonly #context: Context;
  readonly #step: string;
  /** The ids of the charges, by the key of their stored receipt. */
  readonly #charges = new Map<string, string>();

  /** Call within the step. undefined for a request, which is not stored. */
  static of(context: Context): Receipts | undefined {
    return context.kind === 'task' ? new Receipts(context) : undefined;
  }

  private constructor(context: Context) {
    this.#context = context;
    this.#step = digestOf(taskOf(context).currentStepKey ?? '');
  }

  /** The receipts of earlier runs of the step, oldest first. Charges those that a crash has left uncharged. */
  async recover(): Promise<Receipt[]> {
    const { effects } = taskOf(this.#context);
    const found: Receipt[] = [];
    for (let key = this.#nextKey; (await effects.recall(key)) !== undefined; key = this.#nextKey) {
      const receipt = (await effects.once(key, () => null)) as unknown as Stored;
      this.#charges.set(key, receipt.charge);
      const options = { id: receipt.charge, settles: receipt.reservation, isOpen: true };
      await Account.ofTask(this.#context).settle(receipt, undefined, options);
      found.push(fromExact(receipt));
    }
    return found;
  }

  /**
   * Stores the receipt, and charges it in place of the reservation. The usage has occurred, so it is charged even if it
   * cannot be stored.
   */
  async add(given: Receipt, reservation: CallReservation): Promise<void> {
    const receipt = { ...given, charge: reservation.charge, reservation: reservation.id };
    const key = this.#nextKey;
    const isStored =
      (await this.#store(key, toExact(receipt))) || (await this.#store(key, { ...receipt, answer: undefined }));
    if (isStored) this.#charges.set(key, receipt.charge);
    await Account.ofTask(this.#context).settle(given, reservation, { isOpen: isStored });
  }

  /** Call when the step is recorded. */
  discard(): void {
    if (this.#charges.size === 0) return;
    const { id, client } = this.#context;
    const spender = payerOfTask(this.#context).spender();
    const { emitter, tasks } = servicesOf(client);
    const deleted = tasks.forget(id, [...this.#charges.keys()]);
    const close = (budget: string) => meteringOf(client).budgets.closeCharges(budget, id, [...this.#charges.values()]);
    const closed = deleted.then(() => Promise.all(budgetsOf(spender).map(close)));
    inBackground(emitter, 'delete the receipts of a model call', closed);
  }

  get #nextKey(): string {
    return `${CALL}model:${this.#step}:${this.#charges.size + 1}`;
  }

  async #store(key: string, value: unknown): Promise<boolean> {
    const { signal, client } = this.#context;
    if (signal.aborted) return false;
    try {
      await taskOf(this.#context).effects.record(key, value);
      return true;
    } catch (error) {
      // NOT_SUPPORTED: the value is too large, or the task has no room for more.
      if (!signal.aborted && propertyOf(error, 'code') !== 'NOT_SUPPORTED')
        reportFailure(servicesOf(client).emitter, 'store the receipt of a model call', error);
      return false;
    }
  }
}
