/** Provider packages whose `fetch` returns the responses of a test, for what the scripted server does not send. */
import { createAnthropic } from '@ai-sdk/anthropic';
import { createOpenAI } from '@ai-sdk/openai';
import { createOpenAICompatible } from '@ai-sdk/openai-compatible';
import type { Wire } from '../../support/model-protocols.js';

/** `respond` returns a body, the events of a stream, or a response. */
export function providers(respond: (body: Wire) => unknown, baseURL = 'http://127.0.0.1/v1') {
  const bodies: Wire[] = [];
  const fetch = async (_: unknown, init?: RequestInit): Promise<Response> => {
    const body = JSON.parse(init!.body as string);
    bodies.push(body);
    const reply = await respond(body);
    if (reply instanceof Response) return reply;
    if (!Array.isArray(reply)) return Response.json(reply);
    const events = reply.map((event) => `data: ${JSON.stringify(event)}\n\n`).join('');
    return new Response(events, { headers: { 'content-type': 'text/event-stream' } });
  };
  const options = { baseURL, apiKey: 'test', fetch };
  return {
    bodies,
    openai: createOpenAI(options),
    anthropic: createAnthropic(options),
    compatible: (name: string) => createOpenAICompatible({ ...options, name }),
  };
}

/** A response of the Chat Completions protocol. */
export function chat(body: Wire, usage: object, model = body.model): unknown {
  const message = { role: 'assistant', content: 'Done' };
  const whole = { id: '1', created: 1, model, usage };
  const choices = [{ index: 0, finish_reason: 'stop', [body.stream ? 'delta' : 'message']: message }];
  return body.stream ? [{ ...whole, choices }] : { ...whole, choices };
}

/** A response of the Messages protocol, without streaming. */
export const message = ({ model }: Wire, usage: object) => ({
  type: 'message',
  id: '1',
  model,
  content: [{ type: 'text', text: 'Done' }],
  stop_reason: 'end_turn',
  usage,
});
