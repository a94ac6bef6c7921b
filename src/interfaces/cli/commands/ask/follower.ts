// Follows a request of `muster ask`: shows each plan, answers its approval, and reports the tasks as they end.
import { createInterface } from 'node:readline';
import type { Client } from '../../../../app/client/client.js';
import { approvalKey, isApprovalKey, plannerState } from '../../../../app/planner/contract.js';
import { planText } from '../../../../app/planner/text.js';
import { storeReader } from '../../../../app/stores.js';
import { retryCall } from '../../../../base/async/retry-call.js';
import { errorRecord } from '../../../../base/errors/record.js';
import { sleep } from '../../../../base/time/clock.js';
import { APPROVAL } from '../../../../core/queue/task/rules/reserved-keys.js';
import { approveCommand } from '../../../../core/tasks/approvals/command.js';
import { dataTermsOf } from '../../../../core/tasks/approvals/questions.js';
import { isFinal, type TaskOutcome } from '../../../../core/tasks/contract.js';
import { stateName } from '../../../../core/tasks/rules/state-names.js';
import { explain } from '../../../../modules/views/why/read.js';
import type { Output } from '../../output/output.js';
import { EXITS } from '../../program/exits.js';

/** Who approves plans: --yes, the person at the terminal, or anyone with `muster task approve`. */
export type Approver = 'flag' | 'prompt' | 'others';

const POLL_MS = 250;
const MAX_POLL_MS = 5000;
/** How long the prompt discards the keys that were pressed before the plan was shown. */
const DISCARD_MS = 200;

/** The approval of the plan that was shown last. */
interface Pending {
  /** After a restore, another plan may have the same key, but never the same question. */
  readonly approval: { readonly key: string; readonly question: string };
  /** Set until the answer has been delivered. */
  isApproved?: boolean | undefined;
  closePrompt?: (() => void) | undefined;
}

export class Follower {
  readonly #output: Output;
  readonly #client: Client;
  readonly #id: string;
  readonly #approver: Approver;
  readonly #reported = new Set<string>();
  #pending: Pending | undefined;

  constructor(output: Output, client: Client, id: string, approver: Approver) {
    this.#output = output;
    this.#client = client;
    this.#id = id;
    this.#approver = approver;
  }

  async follow(): Promise<TaskOutcome> {
    const { clock } = this.#client.instance.ports;
    const shouldRetry = (error: unknown): boolean => errorRecord(error).code === 'STORE_UNAVAILABLE';
    try {
      for (;;) {
        const began = clock.monotonic();
        if (await retryCall({ clock, shouldRetry }, () => this.#poll())) return await this.#client.outcome(this.#id);
        // A large tree takes longer to read, and is read less often.
        await sleep(clock, Math.min(MAX_POLL_MS, Math.max(POLL_MS, 5 * (clock.monotonic() - began))));
      }
    } finally {
      this.#pending?.closePrompt?.();
    }
  }

  /** Resolves to whether the request has ended. */
  async #poll(): Promise<boolean> {
    const task = await this.#client.task(this.#id);
    await this.#reportTasks();
    if (task === undefined || isFinal(task.status)) return true;
    await this.#answerApproval();
    if (this.#pending?.closePrompt === undefined)
      this.#output.progress((await explain(storeReader(this.#client.instance), this.#id)).sentence);
    return false;
  }

  /** Answers only the planner's own approval of the plan that was shown, never that of a task or a budget. */
  async #answerApproval(): Promise<void> {
    const { plan, question } = plannerState.parse((await this.#client.workflows.getState(this.#id))?.state ?? {});
    if (question !== this.#pending?.approval.question) {
      this.#pending?.closePrompt?.();
      // The failure that led to this plan comes first.
      await this.#reportTasks();
      this.#pending = undefined;
      if (question === undefined || plan === undefined) return;
      const key = approvalKey(plan.number);
      this.#pending = { approval: { key, question } };
      this.#output.note(`\n${planText(plan)}\n`);
      if (this.#approver === 'flag') this.#pending.isApproved = true;
      else if (this.#approver === 'prompt') this.#prompt();
      else this.#output.note(`Waiting for approval: ${approveCommand({ task: this.#id, key })} (or: task refuse)`);
    }
    const pending = this.#pending;
    if (pending?.isApproved === undefined) return;
    // The plan is in the state shortly before its approval is requested. Until then, these calls return false.
    const isDelivered = pending.isApproved
      ? await this.#client.approve(this.#id, pending.approval)
      : await this.#client.refuse(this.#id, { ...pending.approval, reason: 'Declined at the prompt of muster ask' });
    if (isDelivered) pending.isApproved = undefined;
  }

  /** Does not block, because someone else may decide first. The end of the input declines. */
  #prompt(): void {
    const pending = this.#pending!;
    const lines = createInterface({ input: process.stdin, output: process.stderr, prompt: '' });
    const cancelQuestion = this.#client.instance.ports.clock.after(DISCARD_MS, () => {
      // Deletes a line that was begun.
      if (lines.line !== '') lines.write(null, { ctrl: true, name: 'u' });
      lines.question('Run this plan? [y/N] ', (answer) => {
        pending.isApproved = /^y(es)?$/i.test(answer.trim());
        lines.close();
      });
    });
    pending.closePrompt = () => lines.close();
    lines.on('SIGINT', () => process.exit(EXITS.interrupted.code));
    lines.on('close', () => {
      cancelQuestion();
      pending.closePrompt = undefined;
      pending.isApproved ??= false;
    });
  }

  async #reportTasks(): Promise<void> {
    const nodes = (await this.#client.tree(this.#id))?.nodes ?? [];
    for (const { id, parent, name, status, error } of nodes)
      if (parent === this.#id && status !== 'expired' && isFinal(status))
        this.#once(id, `${name}: ${stateName(status)}${error === undefined ? '' : `: ${error.message}`}`);
    if (!nodes.some(({ status }) => status === 'suspended' || status === 'blocked')) return;
    const names = new Map(nodes.map(({ id, name }) => [id, name]));
    for (const { task, approvals, questions } of await this.#client.approvals({ limit: 1000 })) {
      const keys = approvals.filter((key) => task !== this.#id || !isApprovalKey(key));
      if (!names.has(task) || (task === this.#id && keys.length === 0)) continue;
      for (const key of keys.length === 0 ? [APPROVAL] : keys) {
        const asked = ` ${questions?.[key] ?? ''}`.trimEnd();
        const terms = await dataTermsOf(this.#client.instance.ports.tasks, task, key);
        const command = approveCommand({ task, key, ...terms });
        this.#once(`${task} ${key}`, `${names.get(task)}: waiting for approval.${asked}\n  ${command}`);
      }
    }
  }

  #once(key: string, line: string): void {
    if (!this.#reported.has(key)) this.#output.note(line);
    this.#reported.add(key);
  }
}
