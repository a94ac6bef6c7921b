// `npm run dev`: starts the agent, and submits one ticket. Without servers, both run in this process's memory.
import { connect } from 'muster';
import helpdesk from './agent.ts';
import { answerTicket } from './tickets.ts';

const client = await connect();
await helpdesk.start(client);

const task = await client.submit(answerTicket, { customer: 'ann', message: 'My lamp arrived broken.', refundUsd: 25 });
console.log('Result:', await client.result(task));
console.log('Edit src/tickets.ts to run it again, or press Ctrl-C.');
