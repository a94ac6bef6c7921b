// The agents of the TypeScript templates, and their failures, with restricted logins. Their own tests run in memory.
import { readUIMessageStream, type UIMessage } from 'ai';
import { type agent, type Client, NonRetryableError, type Offer } from 'muster';
import { chatHandler } from 'muster/chat';
import { chatTransport } from 'muster/chat/browser';
import { scriptedModel } from 'muster/testing';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { postgresSettings } from '../support/postgres.js';

// The templates are compiled with settings of their own.
const { createHelpdesk } = require('../../templates/chat/agent/support.ts') as {
  createHelpdesk(model: unknown): ReturnType<typeof agent>;
};
const { ticketWorkflow } = require('../../templates/worker/src/tickets.ts') as {
  ticketWorkflow(services: object): Offer;
};

let w: DeployedWorld;
let client: Client;
beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { ...(await postgresSettings()), MUSTER_DEFAULTS: '0.3' } });
  client = await w.connect();
});
afterAll(() => w.close());

async function nextApproval() {
  const [approval] = await eventually(
    () => client.approvals(),
    ({ length }) => length > 0,
  );
  return approval!.task;
}

describe('the worker', () => {
  const sendMail = async (to: string) =>
    to === 'nobody' ? Promise.reject(new NonRetryableError('no such mailbox')) : undefined;
  beforeAll(() => w.join('worker', [ticketWorkflow({ model: scriptedModel(() => 'Sorry!'), sendMail })]));

  it.each([
    ['approve', 'ann', { output: { sent: true } }],
    ['refuse', 'ann', { output: { sent: false } }],
    ['approve', 'nobody', { status: 'dead' }],
  ])('ends a ticket after the decision to %s a refund for %s', async (decision, customer, outcome) => {
    const task = await client.submit('answer-ticket', { customer, message: 'It broke.', refundUsd: 200 });
    const asking = await nextApproval();
    await (decision === 'approve' ? client.approve(asking) : client.refuse(asking, { reason: 'too much' }));
    expect(await client.outcome(task)).toMatchObject(outcome);
  });
});

it('the chat tells its model about a failed tool and a failed sub-agent', async () => {
  const toolCalls = [
    { name: 'lookUpOrder', input: { order: '9' } },
    { name: 'shipping', input: { parcel: 'PX-77' } },
  ];
  const model = scriptedModel((request) => {
    if (!JSON.stringify(request).includes('Where is my lamp?')) throw new NonRetryableError('the carrier is closed');
    return request.toolResults.length === 0 ? { toolCalls } : JSON.stringify(request.toolResults);
  });
  await w.join('helpdesk', createHelpdesk(model).offers);
  const route = chatHandler('support', { client, authorize: () => ({ user: 'ann' }) });
  const transport = chatTransport({
    id: 'talk',
    api: 'http://localhost/',
    fetch: (url, init) => route(new Request(url, init)),
  });
  const stream = await transport.sendMessages({
    chatId: 'talk',
    trigger: 'submit-message',
    messageId: undefined,
    messages: [{ id: 'question', role: 'user', parts: [{ type: 'text', text: 'Where is my lamp?' }] }],
    abortSignal: undefined,
  });
  let last: UIMessage | undefined;
  for await (last of readUIMessageStream({ stream, terminateOnError: true }));
  const answer = last?.parts.findLast((part) => part.type === 'text')?.text;
  expect(answer).toContain('You have no order 9');
  expect(answer).toContain('The model could not answer');
});
