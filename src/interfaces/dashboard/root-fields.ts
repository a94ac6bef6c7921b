// The budget, labels and expiration of the submit form: from what the user typed to request fields, flags and SDK options.
import type { RootFields } from '../../core/tasks/contract.js';

export type TaskFields = RootFields & { readonly tenant?: string | undefined; readonly expiration_ms?: number };

export interface TypedRoot {
  readonly budget: string;
  readonly asks: boolean;
  readonly labels: string;
  /** In seconds. A pattern has none. */
  readonly expiration?: string;
}

function pairsOf(what: string, example: string, typed: string): [string, string][] {
  const parts = typed.split(',').map((part) => part.trim());
  const pairs = parts
    .filter((part) => part !== '')
    .map((part): [string, string] => {
      const at = part.indexOf('=');
      if (at < 1) throw new Error(`${what}: '${part}' is not of the form ${example}.`);
      return [part.slice(0, at).trim(), part.slice(at + 1).trim()];
    });
  const repeated = pairs.find(([name], i) => pairs.findIndex(([other]) => other === name) < i);
  if (repeated !== undefined) throw new Error(`${what}: '${repeated[0]}' is given twice.`);
  return pairs;
}

/** Such as 'usd=5, tokens=200000'. Throws an error that names the field. */
export function budgetOf(typed: string): Record<string, number> {
  const amounts = pairsOf('Budget', 'usd=5', typed).map(([unit, amount]) => {
    if (!/^\d+(\.\d+)?$/.test(amount)) throw new Error(`Budget: '${amount}' is not an amount, such as 5 or 0.25.`);
    return [unit, Number(amount)];
  });
  return Object.fromEntries(amounts);
}

/** Throws an error that names the field. */
export function rootFieldsOf(typed: TypedRoot): TaskFields {
  const expiration = typed.expiration?.trim() ?? '';
  if (expiration !== '' && !(Number(expiration) > 0))
    throw new Error(`Expiration: '${expiration}' is not a number of seconds, such as 600.`);
  const labels = pairsOf('Labels', 'customer=acme', typed.labels);
  const budget = Object.entries(budgetOf(typed.budget));
  return {
    ...(budget.length > 0 && { budget: Object.fromEntries(budget) }),
    ...(budget.length > 0 && typed.asks && { on_budget_spent: 'ask' as const }),
    ...(labels.length > 0 && { labels: Object.fromEntries(labels) }),
    ...(expiration !== '' && { expiration_ms: Math.ceil(Number(expiration) * 1000) }),
  };
}

/** The CLI flags, each preceded by a space. */
export function rootFlags(
  { budget = {}, on_budget_spent, labels = {}, tenant, expiration_ms }: TaskFields,
  quoted: (text: string) => string,
) {
  const flags = (flag: string, values: object): string[] =>
    Object.entries(values).map(([name, value]) => ` ${flag} ${quoted(`${name}=${value}`)}`);
  const policy = on_budget_spent === undefined ? [] : [` --on-budget-spent ${on_budget_spent}`];
  const owner = tenant === undefined ? [] : [` --tenant ${tenant}`];
  const expiration = expiration_ms === undefined ? [] : [` --expiration ${expiration_ms / 1000}s`];
  return [...owner, ...expiration, ...flags('--budget', budget), ...policy, ...flags('--label', labels)].join('');
}

/** The last argument of client.submit(), preceded by a comma; '' without options. */
export function rootArgument({
  budget,
  on_budget_spent: onBudgetSpent,
  labels,
  tenant,
  expiration_ms,
}: TaskFields): string {
  const options = JSON.stringify({ tenant, budget, onBudgetSpent, labels, expirationMs: expiration_ms });
  return options === '{}' ? '' : `, ${options}`;
}
