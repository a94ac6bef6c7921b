// An input or result: a string as it is, anything else as JSON.
import type { ValueRef } from '../../../core/data/values/contract.js';
import { blobText } from '../../../core/data/values/rules.js';
import { Code } from '../components.js';

interface Props {
  readonly label: string;
  readonly value: unknown;
  /** Replaces a value that is too large to show. */
  readonly blob?: ValueRef | undefined;
}

export const valueText = (value: unknown): string =>
  typeof value === 'string' && value !== '' ? value : JSON.stringify(value, null, 2);

export function Value({ label, value, blob }: Props) {
  if (blob !== undefined) return <Code label={label}>{blobText(blob)}</Code>;
  const text = value == null ? '{}' : valueText(value);
  return text === '{}' ? null : <Code label={label}>{text}</Code>;
}
