// Who can answer a handoff, and what happens to an unanswered handoff.

import type { Client } from '../../../../src/app/client/client.js';
import { agent, type Context, capability, connect, workflow } from '../../../../src/index.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import { eventually } from '../../../support/eventually.js';

let client: Client;
let agents: Record<string, { readonly client: Client; stop(): Promise<unknown> }>;
beforeEach(async () => {
  client = await connect({ memory: true });
  const review = capability('review').handle((options, context) =>
    context.handOff('audit', { reason: 'login', ask: true, ...(options as object) }),
  );
  agents = {
    ann: await agent('ann', review).start(client),
    ben: await agent(
      'ben',
      capability('audit').handle(() => 'audited'),
    ).start(client),
  };
});
afterEach(async () => {
  for (const each of Object.values(agents)) await each.stop();
  await client.close();
});

async function asked(options: object) {
  const task = await client.submit('review', options, { retry: { max_attempts: 1 } });
  await eventually(
    () => client.task(task.id),
    (seen) => seen?.status === 'suspended',
  );
  return { task, handoff: (await client.handoffs.list(task))[0]! };
}

it('an agent without the capability cannot decline', async () => {
  const { task, handoff } = await asked({});
  expect(handoff.status).toBe('requested');
  await expect(agents.ann!.client.handoffs.decline(handoff.id)).rejects.toMatchObject({ code: 'NOT_ASKED' });
  await agents.ben!.client.handoffs.decline(handoff.id, 'busy');
  expect(await client.result(task)).toEqual({ accepted: false, by: 'ben', reason: 'busy' });
});

it.each(['handler', 'workflow'])('a %s can hand off from inside once(), after its other effects', async (kind) => {
  const finished = jest.fn();
  const act = (context: Pick<Context, 'once' | 'handOff' | 'id'>) =>
    Promise.all([
      context.once('outer', () => context.once('inner', () => context.handOff('audit', { reason: 'login' }))),
      context.once('other', () =>
        eventually(
          () => client.handoffs.list(context.id),
          (found) => found.length > 0,
        ).then(() => void finished()),
      ),
    ]);
  const triage =
    kind === 'handler'
      ? capability('triage').handle((_, context) => act(context))
      : workflow('triage', (_, flow) => act(flow.context));
  agents.cy = await agent('cy', triage).start(client);
  expect(await client.result(await client.submit('triage'))).toBe('audited');
  expect(finished).toHaveBeenCalledTimes(1);
});

it('a context that is too large for a message stays with the handoff', async () => {
  const context = { diff: 'x'.repeat(20_000) };
  const { task, handoff } = await asked({ agent: 'ben', context });
  expect(handoff.context).toEqual(context);
  expect(await agents.ben!.client.threads.unread()).toMatchObject([
    { metadata: { handoff: handoff.id, context_omitted: true } },
  ]);
  await agents.ben!.client.handoffs.accept(handoff.id);
  expect(await client.result(task)).toBe('audited');
});

it('a handoff expires at its timeout, and its thread is closed', async () => {
  const task = await client.submit('review', { agent: 'ben', expiresMs: 50 });
  expect(await client.result(task)).toMatchObject({ accepted: false });
  expect(await client.handoffs.list(task)).toMatchObject([{ status: 'expired' }]);
  expect(await client.threads.list({ task: task.id })).toMatchObject([{ status: 'closed' }]);
});

it("closes the thread of an HTTP agent's expired handoff", async () => {
  const http = httpAgentsOf(client.instance);
  await http.register({ agent_id: 'hal', agent_name: 'hal', capabilities: [{ name: 'count' }] });
  const { id } = await client.submit('count', {});
  const claim = async () => {
    const { tasks } = await http.claim('hal', { max: 1, waitMs: 10_000, holding: [] }, new AbortController().signal);
    return { agent: 'hal', task: id, token: tasks[0]!.token };
  };
  await http.askHandoff(await claim(), { capability: 'audit', reason: 'login' }, 50);
  await http.complete(await claim(), 1);
  expect(await client.threads.list({ task: id })).toMatchObject([{ status: 'closed' }]);
});

it.each(['cancel', 'cancelRun'] as const)('a handoff expires, and its thread is closed, after %s()', async (end) => {
  const { task } = await asked({});
  await client[end](task.id);
  expect(await client.threads.list({ task: task.id })).toMatchObject([{ status: 'closed' }]);
  expect(await client.handoffs.list(task)).toMatchObject([{ status: 'expired' }]);
});
