// `muster tenant create|set|list|show`. Without --json, a new key is the only output on stdout, so that scripts can
// capture it.

import { InvalidInput } from '../../../../base/errors/errors.js';
import type { Amounts } from '../../../../core/policies/budgets/contract.js';
import type { Tenant } from '../../../../core/ports/tenants/contract.js';
import { perform } from '../../../operations/operation.js';
import { createTenant, listTenants, setTenant, showTenant } from '../../../operations/tenants.js';
import { readDuration } from '../../input/option-values.js';
import { readAmounts } from '../../input/task-options.js';
import { type Output, paint, pairs, table } from '../../output/output.js';
import type { Args, Command, Options } from '../../program/command.js';
import { readGiven } from '../../program/operation-input.js';
import { performs } from '../../program/performs.js';
import { cliCaller, invoke } from '../../runtime/caller.js';
import { withClient } from '../../runtime/connections.js';
import { FIRST_KEY } from '../access/keys.js';

export async function tenantCreate(output: Output, [name]: Args, _: Options, command: Command): Promise<void> {
  const given = readGiven(command, createTenant, {
    tenant: 'name',
    budget: readBudget,
    expires: (typed, flag) => ({ expires_in_seconds: typed === 'never' ? typed : readDuration(typed, flag) / 1000 }),
  });
  const [isFirst, tenant] = await withClient(
    async (client) =>
      [
        (await client.instance.ports.apiKeys.list()).length === 0,
        await perform(createTenant, cliCaller(client), given),
      ] as const,
  );
  if (isFirst) output.note(FIRST_KEY);
  if (output.json || tenant.key !== undefined) output.result(tenant, () => tenant.key!);
  if (output.json) return;
  output.note(
    tenant.key === undefined
      ? `The tenant '${name}' exists with these settings. For another key, run 'muster access keys create --tenant ${name}'.`
      : `Created '${name}': ${summaryOf(tenant)}. Save its ${given.role} key now: it is not shown again.`,
  );
  if (tenant.key !== undefined && given.only === undefined)
    output.note('The key starts only exposed capabilities. To name others, create a key with --only.');
}

export async function tenantSet(output: Output, [name]: Args, _: Options, command: Command): Promise<void> {
  const given = readGiven(command, setTenant, { budget: readBudget });
  if (Object.keys(given).length === 1)
    throw InvalidInput('The command', 'it changes nothing; give an option such as --budget usd=50');
  const tenant = await invoke(setTenant, given);
  output.result(tenant, () => `${name}: ${summaryOf(tenant)}${tenant.status === 'spent' ? '; it is spent' : ''}`);
}

export const tenantList = performs(listTenants, ({ output, answer: { items: all } }) => {
  const row = (tenant: Tenant): string[] => [
    tenant.name,
    statusOf(tenant),
    ...[budgetOf(tenant), ...[tenant.spent, tenant.reserved, tenant.remaining].map(amountsOf)].map((one) => one ?? '-'),
    tenant.resets_at.slice(0, 10),
    limitsOf(tenant) ?? '-',
    String(tenant.keys.filter(({ state }) => state === 'valid').length),
  ];
  output.result(all, () =>
    all.length === 0
      ? "No tenants; 'muster tenant create' creates one."
      : table(
          ['tenant', 'status', 'budget', 'spent', 'reserved', 'remaining', 'resets', 'limits', 'keys'],
          all.map(row),
        ),
  );
});

export const tenantShow = performs(showTenant, ({ output, answer: tenant }) => {
  const { limit, keys } = tenant;
  const budget = budgetOf(tenant);
  output.result(tenant, () =>
    pairs([
      ['tenant', paint.bold(tenant.name)],
      ['status', statusOf(tenant)],
      ['budget', budget ?? 'none'],
      ['when spent', budget && `tasks ${tenant.on_budget_spent}`],
      ['spent', amountsOf(tenant.spent) ?? 'nothing'],
      ['reserved', amountsOf(tenant.reserved)],
      ['remaining', amountsOf(tenant.remaining)],
      ['resets', tenant.resets_at],
      ['limits', limit ? `${limitsOf(tenant)}; ${limit.in_use} in use, ${limit.waiting} waiting` : 'none'],
      ...keys.map(({ id, role, state, expires_at }): [string, string] => [
        'key',
        `${id}: ${role}, ${state}${state === 'valid' && expires_at !== undefined ? ` until ${expires_at}` : ''}`,
      ]),
    ]),
  );
});

/** 'usd=none' removes one unit, and 'none' all of them. */
function readBudget(given: readonly string[]): { budget: Record<string, number | 'none'> } {
  if (given.join() === 'none') return { budget: {} };
  const removed = given.flatMap((one) => /^(.+)=none$/.exec(one)?.[1] ?? []);
  const amounts = given.filter((one) => !one.endsWith('=none'));
  return {
    budget: { ...Object.fromEntries(removed.map((unit) => [unit, 'none'])), ...readAmounts(amounts, '--budget') },
  };
}

const listOf = (parts: readonly (string | false)[]): string | undefined =>
  parts.filter(Boolean).join(', ') || undefined;

const amountsOf = (amounts: Amounts): string | undefined =>
  listOf(Object.entries(amounts).map(([unit, amount]) => `${amount} ${unit}`));

const budgetOf = ({ budget, per }: Tenant): string | undefined => amountsOf(budget)?.concat(` per ${per}`);

function limitsOf({ limit }: Tenant): string | undefined {
  const { concurrency, rate = false, burst } = limit ?? {};
  return listOf([
    concurrency !== undefined && `concurrency ${concurrency}`,
    rate,
    burst !== undefined && `burst ${burst}`,
  ]);
}

const statusOf = ({ status }: Tenant): string => (status === 'available' ? status : paint.red(status));

const summaryOf = (tenant: Tenant): string => `${budgetOf(tenant) ?? 'no budget'}; ${limitsOf(tenant) ?? 'no limits'}`;
