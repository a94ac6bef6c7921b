// Caps on the backlog of a capability or a tenant.
//
// Invariant: while that backlog has reached its cap, no new root is stored. The script that would store it decides, after
// it has ruled out a duplicate. Children, retries, replays and recovered tasks are counted, but never refused. Nor is a
// published task or run with an order key or a debounce: waiting in RabbitMQ, it would lose its position. Any other
// published task waits on a waitlist; see waitlist/store.ts.
import { BacklogFull } from '../../queue/task/errors.js';

export interface Cap {
  /** 'capability:<name>' or 'tenant:<name>'. */
  readonly name: string;
  readonly max: number;
}

/** `waiting`: in the partition that has the most. */
export type CapState = Cap & { readonly waiting: number };

/** A new task, as far as caps concern it. Its id selects the partition. */
export interface CapSubject {
  readonly id: string;
  readonly capability: string;
  readonly tenant?: string | undefined;
}

const RETRY_AFTER_SECONDS = 5;

export const backlogFull = ({ name, max }: Cap): Error =>
  BacklogFull(name, max, { details: { cap: name, max, retry_after_seconds: RETRY_AFTER_SECONDS } });

/** The names of the caps that would apply to a task. */
export const capsOver = ({ capability, tenant }: Omit<CapSubject, 'id'>): string[] =>
  tenant === undefined ? [`capability:${capability}`] : [`capability:${capability}`, `tenant:${tenant}`];

export function subjectOf(cap: string): { readonly tenant: string } | { readonly capability: string } {
  const name = cap.slice(cap.indexOf(':') + 1);
  return cap.startsWith('tenant:') ? { tenant: name } : { capability: name };
}
