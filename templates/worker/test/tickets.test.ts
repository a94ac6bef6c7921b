import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { agent } from 'muster';
import { ManualWorld, scriptedModel } from 'muster/testing';
import { answerTicket, ticketWorkflow } from '../src/tickets.ts';

/** Submits a ticket to a Muster in memory, whose clock skips every wait. */
async function submit(t: TestContext, refundUsd: number) {
  const world = await ManualWorld.open();
  const model = scriptedModel(['Sorry!']);
  const mails: string[] = [];
  const sendMail = async (to: string, text: string) => void mails.push(`${to}: ${text}`);
  const tickets = ticketWorkflow({ model, sendMail });
  const helpdesk = await agent('helpdesk', tickets).start(world.client);
  t.after(async () => {
    await world.until(helpdesk.stop());
    await world.close();
    // Fails on a forgotten `await`.
    assert.deepEqual(world.warnings, []);
  });
  const task = await world.client.submit(answerTicket, { customer: 'ann', message: 'It broke.', refundUsd });
  return { world, model, mails, task };
}

test('a large refund waits for approval, and the model is asked only once', async (t) => {
  const { world, model, mails, task } = await submit(t, 200);
  const approval = await world.approval(task);
  assert.equal(approval.question, 'Promise ann a refund of $200?');
  await world.advance(24 * 3_600_000);
  assert.deepEqual(mails, []);

  await approval.approve();
  assert.deepEqual(await world.until(world.client.result(task)), { reply: 'Sorry!', sent: true });
  assert.deepEqual(mails, ['ann: Sorry!']);
  assert.equal(model.requests.length, 1);
});

test('nothing is sent if nobody approves within a week', async (t) => {
  const { world, mails, task } = await submit(t, 200);
  assert.equal((await world.until(world.client.result(task))).sent, false);
  assert.deepEqual(mails, []);
});
