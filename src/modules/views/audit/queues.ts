// Compares the queues with the store: a queue must have a message for each confirmed task that no agent has claimed.
// Quorum queue counts are up to five seconds old, and an agent may have just received a message, so a shortfall is
// reported only if it persists after a pause.

import { inboxQueue, rescueQueue, taskQueue, unroutedQueue } from '../../../base/bus/topology.js';
import { sleep } from '../../../base/time/clock.js';
import { type AgentRecord, offers } from '../../../core/registry/contract.js';
import type { AuditDeps } from './deps.js';
import type { Finding } from './rules/invariants.js';
import { checkQueue } from './rules/run.js';
import type { UnclaimedTask } from './store.js';

const LAG_MS = 6000;
/** Upper bound on the time between an agent receiving a message and claiming its task. */
const CLAIMED_MS = 1500;

export function queueOf({ agent, capability, priority }: UnclaimedTask, prefix: string): string {
  return agent === undefined ? taskQueue(prefix, capability, priority) : inboxQueue(prefix, agent);
}

export async function auditQueues(
  deps: AuditDeps,
  onProgress: (queues: number) => void,
): Promise<{ queues: number; findings: readonly Finding[] }> {
  const { store, clock } = deps;
  // Compare only messages confirmed by now. Later ones may be missing from the broker's count.
  const before = await store.now();
  const first = await checkQueues(deps, before);
  onProgress(first.queues);
  let findings = first.findings;
  for (const pause of [LAG_MS, CLAIMED_MS]) {
    if (findings.length === 0) break;
    await sleep(clock, pause);
    const short = new Set(findings.map(({ subject }) => subject));
    findings = (await checkQueues(deps, before, short)).findings;
  }
  return { queues: first.queues, findings };
}

async function checkQueues(
  deps: AuditDeps,
  before: number,
  only?: ReadonlySet<string>,
): Promise<{ queues: number; findings: Finding[] }> {
  const { store, agents, prefix } = deps;
  const counts = new Map<string, { confirmed: number; of: UnclaimedTask }>();
  for await (const page of store.unclaimed()) {
    for (const task of page) {
      const queue = queueOf(task, prefix);
      if (task.confirmedAt > before || only?.has(queue) === false) continue;
      counts.getOrInsert(queue, { confirmed: 0, of: task }).confirmed += 1;
    }
  }
  const records = counts.size === 0 ? [] : await agents.all();
  const findings: Finding[] = [];
  for (const [queue, { confirmed, of }] of counts) {
    const { messages, prefetched } = await countMessages(deps, queue, of, records);
    findings.push(...checkQueue({ queue, confirmed, messages, prefetched }));
  }
  return { queues: counts.size, findings };
}

/** Upper bound on the messages for a queue's tasks, in queues and prefetched by agents. */
async function countMessages(
  { bus, prefix }: AuditDeps,
  queue: string,
  { agent, capability }: UnclaimedTask,
  records: readonly AgentRecord[],
): Promise<{ messages: number | undefined; prefetched: number }> {
  const own = await bus.inspect(queue);
  const takers = records.filter(
    (record) =>
      record.status !== 'offline' && (agent === undefined ? offers(record, capability) : record.agent_id === agent),
  );
  // Messages that expired in an agent's inbox, or found no queue, wait in these queues until a manager forwards them.
  const aside = [
    ...(agent === undefined ? [] : [rescueQueue(prefix)]),
    ...(takers.length === 0 ? [unroutedQueue(prefix)] : []),
  ];
  let messages = own?.messages;
  for (const other of aside) messages = (messages ?? 0) + ((await bus.inspect(other))?.messages ?? 0);
  return { messages, prefetched: takers.reduce((sum, taker) => sum + prefetchedBy(taker), 0) };
}

/** An idle agent claims a message immediately. A busy one may have a full prefetch buffer. */
function prefetchedBy({ in_flight, capacity }: AgentRecord): number {
  return in_flight === 0 ? 0 : capacity + Math.min(500, Math.max(4, capacity * 2));
}
