// The number of waiting approvals in the navigation bar.
import { signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { Inbox } from '../../../modules/views/approvals/contract.js';
import { caller, get } from '../api.js';
import { currentTenant, listUrl } from '../scope/scope.js';

/** Each screen subscribes only to its own events, so the count is polled. */
const POLL_MS = 10_000;

/** undefined if it is unknown. */
export const waiting = signal<number | undefined>(undefined);

let requests = 0;

/** Shows a count, and discards the responses to earlier requests, which may arrive later. */
export function setWaiting(total: number | undefined): void {
  requests++;
  waiting.value = total;
}

export function recount(): void {
  const request = ++requests;
  const show = (found?: Inbox): void => {
    if (request === requests) setWaiting(found?.total);
  };
  // With a scope of capabilities, the total counts only the items of the page.
  const limit = caller.value?.scope?.capabilities === undefined ? 1 : 50;
  // If this fails, the screen's own request shows the error.
  get<Inbox>(listUrl('/api/v1/approvals/inbox', { limit })).then(show, () => show());
}

export function ApprovalCount() {
  const isSignedIn = caller.value !== undefined;
  useEffect(() => {
    if (!isSignedIn) return;
    recount();
    const timer = setInterval(() => document.hidden || recount(), POLL_MS);
    return () => clearInterval(timer);
  }, [isSignedIn, currentTenant()]);
  return isSignedIn && waiting.value ? <span class="badge">{waiting.value.toLocaleString('en')}</span> : null;
}
