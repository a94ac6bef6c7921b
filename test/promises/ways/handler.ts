// A plain handler that waits (docs/guides/waiting.md).
import { capability } from 'muster';
import { callBank, callModelWithin, RETRY, runLoop, type Ticket } from './desk.js';
import { offering, type Way } from './way.js';

export const handler: Way = {
  agent: offering((setup) => [
    capability('desk', { retry: RETRY }).handle((ticket, context) =>
      runLoop(setup, ticket as Ticket, {
        model: (step, messages) => context.once(step, () => callModelWithin(context, setup, messages)),
        approval: (step, question) => context.approval(step, { question }),
        async tool(step, name, input) {
          if (name !== 'track') return context.once(step, (key) => callBank(setup, name, input, key));
          // Both customers have an order 7.
          const task = await context.client.submit('track', { order: 7 }, { idempotencyKey: 'parcel-7' });
          return String(await context.client.result(task));
        },
      }),
    ),
    capability('track').handle(async (_, { client, id }) =>
      callBank(setup, 'track', { customer: (await client.task(id))!.tenant }),
    ),
  ]),
};
