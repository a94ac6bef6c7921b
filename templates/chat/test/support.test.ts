import assert from 'node:assert/strict';
import { test } from 'node:test';
import { readUIMessageStream, type UIMessage } from 'ai';
import { chatHandler } from 'muster/chat';
import { chatTransport } from 'muster/chat/browser';
import { ManualWorld, type ScriptedModel, scriptedModel } from 'muster/testing';
import { createHelpdesk } from '../agent/support.ts';

process.env.SHOP_FILE = ':memory:';

/** Runs the agent and its route in memory, and sends one message as the page does. */
async function ask(world: ManualWorld, model: ScriptedModel, user: string, text: string) {
  await createHelpdesk(model).start(world.client);
  const route = chatHandler('support', { client: world.client, authorize: () => ({ user, mayDecide: () => true }) });
  const id = 'conversation';
  const transport = chatTransport({
    id,
    api: 'http://localhost/',
    fetch: (url, init) => route(new Request(url, init)),
  });

  async function answer(): Promise<string | undefined> {
    const stream = await transport.sendMessages({
      chatId: id,
      trigger: 'submit-message',
      messageId: undefined,
      messages: [{ id: 'question', role: 'user', parts: [{ type: 'text', text }] }],
      abortSignal: undefined,
    });
    let last: UIMessage | undefined;
    for await (last of readUIMessageStream({ stream, terminateOnError: true }));
    return last?.parts.findLast((part) => part.type === 'text')?.text;
  }
  return { answer: answer() };
}

test('a refund is paid only after its approval', async () => {
  await using world = await ManualWorld.open();
  const model = scriptedModel([{ toolCalls: [{ name: 'refund', input: { order: '1001', usd: 49 } }] }, 'Refunded.']);
  const { answer } = await ask(world, model, 'ann', 'My lamp is broken.');
  const approval = await world.approval();
  assert.equal(model.requests.length, 1);

  await approval.approve();
  assert.equal(await world.until(answer), 'Refunded.');
  assert.deepEqual(model.requests[1]?.toolResults, [{ name: 'refund', output: { refundedUsd: 49 }, isError: false }]);
  // Fails on a forgotten `await`.
  assert.deepEqual(world.warnings, []);
});

test('an order is refunded only once', async () => {
  await using world = await ManualWorld.open();
  const refund = { toolCalls: [{ name: 'refund', input: { order: '1002', usd: 85 } }] };
  const model = scriptedModel([refund, refund, 'Refunded once.']);
  const { answer } = await ask(world, model, 'ann', 'Refund my blanket twice.');
  await (await world.approval()).approve();
  await (await world.approval()).approve();
  await world.until(answer);
  assert.match(String(model.requests[2]?.toolResults.at(-1)?.output), /has already been refunded/);
  assert.deepEqual(world.warnings, []);
});

test("a customer cannot read another customer's order", async () => {
  await using world = await ManualWorld.open();
  const model = scriptedModel([{ toolCalls: [{ name: 'lookUpOrder', input: { order: '1001' } }] }, 'Sorry.']);
  const { answer } = await ask(world, model, 'bob', 'What is in order 1001?');
  await world.until(answer);
  assert.match(String(model.requests[1]?.toolResults[0]?.output), /You have no order 1001/);
  assert.deepEqual(world.warnings, []);
});
