// Attaches the backlog's caps and waitlists to the kernel.

import type { Policy } from '../../queue/policy.js';
import type { SubmitRequest } from '../../queue/submit/request.js';
import { writesFirst } from '../../queue/submit/request.js';
import type { NewTask, Refused } from '../../queue/submit/store.js';
import { backlogFull } from './caps.js';
import { ticketOf } from './waitlist/store.js';

const capError = ([name, max]: Refused['details']): Error => backlogFull({ name: String(name), max: Number(max) });

export const backlogPolicy: Policy = {
  name: 'backlog',
  // The script that stores the tasks checks the caps too, but its refusal would come too late.
  provision({ tasks }, { request, records, entrance }) {
    if (!writesFirst(request) || !entrance.watermark || isUncapped(request, records[0]!)) return undefined;
    return tasks.fullCap(records).then((refused) => refused && capError(refused.details));
  },
  refusalError: capError,
  keepsRefused: async ({ tasks }, published) =>
    (await tasks.changeTicket(ticketOf(published), { kind: 'drop' })) !== undefined,
};

/** No cap refuses such a task: see caps.ts. */
const isUncapped = ({ message }: SubmitRequest, { orderKey, unique, waitlisted }: NewTask): boolean =>
  waitlisted?.isUncapped === true ||
  (message !== undefined && (orderKey ?? unique?.debounce ?? unique?.replaces) !== undefined);
