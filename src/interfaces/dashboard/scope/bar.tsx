// The bar above a list: the tenant whose work it shows, and that tenant's budget.
import { useState } from 'preact/hooks';
import type { Tenant } from '../../../core/ports/tenants/contract.js';
import { caller } from '../api.js';
import { formatTime, WithData } from '../components.js';
import { costText } from '../format.js';
import { useLoad } from '../load.js';
import { address, at, go } from '../router.js';
import type { Page } from '../types.js';
import { currentTenant, isScoped, letterFilters } from './scope.js';
import './scope.css';

/** These parameters refer to items of the previous selection. */
const OF_ITEMS = ['cursor', 'item', 'letter', 'replay', 'shown', 'root', 'run', 'parent'];

function choose(name: string, value: string): void {
  const { path, query } = address.value;
  const kept = new URLSearchParams([...query].filter(([other]) => other !== name && !OF_ITEMS.includes(other)));
  if (value !== '') kept.set(name, value);
  go(at(path.slice(0, 1), { tenant: undefined }) + (kept.size === 0 ? '' : `?${kept}`));
}

export function ScopeBar({ screen }: { readonly screen: string }) {
  const { tenants, capabilities = [] } = caller.value?.scope ?? {};
  const tenant = currentTenant();
  const mayReadBudget = tenants !== undefined || !isScoped();
  return (
    <div class={`scope-bar ${tenant === undefined && capabilities.length < 2 ? 'unfiltered' : ''}`}>
      {tenants === undefined ? (
        <TenantFilter key={tenant} tenant={tenant} />
      ) : (
        <Choice label="Tenant" name="tenant" value={tenant} options={tenants} />
      )}
      {screen === 'failures' && capabilities.length > 1 && (
        <Choice label="Capability" name="capability" value={letterFilters().capability} options={capabilities} />
      )}
      {tenant !== undefined && mayReadBudget && <TenantBudget key={tenant} name={tenant} />}
    </div>
  );
}

interface ChoiceProps {
  readonly label: string;
  readonly name: string;
  readonly value: string | undefined;
  readonly options: readonly string[];
}

const Choice = ({ label, name, value, options }: ChoiceProps) =>
  options.length < 2 ? (
    <p>
      <span class="soft">{label}</span> <b>{value}</b>
    </p>
  ) : (
    <p>
      <label for={`scope-${name}`}>{label}</label>
      <select id={`scope-${name}`} value={value} onChange={(event) => choose(name, event.currentTarget.value)}>
        {options.map((option) => (
          <option key={option}>{option}</option>
        ))}
      </select>
    </p>
  );

/** Accepts any name, since a tenant needs no record. Those that have one are suggested. */
function TenantFilter({ tenant = '' }: { readonly tenant?: string | undefined }) {
  const [isFocused, setFocused] = useState(false);
  const known = useLoad<Page<Tenant>>(isFocused && !isScoped() ? '/api/v1/tenants?limit=200' : undefined);
  return (
    <p>
      <label for="scope-tenant">Tenant</label>
      <input
        id="scope-tenant"
        list="known-tenants"
        placeholder="all"
        autocomplete="off"
        defaultValue={tenant}
        onFocus={() => setFocused(true)}
        onBlur={() => setFocused(false)}
        onChange={(event) => choose('tenant', event.currentTarget.value.trim())}
      />
      <datalist id="known-tenants">
        {known.data?.items.map(({ name }) => (
          <option key={name} value={name} />
        ))}
      </datalist>
    </p>
  );
}

function TenantBudget({ name }: { readonly name: string }) {
  const [hasRecord, setHasRecord] = useState(true);
  const tenant = useLoad<Tenant>(hasRecord ? `/api/v1/tenants/${encodeURIComponent(name)}` : undefined);
  if (tenant.problem?.status === 404) {
    setHasRecord(false);
    return null;
  }
  return (
    <WithData of={tenant}>
      {({ budget, spent, per, status, resets_at: resetsAt }) =>
        Object.entries(budget).map(([unit, limit]) => {
          const used = Object.hasOwn(spent, unit) ? spent[unit]! : 0;
          const isSpent = status === 'spent' && used >= limit;
          return (
            <p key={unit} class={isSpent ? 'spent' : ''} title={`Resets at ${formatTime(resetsAt)}`}>
              <span class="soft">Budget</span>
              <progress max={limit} value={used} aria-hidden="true" />
              <span>
                <b>{costText({ [unit]: used })}</b> of {costText({ [unit]: limit })} spent{' '}
                {per === 'day' ? 'today' : 'this month'}
                {isSpent && `; resets ${formatTime(resetsAt)}`}
              </span>
            </p>
          );
        })
      }
    </WithData>
  );
}

/** Such as 'tenant acme', or '3 tenants, capability echo'. Its title has all names. */
export function ScopeName() {
  const { tenants, capabilities } = caller.value?.scope ?? {};
  const named = (maxNames: number): string => {
    const part = (one: string, many: string, names: readonly string[] | undefined): string[] => {
      if (names === undefined) return [];
      if (names.length === 0 || names.length > maxNames) return [`${names.length} ${many}`];
      return [`${names.length === 1 ? one : many} ${names.join(', ')}`];
    };
    return [...part('tenant', 'tenants', tenants), ...part('capability', 'capabilities', capabilities)].join('; ');
  };
  return isScoped() ? (
    <span class="scope-name" title={named(Number.POSITIVE_INFINITY)}>
      for {named(2)}{' '}
    </span>
  ) : null;
}
