// The form that edits a list's filters, and the chips that remove them.
import type { ComponentChildren } from 'preact';
import { useLayoutEffect, useRef } from 'preact/hooks';
import { type Filter, valuesOf } from './filters.js';

export interface Field {
  readonly name: string;
  readonly label: string;
  readonly hint?: string;
  /** Makes it a drop-down list: values, or titles by value. */
  readonly options?: readonly string[] | Readonly<Record<string, string>>;
  /** Each entry adds a filter, instead of replacing the previous one. */
  readonly adds?: boolean;
}

interface FilterBarProps {
  readonly fields: readonly Field[];
  readonly filters: readonly Filter[];
  readonly onChange: (filters: readonly Filter[]) => void;
  /** Actions on the list. `apply` applies what has been typed, and returns all filters. */
  readonly children?: (apply: () => readonly Filter[]) => ComponentChildren;
}

export function FilterBar({ fields, filters, onChange, children }: FilterBarProps) {
  const form = useRef<HTMLFormElement>(null);
  const inputOf = (name: string) => form.current!.elements.namedItem(name) as HTMLInputElement;
  const shownIn = ({ name, adds }: Field): string => (adds ? '' : valuesOf(filters, name).join(', '));
  // Set only when the filters change, so that a reload of the list keeps what is being typed.
  useLayoutEffect(() => {
    for (const field of fields) inputOf(field.name).value = shownIn(field);
  }, [JSON.stringify(filters)]);
  const apply = (removed?: Filter): readonly Filter[] => {
    let changed = filters.filter((filter) => filter !== removed);
    for (const field of fields) {
      const typed = inputOf(field.name).value.trim();
      if (typed === shownIn(field)) continue;
      changed = changed.filter(([name, value]) => name !== field.name || (field.adds && value !== typed));
      if (typed !== '') changed = [...changed, [field.name, typed]];
    }
    onChange(changed);
    return changed;
  };
  const submit = (event: Event): void => {
    event.preventDefault();
    apply();
  };
  return (
    <>
      <form class="filters" onSubmit={submit} ref={form}>
        {fields.map((field) => (
          <div key={field.name} class={`field-${field.name}`}>
            <label for={`filter-${field.name}`}>{field.label}</label>
            {field.options === undefined ? (
              <input id={`filter-${field.name}`} name={field.name} placeholder={field.hint} autocomplete="off" />
            ) : (
              <select id={`filter-${field.name}`} name={field.name} onChange={submit}>
                {optionsOf(field, shownIn(field)).map(([value, title]) => (
                  <option key={value} value={value}>
                    {title}
                  </option>
                ))}
              </select>
            )}
          </div>
        ))}
        <button type="submit">Filter</button>
      </form>
      {filters.length > 0 && (
        <p class="active-filters">
          {filters.map((filter) => (
            <button
              key={filter.join()}
              type="button"
              class="chip"
              title="Remove this filter"
              onClick={() => apply(filter)}
            >
              {filter.join(': ')} ×
            </button>
          ))}
        </p>
      )}
      {children?.(apply)}
    </>
  );
}

/** Includes the current value, since a URL may have one that is not offered. */
function optionsOf({ options = [] }: Field, current: string): [string, string][] {
  const offered = Array.isArray(options) ? options.map((value) => [value, value]) : Object.entries(options);
  const titles = new Map([['', 'any'], ...offered] as [string, string][]);
  return [...titles.set(current, titles.get(current) ?? current)];
}

export const SINCE: Field = {
  name: 'since',
  label: 'Submitted',
  options: { '15m': 'last 15 minutes', '1h': 'last hour', '24h': 'last 24 hours', '7d': 'last 7 days' },
};
export const CAPABILITY: Field = { name: 'capability', label: 'Capability' };
export const LABEL: Field = { name: 'label', label: 'Label', hint: 'team=web', adds: true };
