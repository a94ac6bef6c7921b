// Says how far an action in the journal has reached, for the CLI and the dashboard. Pure functions.
import type { JournalEntry } from './store.js';

type Entry = { readonly details?: JournalEntry['details'] | undefined };

const MAX_VALUES = 3;

/** Whether the action has selected tasks or dead letters by a filter. */
export const isBulk = ({ details }: Entry): boolean => (details?.filter ?? details?.select) !== undefined;

/** Such as '60 changed; capability mail, label team=a', or 'to 20 %' for a release. Empty for other actions. */
export function extentText({ details = {} }: Entry): string {
  const { percent } = Object(details.after);
  if (typeof percent === 'number') return `to ${percent} %`;
  if (!isBulk({ details })) return '';
  const { filter = details.select, changed, to } = details;
  const conditions = fieldsText(filter) || 'all';
  const target = typeof to === 'string' ? to : fieldsText(to);
  return [typeof changed === 'number' && `${changed} changed`, conditions, target && `to ${target}`]
    .filter(Boolean)
    .join('; ');
}

function fieldsText(fields: unknown): string {
  const given = Object.entries(Object(fields)).filter(([, value]) => value !== undefined && value !== null);
  return given.map(([name, value]) => `${name} ${valueText(name, value)}`).join(', ');
}

function valueText(name: string, value: unknown): string {
  if (typeof value === 'number' && (name === 'since' || name === 'until')) return new Date(value).toISOString();
  if (typeof value !== 'object') return String(value);
  const values = Array.isArray(value) ? value : Object.entries(value!).map((label) => label.join('='));
  const more = values.length > MAX_VALUES ? ` and ${values.length - MAX_VALUES} more` : '';
  return values.slice(0, MAX_VALUES).join(' ') + more;
}
