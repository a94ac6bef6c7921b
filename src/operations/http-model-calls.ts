// The operations with which HTTP agents charge their model calls at Muster's prices; see docs/guides/models.md.

import { beginCall, endCall } from '../ai/remote-call.js';
import { begin, begun, end, ended } from '../ai/remote-contract.js';
import { gives, takes } from '../base/validation/named-schemas.js';
import { fence, report } from './http-agents.js';

export const operations = [
  report(
    'begin-model-call',
    'beginModelCall',
    'Estimate the cost of a model call and reserve it, waiting if necessary',
    takes('ModelCallStart', fence.extend(begin.shape)),
    (_, attempt, call, signal, instance) => beginCall(instance, attempt, call, signal),
    {
      output: gives('ModelCallGrant', begun),
      answer: 'Whether the call may be made.',
      errors: ['BUDGET_SPENT', 'PRICE_UNKNOWN', 'SUSPENDED'],
    },
  ),
  report(
    'end-model-call',
    'endModelCall',
    'Charge the usage of a model call, and release its reservation',
    takes('ModelCallEnd', fence.extend(end.shape)),
    (_, attempt, call, __, instance) => endCall(instance, attempt, call),
    { output: gives('ModelCallCharge', ended), answer: 'What was charged.' },
  ),
];
