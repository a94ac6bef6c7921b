// A ManualWorld is Muster in memory, on a clock that skips every wait.
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { agent } from 'muster';
import { ManualWorld, scriptedModel } from 'muster/testing';
import { answerTicket, ticketWorkflow } from '../src/tickets.ts';

async function submit(world: ManualWorld, refundUsd: number) {
  const model = scriptedModel(['Sorry!']);
  const mails: string[] = [];
  const sendMail = async (to: string, text: string) => void mails.push(`${to}: ${text}`);
  await agent('helpdesk', ticketWorkflow({ model, sendMail })).start(world.client);
  const task = await world.client.submit(answerTicket, { customer: 'ann', message: 'It broke.', refundUsd });
  return { model, mails, task };
}

test('a large refund waits for approval, and the model is asked only once', async () => {
  await using world = await ManualWorld.open();
  const { model, mails, task } = await submit(world, 200);
  const approval = await world.approval(task);
  assert.equal(approval.question, 'Promise ann a refund of $200?');
  await world.advance(24 * 3_600_000);
  assert.deepEqual(mails, []);

  await approval.approve();
  assert.deepEqual(await world.until(world.client.result(task)), { reply: 'Sorry!', sent: true });
  assert.deepEqual(mails, ['ann: Sorry!']);
  assert.equal(model.requests.length, 1);
  // Fails on a forgotten `await`.
  assert.deepEqual(world.warnings, []);
});

test('nothing is sent if nobody approves within a week', async () => {
  await using world = await ManualWorld.open();
  const { mails, task } = await submit(world, 200);
  assert.equal((await world.until(world.client.result(task))).sent, false);
  assert.deepEqual(mails, []);
  assert.deepEqual(world.warnings, []);
});
