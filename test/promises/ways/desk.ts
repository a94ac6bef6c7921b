// The application code that the ways share: clients of the bank and the provider, and a tool loop without a framework.

/** The configuration of one agent process. */
export interface Setup {
  /** The URL of the bank and the provider. */
  readonly services: string;
  /** The URL of Muster's HTTP API. */
  readonly api: string;
  /** Release 2 rewords the instructions, and renumbers the accounts. */
  readonly release: 1 | 2;
  /** The release that the agent states, if any. */
  readonly releaseName?: 'r1' | 'r2';
  readonly modelTimeoutMs: number;
  /** On servers, RabbitMQ's address with the login of a bus-only agent. */
  readonly brokerUrl?: string;
}

/** Both releases run at the same time. */
export const agentId = ({ releaseName }: Setup, id = 'clerk'): string => (releaseName === 'r2' ? `${id}-2` : id);

export type Ticket = {
  readonly request: string;
};
export type ToolInput = {
  readonly customer: string;
  readonly account?: string;
  readonly by?: 'cheque';
};
export interface Message {
  readonly role: string;
  readonly content: string;
  readonly tool_calls?: { id: string; function: { name: string; arguments: string } }[];
  readonly tool_call_id?: string;
}

export const TOOLS = ['credit', 'look_up', 'refund', 'track'];
export const MAX_TOKENS = 1000;
export const RETRY = { max_attempts: 4, base_ms: 100, cap_ms: 100 };
export const REFUSED = 'The refund was refused.';

export const instructions = ({ release }: Setup): string =>
  release === 1 ? 'You work at a refund desk.' : 'You handle refunds. Be brief.';

/** The payment for the model's call of `refund`. */
export const payout = ({ release }: Setup, input: ToolInput): ToolInput =>
  release === 1 ? input : { ...input, account: String(Number(input.account) + 1) };

export const questionFor = (payment: ToolInput): string => `Pay ${JSON.stringify(payment)}?`;

export const firstMessages = (setup: Setup, request: string): Message[] => [
  { role: 'system', content: instructions(setup) },
  { role: 'user', content: request },
];

export const callsOf = ({ tool_calls = [] }: Message) =>
  tool_calls.map(({ id, function: call }) => ({ id, name: call.name, input: JSON.parse(call.arguments) as ToolInput }));

export const toolMessage = (id: string, content: string): Message => ({ role: 'tool', tool_call_id: id, content });

async function post(url: string, body: object, signal?: AbortSignal): Promise<string> {
  const response = await fetch(url, { method: 'POST', body: JSON.stringify(body), signal });
  if (!response.ok) throw new Error(await response.text(), { cause: response });
  return response.text();
}

export const callBank = ({ services }: Setup, tool: string, input: object, key?: string): Promise<string> =>
  post(`${services}/bank/${tool}`, { ...input, key });

export async function callModel(setup: Setup, messages: Message[]): Promise<{ message: Message; tokens: number }> {
  const body = { messages, tools: TOOLS.map((name) => ({ function: { name } })), max_tokens: MAX_TOKENS };
  const response = await post(`${setup.services}/v1/chat/completions`, body, AbortSignal.timeout(setup.modelTimeoutMs));
  const { choices, usage } = JSON.parse(response);
  return { message: choices[0].message, tokens: usage.total_tokens };
}

type Budget = { reserve(amounts: { tokens: number }): Promise<{ settle(used: { tokens: number }): Promise<unknown> }> };

/** Reserves, calls and settles, as docs/guides/budgets.md teaches. */
export async function callModelWithin(budget: Budget, setup: Setup, messages: Message[]): Promise<Message> {
  const reservation = await budget.reserve({ tokens: MAX_TOKENS });
  const { message, tokens } = await callModel(setup, messages).catch(async (error) => {
    if (error.name === 'TimeoutError') await reservation.settle({ tokens: MAX_TOKENS });
    throw error;
  });
  await reservation.settle({ tokens });
  return message;
}

/** How a way makes each part of the loop durable. `step` is unique within the ticket. */
export interface Steps {
  model(step: string, messages: Message[]): Promise<Message>;
  tool(step: string, name: string, input: ToolInput): Promise<string>;
  approval(step: string, question: string): Promise<boolean>;
}

export async function runLoop(setup: Setup, { request }: Ticket, steps: Steps): Promise<string> {
  const messages = firstMessages(setup, request);
  for (let round = 1; ; round++) {
    const message = await steps.model(`model-${round}`, messages);
    if (message.tool_calls === undefined) return message.content;
    const results = callsOf(message).map(async ({ id, name, input }) => {
      const step = `${name}-${round}`;
      if (name !== 'refund') return toolMessage(id, await steps.tool(step, name, input));
      const payment = payout(setup, input);
      const isApproved = await steps.approval(`approve-${round}`, questionFor(payment));
      return toolMessage(id, isApproved ? await steps.tool(step, name, payment) : REFUSED);
    });
    messages.push(message, ...(await Promise.all(results)));
  }
}
