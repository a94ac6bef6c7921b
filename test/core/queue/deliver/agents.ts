// Agents of each kind with one slot for the capability 'job', and their stalled forms.

import type { Client } from '../../../../src/app/client/client.js';
import { Instance } from '../../../../src/app/instance.js';
import { repeat } from '../../../../src/base/async/service.js';
import type { AgentRecord } from '../../../../src/core/registry/contract.js';
import { agent, capability, workflow } from '../../../../src/index.js';
import { httpAgentsOf } from '../../../../src/interfaces/http-agents/agents.js';
import { startAmqpAgent } from '../../../support/amqp-agent.js';

const FAILURE = { code: 'ENOSPC', message: 'No space left on device.' };
const LEASE_MS = 60_000;

export type Job = {
  readonly name: string;
  /** For a workflow: it runs this many steps, and then waits for an approval. */
  readonly steps?: number;
};

export interface Member {
  readonly id: string;
  readonly tags: string[];
  readonly release: string | undefined;
  readonly isWorkflow: boolean;
  /** Resolves to whether the attempt succeeds. */
  work(job: Job): Promise<boolean>;
}

export interface Running {
  stop(): Promise<unknown>;
}

function withSdk(client: Client, { id, tags, release, isWorkflow, work }: Member): Promise<Running> {
  const job = capability('job', { breaker: false });
  const run = async (input: unknown): Promise<void> => {
    if (!(await work(input as Job))) throw new Error(FAILURE.message);
  };
  const waiting = workflow(job, async (input, flow) => {
    const { steps = 0 } = input as { steps?: number };
    for (let n = 0; n < steps; n++) await flow.step(`step ${n}`, () => n);
    if (steps > 0) await flow.approval('go');
    await flow.step('work', () => run(input));
  });
  return agent(id, isWorkflow ? waiting : job.handle(run), { concurrency: 1, tags, release }).start(client);
}

async function overHttp(client: Client, { id, tags, release, work }: Member): Promise<Running> {
  const agents = httpAgentsOf(client.instance);
  const card = { agent_id: id, agent_name: id, capacity: 1, tags, release, capabilities: [{ name: 'job' }] };
  const { instance } = await agents.register(card);
  const stopping = new AbortController();
  const beat = async (): Promise<void> => void (await agents.beat(id, instance));
  const { ports, emitter } = client.instance;
  const beats = repeat('heartbeat', beat, { clock: ports.clock, emitter, everyMs: 20_000 });
  void beats.start();
  const serve = async (): Promise<void> => {
    while (!stopping.signal.aborted) {
      const { tasks } = await agents.claim(id, { instance, max: 1, waitMs: 20_000, holding: [] }, stopping.signal);
      for (const { id: task, token, parameters } of tasks) {
        const named = { agent: id, instance, task, token };
        const hasSucceeded = await work(parameters as Job);
        await (hasSucceeded ? agents.complete(named, null) : agents.fail(named, FAILURE, { retryable: true }));
      }
    }
    await beats.stop();
    await agents.leave(id, instance);
  };
  const served = serve();
  const stop = (): Promise<void> => {
    stopping.abort();
    return served;
  };
  return { stop };
}

const overAmqp = ({ instance }: Client, { id, tags, work }: Member): Promise<Running> =>
  startAmqpAgent({
    bus: instance.ports.bus,
    clock: instance.ports.clock,
    prefix: instance.config.MUSTER_PREFIX,
    id,
    tags,
    pausesWhileBusy: true,
    capability: { name: 'job' },
    work: async ({ parameters }) => ((await work(parameters as Job)) ? {} : { error: FAILURE }),
  });

export const START = { SDK: withSdk, HTTP: overHttp, AMQP: overAmqp };

/**
 * Leaves in the servers what a frozen process does: a registration with a valid lease, and queues that nothing reads.
 * Only the SDK reports its stall. test/e2e/stalls.live.test.ts freezes a real process.
 */
export async function stall({ instance: { ports, config } }: Client, former: AgentRecord): Promise<Running> {
  const instance = await Instance.open(ports, config, former.agent_id);
  const { agents, tasks, clock } = instance.ports;
  const { agent_id: id, kind } = former;
  const holder = kind === 'full' ? instance.id : former.instance;
  await agents.join(former, holder, kind, LEASE_MS);
  const beat = async (): Promise<void> =>
    void (await agents.beat(holder, LEASE_MS, kind === 'full' ? 5000 : undefined));
  await beat();
  if (kind === 'full') {
    const ignore = (): void => undefined;
    await tasks.onAssigned(holder, ignore, ignore);
    await tasks.setOpenings({ instance: holder, capabilities: [{ name: 'job', slots: 1, urgent: 1 }] });
  }
  const beats = repeat('lease', beat, { clock, emitter: instance.emitter, everyMs: 5000 });
  void beats.start();
  const stop = async (): Promise<void> => {
    await beats.stop();
    await agents.leave(id, holder, 'stopped');
    await instance.close();
  };
  return { stop };
}
