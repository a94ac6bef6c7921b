// How the trial of a stored task ends. test/interfaces/cli/task-try.live.test.ts runs the command.
import { startTrialAgent } from '../../../src/app/agent/agent.js';
import { capability, type Offer, workflow } from '../../../src/index.js';
import type { Code } from '../../../src/integrations/changes/sandbox.js';
import { tryTask } from '../../../src/integrations/changes/try-task.js';

function attempt(offers: readonly Offer[], approves = false) {
  const start: Code['start'] = ({ client }, concurrency) => startTrialAgent(client, offers, concurrency);
  const code = { versions: new Map(), handlers: offers.map(({ name }) => name), start };
  const message = { capability: 'work', parameters: {} } as never;
  return tryTask(code, { id: 'night.work', message, dependencies: {} }, { approves });
}
const work = capability('work');
const asking = work.handle((_, context) => context.approval('major', { question: 'Upgrade?' }));

it.concurrent.each([
  ['a retryable error', new Error('red')],
  ['an outage', Object.assign(new Error('red'), { code: 'ECONNREFUSED' })],
  ['a rate limit', Object.assign(new Error('red'), { status: 429 })],
])('ends with the first failure, also after %s', async (_, error) => {
  let attempts = 0;
  const failing = work.handle(() => {
    attempts += 1;
    throw error;
  });
  expect(await attempt([failing])).toMatchObject({
    status: 'failed',
    error: { message: expect.stringContaining('red') },
  });
  expect(attempts).toBe(1);
});

it.concurrent('runs the steps, short sleeps and subtasks of a workflow', async () => {
  const flowing = workflow('work', async (_, flow) => {
    await flow.sleep('pause', 1200);
    return [await flow.step('own', () => 1), await flow.context.subtask('other', 'part')];
  });
  const part = capability('part').handle(() => 2);
  expect(await attempt([flowing, part])).toMatchObject({ status: 'completed', result: [1, 2] });
});

it.concurrent.each<[string, Offer, RegExp]>([
  ['an approval', asking, /Upgrade\?/],
  ['a long sleep', work.handle((_, context) => context.sleep('day', 86_400_000).then(() => 1)), /timer/],
  ['an unoffered subtask', work.handle((_, context) => context.subtask('s', 'gone').then(() => 1)), /'gone'/],
  [
    'an agent with a tag',
    work.handle((_, context) => context.subtask('s', 'work', {}, { requires: ['gpu'] }).then(() => 1)),
    /no agent/,
  ],
])('ends if the task waits for %s', async (_, offer, why) => {
  expect(await attempt([offer])).toMatchObject({ status: 'waiting', why: expect.stringMatching(why) });
});

it.concurrent('reports that the handler has skipped its branch', async () => {
  const skipping = work.handle((_, context) => context.skip('Nothing is outdated.'));
  expect(await attempt([skipping])).toMatchObject({ status: 'skipped', why: 'Nothing is outdated.' });
});

it.concurrent('gives approvals on request', async () => {
  expect(await attempt([asking], true)).toMatchObject({ status: 'completed', result: true });
});

it.concurrent('does not wait for a task that nobody awaits or offers', async () => {
  const submitting = work.handle(async (_, context) => (await context.client.submit('mail', {})).id);
  expect(await attempt([submitting])).toMatchObject({ status: 'completed' });
});
