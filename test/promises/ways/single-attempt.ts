// A plain handler that takes no precautions: it has a `catch` around its waits, and submits without keys. Each
// payment is a task with one attempt, which asks for its own approval (docs/guides/retries.md).
import { capability } from 'muster';
import {
  callBank,
  callModelWithin,
  questionFor,
  REFUSED,
  RETRY,
  runLoop,
  type Ticket,
  type ToolInput,
} from './desk.js';
import { offering, type Way } from './way.js';

type Payment = { readonly tool: string; readonly input: ToolInput };

export const singleAttempt: Way = {
  agent: offering((setup) => [
    capability('desk', { retry: RETRY }).handle((ticket, context) =>
      runLoop(setup, ticket as Ticket, {
        model: (step, messages) => context.once(step, () => callModelWithin(context, setup, messages)),
        approval: async () => true,
        async tool(step, tool, input) {
          if (tool === 'look_up' || tool === 'track') return context.once(step, () => callBank(setup, tool, input));
          // The account differs between releases.
          const payment = { tool, input: await context.once(`${step}-input`, () => input) };
          const { id } = await context.client.submit('pay', payment);
          try {
            return String(await context.result(id));
          } catch (error) {
            // The judges object to this payment, so it must be unreachable.
            if (Object(error).code !== 'SUSPENDED') throw error;
            return callBank(setup, 'refund', { ...input, by: 'cheque' }, `${context.id}/cheque`);
          }
        },
      }),
    ),
    capability('pay', { retry: { max_attempts: 1 } }).handle(async (payment, context) => {
      const { tool, input } = payment as Payment;
      if (tool === 'refund' && !(await context.approval('approve', { question: questionFor(input) }))) return REFUSED;
      return callBank(setup, tool, { ...input, isSingle: true }, context.id);
    }),
  ]),
};
