// A workflow with code steps, and a task whose failure it handles (docs/guides/workflows.md).

import { capability, workflow } from 'muster';
import { CUSTOMERS } from '../judges/evidence.js';
import { callBank, callModelWithin, RETRY, runLoop, type Ticket, type ToolInput } from './desk.js';
import { offering, type Way } from './way.js';

export const durableWorkflow: Way = {
  agent: offering((setup) => [
    workflow(capability('desk', { retry: RETRY }), async (ticket, flow) => {
      const answer = await runLoop(setup, ticket as Ticket, {
        model: (step, messages) => flow.step(step, () => callModelWithin(flow.context, setup, messages)),
        approval: (step, question) => flow.approval(step, { question }),
        async tool(step, name, input) {
          if (name !== 'refund') return flow.step(step, (key) => callBank(setup, name, input, key));
          try {
            return String(await flow.task(step, 'pay', { ...input }));
          } catch (error) {
            if (Object(error).code !== 'STEP_FAILED') throw error;
            return flow.step('cheque', (key) => callBank(setup, name, { ...input, by: 'cheque' }, key));
          }
        },
      });
      // Last, because a replay repeats the steps that follow an undone one.
      const customer = CUSTOMERS.find((name) => (ticket as Ticket).request.includes(name));
      return flow.step('close', () => answer, { undo: () => callBank(setup, 'reopen', { customer }) });
    }),
    capability('pay', { retry: RETRY }).handle((payment, context) =>
      context.once('pay', (key) => callBank(setup, 'refund', payment as ToolInput, key)),
    ),
  ]),
};
