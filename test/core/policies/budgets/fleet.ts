// A client and its agents for the tests of budgets, in memory.

import { agent } from '../../../../src/app/agent/define.js';
import type { Client } from '../../../../src/app/client/client.js';
import { connect } from '../../../../src/app/client/connect.js';
import { storeReader } from '../../../../src/app/stores.js';
import type { Amounts, OnBudgetSpent } from '../../../../src/core/policies/budgets/contract.js';
import type { AgentOptions } from '../../../../src/core/worker/agent-options.js';
import type { Offer } from '../../../../src/core/worker/capability.js';
import { explain } from '../../../../src/modules/views/why/read.js';
import { eventually } from '../../../support/eventually.js';

export interface BudgetFleet {
  readonly client: Client;
  join(offers: Offer | Offer[], options?: AgentOptions, id?: string): Promise<unknown>;
  close(): Promise<void>;
}

export async function openFleet(): Promise<BudgetFleet> {
  const client = await connect({ memory: true, settings: { MUSTER_LOG_LEVEL: 'silent', MUSTER_PREFIX: 'budgets' } });
  const running: { stop(): Promise<void> }[] = [];
  return {
    client,
    join: async (offers, options, id = 'ann') => running.push(await agent(id, offers, options).start(client)),
    async close() {
      for (const each of running) await each.stop();
      await client.close();
    },
  };
}

/** A run of `count` tasks of the capability 'pay'. */
export const payRun = (client: Client, count: number, budget: Amounts, on_budget_spent?: OnBudgetSpent) =>
  client.run({
    budget,
    on_budget_spent,
    tasks: Array.from({ length: count }, (_, n) => ({ key: `t${n}`, capability: 'pay' })),
  });

/** The number of tasks of a run in each state. */
export async function statesOf(client: Client, run: string): Promise<Record<string, number>> {
  const states: Record<string, number> = {};
  for (const { status } of await client.tasks({ run, limit: 1000 })) states[status] = (states[status] ?? 0) + 1;
  return states;
}

/** Resolves to the only approval, once there is one whose question matches. */
export async function theApproval(client: Client, matching = /./) {
  const questionOf = ({ questions = {} }): string => Object.values<string>(questions).join();
  const all = await eventually(
    () => client.approvals(),
    (some) => some.some((one) => matching.test(questionOf(one))),
  );
  expect(all).toHaveLength(1);
  return { ...all[0]!, question: questionOf(all[0]!) };
}

export const whyOf = (client: Client, id: string) => explain(storeReader(client.instance), id);
