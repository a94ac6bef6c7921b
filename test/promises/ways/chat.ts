// A chat whose sub-agent pays the refund, and the requests that a browser sends to its route (docs/guides/chat.md).
import { randomUUID } from 'node:crypto';
import { convertToModelMessages, streamText, type UIMessage } from 'ai';
import { chat, chatHandler } from 'muster/chat';
import { eventually } from '../../support/eventually.js';
import type { Report } from '../judges/evidence.js';
import { loop, loopOptions, specialist } from './ai-sdk.js';
import { RETRY } from './desk.js';
import { offering, type Way } from './way.js';

export const conversation: Way = {
  agent: offering((setup) => [
    chat(
      'desk',
      async ({ messages, ai }) =>
        streamText({
          ...loopOptions(ai, setup, ['credit', 'look_up', 'track', 'specialist']),
          messages: await convertToModelMessages(messages),
          // The turn reports its error. By default, the SDK also prints it.
          onError: () => undefined,
        }),
      { retry: RETRY },
    ),
    loop(specialist, setup, ['refund']),
  ]),
  remembers: true,

  // Both customers have the same user name and conversation ids.
  open(client, { customer, name: id, text, budget }) {
    const route = chatHandler('desk', {
      client,
      authorize: () => ({ user: 'ann', tenant: customer, budget, mayDecide: () => true }),
    });
    async function request(command?: object): Promise<Response> {
      const headers = { 'content-type': 'application/json' };
      const init = command && { method: 'POST', headers, body: JSON.stringify({ id, ...command }) };
      const send = () => route(new Request(`http://desk.test/?id=${id}`, init));
      const response = await eventually(send, ({ status }) => status !== 503);
      if (!response.ok) throw new Error(await response.text());
      return response;
    }
    const report = async () => reportOf((await (await request()).json()) as Page);
    return {
      report,
      async send() {
        const message = { id: randomUUID(), role: 'user', parts: [{ type: 'text', text }] };
        for (let copy = 0; copy < 2; copy++)
          await (await request({ action: 'send', kind: 'new', request: message.id, message })).body?.cancel();
      },
      async cancel() {
        const { status } = await report();
        await request({ action: 'stop' });
        return status === 'open';
      },
    };
  },
};

interface Page {
  readonly messages: readonly UIMessage[];
  readonly isOpen: boolean;
}

function reportOf({ messages, isOpen }: Page): Report {
  if (isOpen) return { status: 'open', text: '' };
  const answer = messages.at(-1);
  if (answer?.role !== 'assistant') return { status: 'unknown', text: 'The page shows no answer.' };
  const ending = Object(answer.parts.find(({ type }) => type === 'data-ending')).data;
  if (ending) return { status: ending.state === 'stopped' ? 'cancelled' : 'failed', text: JSON.stringify(answer) };
  return { status: 'completed', text: answer.parts.map((part) => (part.type === 'text' ? part.text : '')).join('') };
}
