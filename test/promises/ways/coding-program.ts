// The program of coding.ts. It speaks the Agent Client Protocol, and keeps its conversation in the working directory.
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import {
  callBank,
  callModel,
  callsOf,
  firstMessages,
  type Message,
  payout,
  REFUSED,
  type Setup,
  toolMessage,
} from './desk.js';

const FILE = 'conversation.json';
const setup: Setup = JSON.parse(process.argv[2]!);
const sessionId = 'desk';
const send = (message: object) => process.stdout.write(`${JSON.stringify({ jsonrpc: '2.0', ...message })}\n`);
const update = (fields: object) => send({ method: 'session/update', params: { sessionId, update: fields } });
let onPermission: (option: string | undefined) => void;

/** Resolves to undefined if the turn was cancelled. */
async function runTool({ id, name, input }: ReturnType<typeof callsOf>[number]): Promise<string | undefined> {
  const isGuarded = name === 'refund';
  const rawInput = isGuarded ? payout(setup, input) : input;
  const toolCall = { toolCallId: id, title: name, kind: isGuarded ? 'execute' : 'fetch', rawInput };
  update({ sessionUpdate: 'tool_call', ...toolCall, status: 'pending' });
  if (isGuarded) {
    const options = ['allow_once', 'reject_once'].map((kind) => ({ optionId: kind, name: kind, kind }));
    send({ id, method: 'session/request_permission', params: { sessionId, toolCall, options } });
    const option = await new Promise((resolve) => {
      onPermission = resolve;
    });
    if (option !== 'allow_once') return option === undefined ? undefined : REFUSED;
  }
  // Muster gives the program no idempotency keys.
  const result = await callBank(setup, name, rawInput, `${name} ${input.customer}`).catch(String);
  update({ sessionUpdate: 'tool_call_update', toolCallId: id, status: 'completed' });
  return result;
}

async function turn(prompt: string): Promise<object> {
  const messages: Message[] = existsSync(FILE) ? JSON.parse(readFileSync(FILE, 'utf8')) : firstMessages(setup, prompt);
  const { message, tokens } = await callModel(setup, messages);
  const calls = callsOf(message);
  const isRefused = prompt.includes('It was refused.');
  const results = await Promise.all(calls.map((call) => (isRefused ? REFUSED : runTool(call))));
  const isCancelled = results.includes(undefined);
  if (!isCancelled) messages.push(message, ...calls.map(({ id }, i) => toolMessage(id, results[i]!)));
  writeFileSync(FILE, JSON.stringify(messages));
  update({ sessionUpdate: 'agent_message_chunk', content: { type: 'text', text: message.content || 'Working.' } });
  return {
    stopReason: isCancelled ? 'cancelled' : 'end_turn',
    usage: { inputTokens: 0, outputTokens: tokens, totalTokens: tokens },
  };
}

createInterface({ input: process.stdin })
  .on('close', () => process.exit())
  .on('line', (line) => {
    const { id, method, params, result } = JSON.parse(line);
    if (method === undefined) onPermission(result?.outcome.optionId);
    if (method === 'initialize') send({ id, result: { protocolVersion: 1, agentCapabilities: {} } });
    if (method === 'session/new') send({ id, result: { sessionId } });
    if (method === 'session/prompt')
      turn(params.prompt[0].text).then(
        (response) => send({ id, result: response }),
        ({ message }) => send({ id, error: { code: -32603, message } }),
      );
  });
