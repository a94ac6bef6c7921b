// The indexes of runs by root, label and tenant. Each is a subset of the index of all runs, with the same scores, so
// that lists have one order and one kind of cursor. A run is in an index if any of its tasks may match.
import { hash } from 'node:crypto';
import type { Labels } from '../../tasks/contract.js';
import type { LabelEntry } from './labels.js';

/** Labels are arbitrary strings, so a key contains only a digest. */
export const labelDigest = (name: string, value: string): string =>
  hash('sha256', JSON.stringify([name, value]), 'base64url').slice(0, 16);

/** A source id is indexed like a label, under a name that is too long for one. */
const SOURCE_ID = '#source id'.padEnd(65);

/** What the indexes of labels know of a task, or are asked for. */
export const indexedLabels = <Value extends string | null>(
  labels: Readonly<Record<string, Value>> | undefined,
  sourceId: string | undefined,
): Readonly<Record<string, Value | string>> | undefined =>
  sourceId === undefined ? labels : { ...labels, [SOURCE_ID]: sourceId };

export const tenantIndex = (tenant: string): string => `label:#tenant:{${tenant}}`;

type Tenants = readonly { readonly tenant?: string | undefined }[];

/** The indexes of tasks in `run`, as run-indexes.lua reads them. A root is not in its own index. */
export function indexNames(
  run: string,
  root: string,
  labels: Labels | undefined,
  tenants: Tenants,
  more: readonly LabelEntry[] = [],
): string {
  const tree = root === run || root === '' ? '' : `tree:{${root}}`;
  if (labels === undefined && more.length === 0 && tenants.every(({ tenant }) => tenant === undefined)) return tree;
  const names = new Set([...Object.entries(labels ?? {}), ...more].map((label) => `label:${labelDigest(...label)}`));
  for (const { tenant } of tenants) if (tenant !== undefined) names.add(tenantIndex(tenant));
  return [tree, ...names].join(' ').trim();
}
