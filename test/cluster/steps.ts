// What the cluster test checks, in order. Each step resolves with a summary of what it saw.
import assert from 'node:assert/strict';
import { setTimeout as delay } from 'node:timers/promises';
import type { AgentRecord } from '../../src/core/registry/contract.js';
import type { Task } from '../../src/core/tasks/contract.js';
import type { Overview } from '../../src/modules/views/overview/contract.js';
import type { ShownTask } from '../../src/modules/views/tasks/contract.js';
import type { Installation } from './installation.js';
import type { Pod } from './namespace.js';

type Step = (muster: Installation) => Promise<string>;

const SHORT = { behavior: 'sleep', ms: 100 };
const FINISH_FILE = '/tmp/finish';
const PUBLISHED_TASKS = 20;
const NEIGHBORS = 3;
const KILLED_EXIT_CODE = 137;

const resultOf = (task: Task) => task.result as { pod: string; release: string };
const containersOf = ({ status }: Pod) => [
  ...(status.initContainerStatuses ?? []),
  ...(status.containerStatuses ?? []),
];

/** Waits for the tasks. Each must complete in its first attempt. */
async function completedOnce(muster: Installation, ids: readonly string[]): Promise<Task[]> {
  const tasks: Task[] = [];
  for (const id of ids) tasks.push(await muster.task(id, 'completed'));
  const repeated = tasks.filter(({ attempt }) => attempt !== 1);
  assert.deepEqual(repeated, [], 'Some tasks needed another attempt.');
  return tasks;
}

async function runOne(muster: Installation, id: string): Promise<{ pod: string; release: string }> {
  const [task] = await completedOnce(muster, [await muster.publish(id, SHORT)]);
  return resultOf(task!);
}

export const install: Step = async (muster) => {
  const { namespace } = muster;
  const unrestricted = ['run', 'unrestricted', '--image=none', '--dry-run=server'];
  const refusal = () => namespace.kubectl(unrestricted).catch(({ message }) => message);
  // A new namespace refuses all pods until it has a service account.
  assert.match(await muster.until(refusal, (text) => !text.includes('service account')), /violates PodSecurity/);
  await muster.install('v1');
  const pods = await namespace.pods();
  const troubled = pods.filter(
    (pod) => pod.status.phase === 'Failed' || containersOf(pod).some(({ restartCount }) => restartCount > 0),
  );
  assert.deepEqual(
    troubled.map(({ metadata }) => metadata.name),
    [],
    'Some pods failed or restarted.',
  );
  return `${pods.length} pods, no restart`;
};

const logs: Step = async ({ namespace }) => {
  const selector = '--selector=app.kubernetes.io/component in (manager, api, agents)';
  const lines = (await namespace.kubectl(['logs', selector, '--tail=-1'])).split('\n');
  for (const line of lines) assert.doesNotThrow(() => JSON.parse(line), `This line is not JSON: ${line}`);
  return `${lines.length} lines`;
};

const helmTest: Step = async (muster) => {
  assert.match(await muster.helmTest(), /Hello, Helm!/);
  return 'health, doctor and a greeting';
};

const publishedTasks: Step = async (muster) => {
  const ids: string[] = [];
  for (let n = 0; n < PUBLISHED_TASKS; n++) ids.push(await muster.publish(`published-${n}`, SHORT));
  return `${(await completedOnce(muster, ids)).length} tasks`;
};

const deletedPod: Step = async (muster) => {
  const pod = (await muster.workers())[0]!.metadata.name;
  const id = await muster.publish('drained', { behavior: 'await_file', path: FINISH_FILE });
  await muster.task(id, 'running');
  await muster.namespace.kubectl(['delete', 'pod', pod, '--wait=false']);
  await muster.until(
    () => muster.get<AgentRecord>(`/agents/${pod}`),
    (agent) => agent?.draining === true,
  );
  await muster.namespace.kubectl(['exec', pod, '--container=agent', '--', 'touch', FINISH_FILE]);
  const [drained] = await completedOnce(muster, [id]);
  assert.equal(resultOf(drained!).pod, pod);
  assert.notEqual((await runOne(muster, 'after-deletion')).pod, pod);
  return 'its task finished there, and the next ran on the new pod';
};

