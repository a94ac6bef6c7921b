// A bus-only agent that runs the bank's tools (docs/integrations/protocol.md). Such an agent has no steps or budgets, so
// a workflow calls the model, and submits a task for each tool call.
//
// In memory, the agent borrows a client's broker connection, so that it runs on virtual time.
import { capability, workflow } from 'muster';
import { openBus } from '../../../src/base/bus/bus.js';
import { systemClock } from '../../../src/base/time/clock.js';
import { startAmqpAgent } from '../../support/amqp-agent.js';
import { agentId, callBank, callModelWithin, RETRY, runLoop, type Ticket } from './desk.js';
import { offering, type Way } from './way.js';

export const amqpAgent: Way = {
  coordinator: offering(
    (setup) => [
      workflow(capability('desk', { retry: RETRY }), (ticket, flow) =>
        runLoop(setup, ticket as Ticket, {
          model: (step, messages) => flow.step(step, () => callModelWithin(flow.context, setup, messages)),
          tool: async (step, tool, input) =>
            String(await flow.task(step, 'bank', { tool, ...input }, { retry: RETRY })),
          approval: (step, question) => flow.approval(step, { question }),
        }),
      ),
    ],
    'coordinator',
  ),

  agent: async ({ instance }, setup) =>
    startAmqpAgent({
      bus:
        setup.brokerUrl === undefined
          ? instance.ports.bus
          : await openBus({ urls: [setup.brokerUrl], name: 'bank', topology: 'skip', sendUserId: true }),
      clock: systemClock,
      prefix: instance.config.MUSTER_PREFIX,
      id: agentId(setup),
      capability: { name: 'bank' },
      work({ id, parameters }) {
        const call = parameters as { tool: string };
        return callBank(setup, call.tool, call, id).then(
          (output) => ({ type: 'task.completed', output }),
          ({ message }) => ({ type: 'task.failed', error: { code: 'BANK_FAILED', message } }),
        );
      },
    }),
};
