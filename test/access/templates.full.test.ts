// The agents of the templates, and their failures, with restricted logins. Their own tests run in memory.
import { join } from 'node:path';
import { readUIMessageStream, type UIMessage } from 'ai';
import { type agent, type Client, NonRetryableError, type Offer } from 'muster';
import { chatHandler } from 'muster/chat';
import { chatTransport } from 'muster/chat/browser';
import { scriptedModel } from 'muster/testing';
import { openAccess } from '../../src/core/access/open.js';
import { muster } from '../interfaces/cli/terminal.js';
import { killPythons, ROOT, spawnPython } from '../python/support.js';
import { DeployedWorld } from '../support/deployed-world.js';
import { eventually } from '../support/eventually.js';
import { type Caller, serving } from '../support/http.js';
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
let http: Caller | undefined;
beforeAll(async () => {
  w = await DeployedWorld.open({ settings: { ...(await postgresSettings()) } });
  client = await w.connect();
});
afterAll(async () => {
  await killPythons();
  await http?.stop();
  await w.close();
});

async function nextApproval() {
  const [approval] = await eventually(
    () => client.approvals(),
    ({ length }) => length > 0,
  );
  return approval!.task;
}

const PYTHON_AGENT = `
from muster import NonRetryable
from pydantic_ai.models.test import TestModel
from app.tickets import create_helpdesk

def send_mail(to, text, key):
    if to == "nobody":
        raise NonRetryable("no such mailbox")

create_helpdesk(TestModel(custom_output_text="Sorry!"), send_mail).run()
`;

/** As in a deployment, the agent has an API key, and the API has the manager's login. */
async function startPython(): Promise<void> {
  const api = await w.connect('manager');
  const { config, ports } = api.instance;
  http = await serving(api, { authenticator: openAccess(config, ports.apiKeys, ports.clock, false) });
  const command = 'access keys create --role agent --agent python --capability answer_ticket --label template';
  const { out } = await muster(command.split(' '), w.logins.as('operator'));
  const python = await spawnPython(['-B', '-c', PYTHON_AGENT], {
    api: http.api.url,
    cwd: join(ROOT, 'templates/python'),
    env: { AGENT_ID: 'python', MUSTER_API_KEY: out.trim() },
  });
  await python.printed('is running');
}

async function startWorker(): Promise<void> {
  const sendMail = async (to: string) =>
    to === 'nobody' ? Promise.reject(new NonRetryableError('no such mailbox')) : undefined;
  await w.join('worker', [ticketWorkflow({ model: scriptedModel(() => 'Sorry!'), sendMail })]);
}

describe.each([
  ['worker', startWorker, 'answer-ticket', { refundUsd: 200 }],
  ['python', startPython, 'answer_ticket', { refund_usd: 200 }],
])('the template %s', (_, start, capability, refund) => {
  beforeAll(start);

  it.each([
    ['approve', 'ann', { output: { sent: true } }],
    ['refuse', 'ann', { output: { sent: false } }],
    ['approve', 'nobody', { status: 'dead' }],
  ])('ends a ticket after the decision to %s a refund for %s', async (decision, customer, outcome) => {
    const task = await client.submit(capability, { customer, message: 'It broke.', ...refund });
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
  const route = chatHandler('support', { client, authorize: () => ({ user: 'ann', mayDecide: () => true }) });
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
