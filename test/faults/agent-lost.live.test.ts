// Agents that die or only appear dead: their tasks promptly run elsewhere, and their late reports have no effect.
import { eventually } from '../support/eventually.js';
import type { TaskStep } from '../support/fleet-process.js';
import { figure } from '../support/load.js';
import { type Settings, type World, world } from '../support/world.js';

jest.setTimeout(240_000);

let w: World;
async function open(settings: Settings = {}): Promise<void> {
  w = await world({ settings });
  await w.manager();
}
afterEach(() => w.close());

async function agentRecord(id: string) {
  return (await w.client.agents({ include_offline: true })).find((match) => match.agent.agent_id === id)?.agent;
}

/** Two agents; the one that got the task, and the other. */
async function pair(task: TaskStep) {
  const agents = await Promise.all(['first', 'second'].map((id) => w.spawnAgent(id, { options: { concurrency: 1 } })));
  const { id } = await w.client.submit('work', task, { retry: { max_attempts: 2 } });
  const { agent } = await w.until('task.started', { task: id });
  const [holder, other] = agent === 'first' ? agents : agents.reverse();
  return { task: id, holder: holder!, other: other! };
}

it('reruns the task of a killed agent elsewhere long before the lease expires, without using an attempt', async () => {
  await open({ MUSTER_LEASE_MS: 240_000 });
  const { task, holder, other } = await pair({ firstMs: 240_000, say: 'done' });
  const killed = performance.now();
  await holder.kill();
  await w.until('task.started', { task, attempt: 2, agent: other.id }, 60_000);
  const restartedMs = performance.now() - killed;
  expect(await w.client.outcome(task)).toMatchObject({
    status: 'completed',
    attempt: 2,
    output: { say: 'done', agent: other.id },
  });
  expect(await w.client.task(task)).toMatchObject({ failed_attempts: 0, lost_attempts: 1 });

  await eventually(
    () => agentRecord(holder.id),
    (record) => record?.status === 'offline',
    { withinMs: 60_000 },
  );
  figure(
    `killed agent: its task started elsewhere after ${Math.round(restartedMs)} ms; it was offline after ${Math.round(performance.now() - killed)} ms`,
  );
});

it('takes a task from a hung agent when its lease expires, rejects its late result, and lets the agent rejoin', async () => {
  await open();
  // The agent is paused long before it finishes. By the time it resumes, the task's duration has elapsed.
  const { task, holder, other } = await pair({ firstMs: 10_000, blocking: true });
  const stopped = performance.now();
  holder.signal('SIGSTOP');
  await w.until('task.started', { task, attempt: 2, agent: other.id }, 60_000);
  const restartedMs = performance.now() - stopped;
  await eventually(
    () => agentRecord(holder.id),
    (record) => record?.status === 'offline',
    { withinMs: 60_000 },
  );
  figure(
    `hung agent: its task started elsewhere after ${Math.round(restartedMs)} ms; it was offline after ${Math.round(performance.now() - stopped)} ms`,
  );
  expect(await w.client.outcome(task)).toMatchObject({ status: 'completed', attempt: 2, output: { agent: other.id } });

  holder.signal('SIGCONT');
  await w.until('task.stale', { task, agent: holder.id }, 60_000);
  expect(await w.client.task(task)).toMatchObject({
    status: 'completed',
    attempt: 2,
    failed_attempts: 0,
    lost_attempts: 1,
    result: { agent: other.id },
  });
  await eventually(
    () => agentRecord(holder.id),
    (record) => record?.status === 'active',
    { withinMs: 60_000 },
  );
  const more = await w.client.submit('work', { say: 'back' }, { assignedTo: holder.id });
  expect(await w.client.result(more)).toMatchObject({ say: 'back', agent: holder.id });
});

it('acks a duplicate of a task running elsewhere before the broker closes the channel, and loses nothing', async () => {
  await open();
  const spawn = (id: string) => w.spawnAgent(id, { options: { concurrency: 1, ackAfterMs: 400 } });
  const holder = await spawn('holder');
  const { id: task } = await w.client.submit('work', { firstMs: 240_000 }, { retry: { max_attempts: 2 } });
  await w.until('task.started', { task, agent: 'holder' });
  await spawn('other');
  // As a relay does after a missing confirm.
  const { bus, tasks } = w.client.instance.ports;
  const body = Buffer.from((await tasks.body(task))!);
  await bus.publish({ exchange: `${w.prefix}.task`, routingKey: 'task.work.p2', messageId: task, body, type: 'task' });
  await w.until('task.duplicate', { task, state: 'running' }, 60_000);
  await holder.kill();
  await w.until('task.started', { task, attempt: 2, agent: 'other' }, 60_000);
  expect(await w.client.outcome(task)).toMatchObject({ status: 'completed', attempt: 2 });
});
