// A task that has asked several questions accepts a decision only with its key.
import type { Client } from '../../src/index.js';
import { eventually } from './eventually.js';

/** Resolves to the key of the approval that the task waits for, once it has exactly one. */
export async function pendingKey(
  client: Pick<Client, 'approvals'>,
  task: string | { readonly id: string },
): Promise<string> {
  const id = typeof task === 'string' ? task : task.id;
  const keysOf = async () => (await client.approvals()).find((one) => one.task === id)?.approvals ?? [];
  return (await eventually(keysOf, (keys) => keys.length === 1))[0]!;
}
