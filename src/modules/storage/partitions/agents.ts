// The registry of a partitioned installation. Agents register and hold a lease in every partition, since the task
// scripts need to know the live agents. Partition 0 serves queries about agents.

import { waitForAll } from '../../../base/async/wait-for-all.js';
import { addCount, sum } from '../../../base/counts.js';
import { LimitsSpread } from '../../../base/partitions.js';
import type { AgentCard, AgentRecord } from '../../../core/registry/contract.js';
import type { AgentStore } from '../../../core/registry/store.js';
import type { TaskStore } from '../../../core/stores.js';
import { PartitionRouter } from './router.js';

export function joinAgentStores(
  stores: readonly AgentStore[],
  tasks: readonly Pick<TaskStore, 'held'>[],
  spreads?: (capability: string) => boolean,
): AgentStore {
  const router = new PartitionRouter(stores);
  const { first } = router;
  const others = stores.slice(1);
  /** Calls every partition, and returns the result of partition 0. */
  const everywhere = async <Answer>(ask: (store: AgentStore) => Promise<Answer>): Promise<Answer> =>
    (await router.all(ask))[0]!;
  const checkLimits = ({ capabilities }: AgentCard): void => {
    const limited = capabilities.find(({ name, limits = [] }) => limits.length > 0 && spreads?.(name));
    if (limited !== undefined) throw LimitsSpread(limited.name, 'its tasks are spread');
  };
  return {
    async join(...args) {
      checkLimits(args[0]);
      // Join partition 0 last, because an agent receives tasks as soon as it is registered there.
      await waitForAll(others.map((store) => store.join(...args)));
      return first.join(...args);
    },
    async joinIfFree(card, instance, leaseMs, state) {
      checkLimits(card);
      // Partition 0 decides who has the id.
      const joined = await first.joinIfFree(card, instance, leaseMs, state);
      if (joined !== undefined)
        await waitForAll(others.map((store) => store.join(card, instance, joined.kind, leaseMs)));
      return joined;
    },
    labelFields: () => first.labelFields(),
    leave: (...args) => everywhere((store) => store.leave(...args)),
    async beat(...args) {
      const outcomes = await router.all((store) => store.beat(...args));
      return outcomes.includes('lost') ? 'lost' : 'renewed';
    },
    async all() {
      const [agents, ...more] = await router.all((store) => store.all());
      const running = new Map<string, number>();
      for (const { agent_id, in_flight } of more.flat()) addCount(running, agent_id, in_flight);
      return agents!.map((agent) => withMore(agent, running.get(agent.agent_id) ?? 0));
    },
    async find(...args) {
      const [agent, ...more] = await router.all((store) => store.find(...args));
      return agent && withMore(agent, sum(more.map((record) => record?.in_flight ?? 0)));
    },
    setDraining: (...args) => everywhere((store) => store.setDraining(...args)),
    setHealth: (...args) => everywhere((store) => store.setHealth(...args)),
    setPaused: (...args) => first.setPaused(...args),
    paused: () => first.paused(),
    leftExposed: (name) => first.leftExposed(name),
    leftGuards: (capability) => first.leftGuards(capability),
    pauses: () => first.pauses(),
    async setLent(instance, count) {
      const held = await Promise.all(tasks.map((store) => (count === 0 ? [] : store.held(instance))));
      // Which tasks lent their slots is unknown, but only the sum matters.
      let left = count;
      const shares = held.map(({ length }) => {
        const share = Math.min(left, length);
        left -= share;
        return share;
      });
      await router.all((store, partition) => store.setLent(instance, shares[partition]!));
    },
    async silent(afterLossMs) {
      const [known, ...more] = await router.all((store) => store.silent(afterLossMs));
      const instances = new Set(known!.map(({ instance }) => instance));
      // Omit the agent: only partition 0 decides whether an agent is alive.
      return [
        ...known!,
        ...more.flat().flatMap(({ instance, cause }) => (instances.has(instance) ? [] : [{ instance, cause }])),
      ];
    },
    async nextPollMs() {
      const times = (await router.all((store) => store.nextPollMs())).filter((ms) => ms !== undefined);
      return times.length === 0 ? undefined : Math.min(...times);
    },
    forget: (instance) => everywhere((store) => store.forget(instance)),
    managers: () => first.managers(),
    needQueues: (...args) => everywhere((store) => store.needQueues(...args)),
    announceQueues: (capabilities, priority) => first.announceQueues(capabilities, priority),
    hasQueues: (capability) => first.hasQueues(capability),
    async unneededQueues(...args) {
      const [queues, ...more] = await router.all((store) => store.unneededQueues(...args));
      const elsewhere = more.flat();
      return queues!.map(({ capability, ended }) => ({
        capability,
        ended: ended + sum(elsewhere.map((other) => (other.capability === capability ? other.ended : 0))),
      }));
    },
    finishQueueCleanup: (...args) => everywhere((store) => store.finishQueueCleanup(...args)),
    popExpiredAddresses: (...args) => everywhere((store) => store.popExpiredAddresses(...args)),
    onChange: (...args) => first.onChange(...args),
  };
}

/** Adds the `more` tasks that the agent runs in other partitions. */
function withMore(agent: AgentRecord, more: number): AgentRecord {
  if (more === 0) return agent;
  const in_flight = agent.in_flight + more;
  const isFull = agent.status === 'active' && in_flight >= agent.capacity;
  return { ...agent, in_flight, ...(isFull ? { status: 'busy' } : {}) };
}
