// The bank and the model provider, on one loopback port. Both write what they see to the evidence.
import { once } from 'node:events';
import { createServer, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import {
  type Customer,
  type Effect,
  type Evidence,
  entriesOf,
  type ModelCall,
  type Payment,
  TOKENS_PER_CALL,
} from './evidence.js';
import { type Prompt, type Reply, replyTo } from './model.js';

type Tool = Effect['tool'] | 'look_up' | 'track' | 'reopen';
type BankRequest = Partial<Payment> &
  Pick<Effect, 'isSingle'> & { readonly customer: Customer; readonly key: string; readonly by?: 'cheque' };

export interface Call {
  readonly customer: Customer;
  /** `cheque` is a refund by another route, which has its own outages. */
  readonly name: Tool | Reply['stage'] | 'cheque';
}

export interface Interference {
  /** Resolves to an HTTP status with which the call fails, without an effect or a bill. */
  before(call: Call): Promise<number | undefined>;
  /** The call has taken effect and is billed. Its response waits for this, and is never sent after `drop`. */
  after(call: Call): Promise<'drop' | undefined>;
}

const USAGE = { prompt_tokens: 10, completion_tokens: TOKENS_PER_CALL - 10, total_tokens: TOKENS_PER_CALL };

export async function startServices(evidence: Evidence, orders: Record<Customer, Payment>, interference: Interference) {
  function transact(tool: Tool, { customer, key, account, usd, isSingle }: BankRequest): string {
    if (tool === 'track') return `The parcel of ${customer} is in transit.`;
    if (tool === 'look_up') return `ORDER-${customer} account ${orders[customer].account} usd ${orders[customer].usd}`;
    if (tool === 'reopen') return `Ticket ${evidence.push({ kind: 'compensation', customer })} is open again.`;
    if (!key) throw new Error(`The call of ${tool} has no idempotency key.`);
    const effects = entriesOf(evidence, 'effect');
    const first = effects.find((effect) => effect.key === key);
    const receipt = first?.receipt ?? `${tool.toUpperCase()}-${customer}-${101 + effects.length}`;
    evidence.push({ kind: 'effect', customer, tool, key, account, usd, receipt, isSingle });
    return receipt;
  }

  async function bank(tool: Tool, request: BankRequest, response: ServerResponse): Promise<void> {
    const call = { customer: request.customer, name: request.by ?? tool };
    const status = await interference.before(call);
    if (status !== undefined) return fail(response, status);
    const result = transact(tool, request);
    if ((await interference.after(call)) !== 'drop') response.end(result);
  }

  async function provider(prompt: Prompt, response: ServerResponse): Promise<void> {
    const reply = replyTo(prompt);
    const { customer, subject } = reply;
    const entry: ModelCall = {
      kind: 'model call',
      customer,
      subject,
      prompt: JSON.stringify(prompt.messages),
      order: reply.order,
      isFinal: reply.calls.length === 0,
      tokens: 0,
    };
    const id = evidence.push(entry);
    const call = { customer, name: subject === 'track' ? subject : reply.stage };
    const status = await interference.before(call);
    if (status !== undefined) return fail(response, status);
    entry.tokens = TOKENS_PER_CALL;
    if ((await interference.after(call)) !== 'drop') complete(response, reply, id, prompt.stream === true);
  }

  const errors: unknown[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    const [, service, tool] = request.url!.split('/');
    request.on('data', (chunk) => chunks.push(chunk));
    request.on('end', () => {
      const body = JSON.parse(String(Buffer.concat(chunks)));
      // Otherwise a client could reuse a connection just as the server closes it.
      response.setHeader('connection', 'close');
      (service === 'bank' ? bank(tool as Tool, body, response) : provider(body, response)).catch((error) => {
        errors.push(error);
        fail(response, 400);
      });
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
    /** Throws if a request could not be served, because the evidence is then incomplete. */
    close(): void {
      server.close();
      server.closeAllConnections();
      if (errors.length > 0) throw errors[0];
    },
  };
}

function fail(response: ServerResponse, status: number): void {
  response.writeHead(status, { 'content-type': 'application/json', ...(status === 429 && { 'retry-after': '1' }) });
  response.end(JSON.stringify({ error: { message: 'The service is unavailable.' } }));
}

function complete(response: ServerResponse, { calls, text }: Reply, id: number, isStreamed: boolean): void {
  const tool_calls = calls.map(([name, input], index) => ({
    index,
    id: `call_${id}_${index}`,
    type: 'function',
    function: { name, arguments: JSON.stringify(input) },
  }));
  const message = { role: 'assistant', ...(calls.length > 0 ? { content: '', tool_calls } : { content: text }) };
  const finish_reason = calls.length > 0 ? 'tool_calls' : 'stop';
  const body = JSON.stringify({
    id: `completion-${id}`,
    object: isStreamed ? 'chat.completion.chunk' : 'chat.completion',
    created: 1,
    model: 'gpt-4o',
    choices: [{ index: 0, [isStreamed ? 'delta' : 'message']: message, finish_reason }],
    usage: USAGE,
  });
  response.setHeader('content-type', isStreamed ? 'text/event-stream' : 'application/json');
  response.end(isStreamed ? `data: ${body}\n\ndata: [DONE]\n\n` : body);
}
