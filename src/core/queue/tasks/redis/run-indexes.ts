// The indexes of runs by root, label and tenant. Each is a subset of the index of all runs, with the same scores, so
// that lists have one order and one kind of cursor. A run is in an index if any of its tasks may match.
import { hash } from 'node:crypto';
import type { Labels } from '../contract.js';

/** Labels are arbitrary strings, so a key contains only a digest. */
export const labelDigest = (name: string, value: string): string =>
  hash('sha256', JSON.stringify([name, value]), 'base64url').slice(0, 16);

export const tenantIndex = (tenant: string): string => `label:#tenant:{${tenant}}`;

type Tenants = readonly { readonly tenant?: string | undefined }[];

/** The indexes of tasks in `run`, as run-indexes.lua reads them. A root is not in its own index. */
export function indexNames(run: string, root: string, labels: Labels | undefined, tenants: Tenants): string {
  const tree = root === run || root === '' ? '' : `tree:{${root}}`;
  if (labels === undefined && tenants.every(({ tenant }) => tenant === undefined)) return tree;
  const names = new Set(Object.entries(labels ?? {}).map(([name, value]) => `label:${labelDigest(name, value)}`));
  for (const { tenant } of tenants) if (tenant !== undefined) names.add(tenantIndex(tenant));
  return [tree, ...names].join(' ').trim();
}
