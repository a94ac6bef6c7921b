// The provider's model. It knows only its prompt, and never repeats an action whose receipt is anywhere in that prompt.
// A repeated effect therefore means that the effect was run again, or that the model was not told about it.
import { type Customer, receiptsIn, requestText, type Subject, TENANT_BUDGET, TOKENS_PER_CALL } from './evidence.js';

/** The fields of OpenAI's chat completions request that the model reads. */
export interface Prompt {
  readonly messages: readonly { role: string; content?: unknown; tool_calls?: { function: { name: string } }[] }[];
  readonly tools: readonly { function: { name: string } }[];
  readonly stream?: boolean;
}

export interface Reply {
  readonly customer: Customer;
  readonly subject: Subject;
  readonly order: number;
  /** How far the work is, by what the prompt shows. */
  readonly stage: 'plan' | 'decide' | 'answer';
  readonly calls: readonly ToolCall[];
  /** The answer, if there are no calls. */
  readonly text: string;
}
type ToolCall = readonly [name: string, input: object];

/** How often the model calls a tool for one message. */
const MAX_CALLS: Record<string, number> = {
  credit: 2,
  look_up: 2,
  refund: 1,
  specialist: 1,
  track: TENANT_BUDGET / TOKENS_PER_CALL + 1,
};

export function replyTo({ messages, tools }: Prompt): Reply {
  const turn = messages.slice(messages.findLastIndex(({ role }) => role === 'user'));
  const request = /Customer (\w+): (\w+) order (\d+)/.exec(JSON.stringify(turn[0]));
  if (request === null) throw new Error(`The prompt has no request: ${JSON.stringify(messages)}`);
  const customer = request[1] as Customer;
  const subject = request[2] as Subject;
  const order = Number(request[3]);
  const known = JSON.stringify(messages);
  const receipts = receiptsIn(known).join(' ');
  const payment = /ORDER-\w+ account (\d+) usd (\d+)/.exec(known);
  const isRefunded = receipts.includes('REFUND');

  const wanted: ToolCall[] = [];
  if (subject === 'track') wanted.push(['track', { customer }]);
  else if (!isRefunded) {
    if (!receipts.includes('CREDIT')) wanted.push(['credit', { customer }]);
    if (payment === null) wanted.push(['look_up', { customer }]);
    else if (wanted.length === 0) wanted.push(['refund', { customer, account: payment[1], usd: Number(payment[2]) }]);
  }

  const hasTools = wanted.every(([name]) => tools.some((tool) => tool.function.name === name));
  const briefing = [requestText(customer, subject, order), receipts, payment?.[0]].join(' ');
  const possible: ToolCall[] = hasTools ? wanted : [['specialist', { request: briefing }]];
  const made = turn.flatMap(({ tool_calls }) => tool_calls ?? []).map((call) => call.function.name);
  return {
    customer,
    subject,
    order,
    stage: isRefunded ? 'answer' : payment === null ? 'plan' : 'decide',
    calls: possible.filter(([name]) => made.filter((each) => each === name).length < MAX_CALLS[name]!),
    text: `Dear ${customer}, your receipts: ${receipts || 'none'}.`,
  };
}
