// A bus-only agent that runs the bank's tools (docs/integrations/protocol.md). Such an agent has no steps or budgets, so
// a workflow calls the model, and submits a task for each tool call.
//
// The agent borrows a client's broker connection, so that it also runs on virtual time. It only gets, acknowledges and
// publishes messages.
import { setTimeout as delay } from 'node:timers/promises';
import { capability, workflow } from 'muster';
import type { Delivery } from '../../../src/base/bus/port.js';
import { callBank, callModelWithin, RETRY, runLoop, type Ticket } from './desk.js';
import { offering, type Way } from './way.js';

const POLL_MS = 100;
const HEARTBEAT_MS = 30_000;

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

  async agent({ instance }, setup) {
    const { bus } = instance.ports;
    const prefix = instance.config.MUSTER_PREFIX;
    const agent_id = 'clerk';
    const report = (type: string, fields: object) =>
      bus.publish({
        exchange: `${prefix}.result`,
        routingKey: type,
        body: Buffer.from(JSON.stringify({ type, ...fields })),
      });

    async function run(delivery: Delivery): Promise<void> {
      const { body, headers, redelivered, routingKey } = delivery.message;
      const task = JSON.parse(String(body));
      const about = { agent_id, task_id: task.id, attempt: headers['x-muster-attempt'] ?? 1 };
      await report('task.started', {
        ...about,
        redelivered,
        copy: headers['x-muster-copy'] ?? 0,
        routing_key: routingKey,
        task,
      });
      await callBank(setup, task.parameters.tool, task.parameters, task.id).then(
        (output) => report('task.completed', { ...about, output }),
        ({ message }) => report('task.failed', { ...about, error: { code: 'BANK_FAILED', message } }),
      );
      delivery.ack();
    }

    const queues = [`${prefix}.task.bank.p2`, `${prefix}.inbox.${agent_id}`];
    await report('agent.register', { agent: { agent_id, agent_name: agent_id, capabilities: [{ name: 'bank' }] } });
    for (const queue of queues) while ((await bus.inspect(queue)) === undefined) await delay(POLL_MS);
    const heartbeat = setInterval(() => report('agent.heartbeat', { agent_id }), HEARTBEAT_MS);

    let isStopping = false;
    async function serve(): Promise<void> {
      while (!isStopping) {
        const delivery = (await bus.get(queues[0]!)) ?? (await bus.get(queues[1]!));
        await (delivery === undefined ? delay(POLL_MS) : run(delivery));
      }
    }

    const served = serve();
    return {
      async stop() {
        isStopping = true;
        await served;
        clearInterval(heartbeat);
        await report('agent.leave', { agent_id });
      },
    };
  },
};
