// remote() never repeats work that it has seen end, even if the agent forgets the task immediately.
import type { ServerResponse } from 'node:http';
import { eventually } from '../../support/eventually.js';
import { useFleet } from './fleet.js';
import type { Partner } from './partner.js';

const fleet = useFleet();
const says = (text: string) => ({ messageId: 'a', role: 'ROLE_AGENT', parts: [{ text }] });
const taskIn = (state: string, text: string) => ({
  task: { id: 't', contextId: 'c', status: { state: `TASK_STATE_${state}`, message: says(text) } },
});
const rpc = (body: string, result: object) => JSON.stringify({ jsonrpc: '2.0', id: JSON.parse(body).id, result });
const submit = () => fleet.client.submit('translate', 'hello');

/** Responds to every message with `result`. The partner knows no such task. */
async function responding(result: object, poll?: (response: ServerResponse) => unknown): Promise<Partner> {
  const partner = await fleet.partner();
  partner.intercept = (method, response, body) =>
    method === 'SendMessage' ? response.end(rpc(body, result)) : method === 'GetTask' && poll?.(response);
  await fleet.bridge(partner.url, { price: { usd: 1 } });
  return partner;
}

/** Fails the first attempt after it has recorded its message. */
function failCharge(): void {
  const { tasks } = fleet.client.instance.ports;
  const once = tasks.once.bind(tasks);
  const spy = jest.spyOn(tasks, 'once').mockImplementation((id, token, key, result) => {
    if (key !== 'remote 1 charged') return once(id, token, key, result);
    spy.mockRestore();
    return Promise.reject(new Error('interrupted'));
  });
}

it.each([
  ['finds no task', undefined],
  ['fails', (response: ServerResponse) => response.writeHead(503).end()],
  ['is refused', (response: ServerResponse) => response.writeHead(405).end()],
])('trusts a completed response if the poll %s', async (_, poll) => {
  const partner = await responding(taskIn('COMPLETED', 'booked'), poll);
  expect(await fleet.client.result(await submit())).toMatchObject({ text: 'booked' });
  expect(partner.count('SendMessage')).toBe(1);
});

it.each(['REJECTED', 'CANCELED'])('trusts a response in the state %s', async (state) => {
  const partner = await responding(taskIn(state, 'no rooms'));
  expect((await fleet.client.outcome(await submit())).error?.message).toContain('no rooms');
  expect(partner.count('SendMessage')).toBe(1);
});

it.each([
  ['task', taskIn('COMPLETED', 'booked')],
  ['message', { message: says('booked') }],
])('keeps the result of a %s for the next attempt', async (_, result) => {
  const partner = await responding(result);
  failCharge();
  const task = await submit();
  expect(await fleet.client.result(task)).toMatchObject({ text: 'booked' });
  expect(await fleet.client.task(task)).toMatchObject({ failed_attempts: 1, cost: { usd: 1 } });
  expect(partner.count('SendMessage')).toBe(1);
});

it('keeps a large result for the next attempt', async () => {
  const text = 'x'.repeat(100_000);
  await responding(taskIn('COMPLETED', text));
  failCharge();
  expect(await fleet.client.result(await submit())).toMatchObject({ text });
});

it('fails permanently if a result was too large to keep, and is lost', async () => {
  await fleet.connect({ MUSTER_MAX_PAYLOAD: '70000', MUSTER_MAX_VALUE: '70000' });
  const partner = await responding(taskIn('COMPLETED', 'x'.repeat(100_000)));
  failCharge();
  expect(await fleet.client.outcome(await submit())).toMatchObject({
    reason: 'not_retryable',
    error: { code: 'REMOTE_FAILED', message: expect.stringContaining('completed, but its result was lost') },
  });
  expect(partner.count('SendMessage')).toBe(1);
});

it.each([true, false])('takes the result from a stream (appended: %s)', async (append) => {
  const partner = await fleet.partner(true);
  await fleet.bridge(partner.url, { pollMs: 60_000 });
  const task = await submit();
  const turn = (await partner.turn(1)).artifact([{ text: 'bon' }]);
  await eventually(() => partner.count('SubscribeToTask'), Boolean);
  for await (const _ of fleet.client.stream(task)) break;
  partner.forget();
  turn.artifact([{ text: append ? 'jour' : 'salut' }], append).end();
  expect(await fleet.client.result(task)).toMatchObject({ text: append ? 'bonjour' : 'salut' });
  expect(partner.turns).toHaveLength(1);
});

it('takes the result from the response to an answer', async () => {
  const partner = await fleet.partner();
  partner.onTurn = (turn) => turn.begin().end('INPUT_REQUIRED', 'Which room?');
  partner.intercept = (method, response, body) => {
    if (method !== 'SendMessage' || partner.count(method) !== 2) return false;
    partner.forget();
    return response.end(rpc(body, taskIn('COMPLETED', 'booked')));
  };
  await fleet.bridge(partner.url);
  const task = await submit();
  await eventually(() => fleet.client.approve(task, { note: '12' }), Boolean);
  expect(await fleet.client.result(task)).toMatchObject({ text: 'booked' });
  expect(partner.count('SendMessage')).toBe(2);
});
