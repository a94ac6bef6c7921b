// What an operator sees and does, through the HTTP API.
import { eventually } from '../support/eventually.js';
import { callApi, ignoring } from './installation/api.js';
import { type Customer, TENANT_BUDGET } from './judges/evidence.js';

export interface Task {
  readonly id: string;
  readonly status: string;
  readonly root?: string;
}
export interface Question {
  readonly task: string;
  readonly tenant: string;
  readonly key: string;
  readonly question: string;
}

export class Operator {
  readonly #api: string;

  constructor(api: string) {
    this.#api = `${api}/api/v1`;
  }

  /** Resolves to the tenant's API key. */
  async createTenant(name: Customer): Promise<string> {
    return (
      await callApi(`${this.#api}/tenants`, { name, only: ['*'], budget: { tokens: TENANT_BUDGET }, per: 'month' })
    ).key;
  }

  async openTasks(): Promise<Task[]> {
    const { items } = await callApi(`${this.#api}/tasks?limit=200`);
    return items.filter(({ status }: Task) => !['completed', 'dead', 'cancelled'].includes(status));
  }

  why(id: string): Promise<{ reason: string; sentence: string }> {
    return callApi(`${this.#api}/tasks/${id}/why`);
  }

  /** What `muster task why` says about all open tasks. */
  async explainAll(): Promise<string> {
    const whys = await Promise.all((await this.openTasks()).map(({ id }) => this.why(id)));
    return whys.map(({ sentence }) => sentence).join(' ');
  }

  /** Waits until no task is running or about to run. */
  async untilAllWait(): Promise<void> {
    const reasons = async () =>
      Promise.all((await this.openTasks()).map(async (task) => (await this.why(task.id)).reason));
    let quiet = 0;
    await eventually(reasons, (all) => {
      quiet = all.every((reason) => /^(suspended|blocked|no_agent|agents_(offline|unavailable))/.test(reason))
        ? quiet + 1
        : 0;
      return quiet === 3;
    });
  }

  async questions(): Promise<Question[]> {
    const { items } = await callApi(`${this.#api}/approvals/inbox`);
    return items.flatMap(({ id, tenant, questions }: { id: string; tenant: string; questions: Question[] }) =>
      questions.map(({ key, question }) => ({ task: id, tenant, key, question })),
    );
  }

  /** Does nothing if the question is no longer open. */
  async decide({ task, key, question }: Question, isApproved: boolean, data?: boolean): Promise<void> {
    const body = { key, question, data, ...(!isApproved && { reason: 'Not eligible.' }) };
    await callApi(`${this.#api}/tasks/${task}/${isApproved ? 'approve' : 'refuse'}`, body).catch(
      ignoring('TASK_NOT_FOUND'),
    );
  }

  /** `muster dlq replay --all`. */
  async replayAll(): Promise<void> {
    await callApi(`${this.#api}/dead-letters/replay`, { select: { all: true } });
  }

  async chargedTokens(tenant: Customer): Promise<number> {
    return (await callApi(`${this.#api}/costs?tenant=${tenant}`)).total.tokens ?? 0;
  }
}