const outOfMemory: Step = async (muster) => {
  // Suspects with equal losses start in the order of their ids, so the leaking task is the first to run alone.
  const leaking = await muster.publish('oom-leak', { behavior: 'leak', neighbors: NEIGHBORS });
  const neighbors: string[] = [];
  for (let n = 0; n < NEIGHBORS; n++)
    neighbors.push(await muster.publish(`oom-neighbor-${n}`, { behavior: 'neighbor' }));
  let ending: { reason: string; exitCode: number } | undefined;
  try {
    const completed: Task[] = [];
    for (const id of neighbors) completed.push(await muster.task(id, 'completed'));
    assert.deepEqual(new Set(completed.map(({ lost_attempts }) => lost_attempts)), new Set([2]));
    const crashing = async () =>
      (await muster.get<Overview>('/api/v1/overview'))!.needs.find(({ kind }) => kind === 'crashing');
    const reported = await muster.until(crashing, Boolean);
    assert.equal(reported!.command, `muster task cancel ${leaking}`);

    const { attempts } = (await muster.get<ShownTask>(`/api/v1/tasks/${leaking}`))!;
    const fourthStart = attempts[3]!.started_at!;
    const late = completed.filter(({ started_at }) => started_at! > fourthStart);
    assert.deepEqual(late, [], 'Some healthy tasks waited for the fourth crash.');
    const [container] = containersOf((await muster.workers())[0]!);
    ending = container!.state.terminated ?? container!.lastState.terminated;
    // The reason is usually OOMKilled, but containerd can miss that event.
    assert.equal(ending?.exitCode, KILLED_EXIT_CODE);
  } finally {
    // Otherwise it would also break the later steps.
    await muster.post(`/api/v1/tasks/${leaking}/cancel`);
  }
  const { lost_attempts } = await muster.task(leaking, 'cancelled');
  await runOne(muster, 'after-oom');
  return `${ending?.reason}; ${NEIGHBORS} healthy tasks completed before the fourth crash; status named the cause, which was cancelled after ${lost_attempts} losses`;
};

/** Publishes tasks from before a change until the release `to` gets them. They overlap, so some are always running. */
async function underLoad(muster: Installation, from: string, to: string, change: () => Promise<void>): Promise<string> {
  const everyMs = 250 * muster.slow;
  const publish = (n: number) => muster.publish(`${from}-to-${to}-${n}`, { behavior: 'sleep', ms: 3 * everyMs });
  const ids = [await publish(0)];
  await muster.task(ids[0]!, 'completed');
  let isChanging = true;
  const load = async (): Promise<void> => {
    while (isChanging) {
      ids.push(await publish(ids.length));
      await delay(everyMs);
    }
  };
  const changeAndAwaitRelease = async (): Promise<void> => {
    try {
      await change();
      const latest = async () => resultOf(await muster.task(ids.at(-1)!, 'completed')).release;
      await muster.until(latest, (release) => release === to);
    } finally {
      isChanging = false;
    }
  };
  await Promise.all([load(), changeAndAwaitRelease()]);
  const releases = (await completedOnce(muster, ids)).map((task) => resultOf(task).release);
  assert.equal(releases[0], from);
  assert.equal((await runOne(muster, `${from}-to-${to}-next`)).release, to);
  const on = (name: string) => `${releases.filter((release) => release === name).length} on ${name}`;
  return `${ids.length} tasks ran once each: ${on(from)}, ${on(to)}`;
}

const audit: Step = async (muster) => {
  const { conserved, drift, tasks, letters } = JSON.parse(await muster.muster('audit', '--json'));
  assert.deepEqual({ conserved, drift, letters }, { conserved: true, drift: 0, letters: 0 });
  return `${tasks} tasks, no drift, no dead letter`;
};

/** The steps after the installation. */
export const STEPS: Readonly<Record<string, Step>> = {
  'pods log only JSON': logs,
  'helm test': helmTest,
  'published tasks': publishedTasks,
  'a deleted pod': deletedPod,
  'an OOM kill': outOfMemory,
  'an upgrade between releases under load': (muster) => underLoad(muster, 'v1', 'v2', () => muster.upgrade('v2', 'v1')),
  'a rollback under load': (muster) => underLoad(muster, 'v2', 'v1', () => muster.rollBack()),
  'the audit': audit,
};
