// A conversation outlives its workflows, and each history knows only its own idempotency keys. A receipt names the one
// workflow that may have the message with a key. It is written before the message, so a crash between the two loses
// nothing: the history of that workflow decides whether the message arrived.
import { digestOf } from '../../../base/json/digest.js';
import type { StoredWorkflow, WorkflowStore } from './store.js';

/** A receipt is a hidden record in the workflow store. No workflow can have this type, or an id that begins with it. */
const RECEIPT = '#receipt';

export interface Receipt {
  readonly id: string;
  /** undefined: the key is new. */
  readonly workflow: string | undefined;
  readonly version: number;
}

/** `message`: the values that identify the message across all conversations. */
export async function readReceipt(store: WorkflowStore, message: readonly string[]): Promise<Receipt> {
  const id = `${RECEIPT}-${digestOf([...message])}`;
  const stored = await store.find(id);
  return { id, workflow: stored && workflowOfReceipt(stored), version: stored?.version ?? 0 };
}

/** Resolves to false if another caller has changed the receipt since it was read. */
export async function writeReceipt(store: WorkflowStore, { id, version }: Receipt, workflow: string): Promise<boolean> {
  const creates = { type: RECEIPT, hasTask: false, ifExists: 'write', isHidden: true } as const;
  const { outcome } = await store.write(id, { creates, version, set: { state: { workflow }, status: 'completed' } });
  return outcome === 'written';
}

/** undefined: the record is not a receipt. */
export const workflowOfReceipt = ({ type, state }: StoredWorkflow): string | undefined =>
  type === RECEIPT ? (state.workflow as string) : undefined;
