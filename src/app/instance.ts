// The services of one process: the core, connected to the modules. A module's code is loaded on first use.

import type { Config } from '../base/process/config.js';
import { CoreInstance, type ProcessPorts } from '../core/instance.js';
import type { Modules } from '../core/ports/modules.js';
import type { WorkflowAudit } from '../modules/views/audit/deps.js';
import { EVENT_NAMES, type EventName } from './catalog.js';
import type { Stores } from './stores.js';

/** An event with the fields that its counters need, and how often it occurred. */
export type Tally = readonly [event: { readonly event: EventName }, times: number];

/** The counts of clients without metrics (telemetry/unscraped.ts). */
export interface UnscrapedStore {
  /** `counts`: by the JSON of an event's name and fields. */
  add(counts: ReadonlyMap<string, number>): Promise<void>;
  /** Removes and returns all counts. */
  take(): Promise<Tally[]>;
}

/** The stores and the bus that a process uses: on Redis and RabbitMQ, or in memory. */
export interface Ports extends Stores, ProcessPorts {
  /** Absent in memory, where no other process could be scraped. */
  readonly unscraped?: UnscrapedStore;
}

export class Instance extends CoreInstance {
  declare readonly ports: Ports;
  /** On a manager: the checks that have found a problem (overview/problems.ts). */
  failedChecks: readonly string[] = [];
  /** On a client whose events the managers count: ends that (telemetry/unscraped.ts). */
  endUnscraped: (() => Promise<void>) | undefined;
  /** The agents that were started on this instance's client, and use its connections. */
  readonly hosted = new Set<{ stop(): Promise<void> }>();

  /** Opens the mailbox and listens for outcomes. `name`: the agent id, 'client' or 'manager'. */
  static async open(
    ports: Ports,
    config: Config,
    name: string,
    id = `${name}-${ports.names.name(6)}`,
  ): Promise<Instance> {
    const modules = connectModules(ports, () => instance);
    const instance: Instance = new Instance(ports, config, id, modules);
    await instance.start();
    return instance;
  }

  /** Call it before closing the connections. */
  async stopHosted(): Promise<void> {
    while (this.hosted.size > 0) await Promise.all([...this.hosted].map((agent) => agent.stop()));
  }

  workflowAudit(): WorkflowAudit {
    const { strandedWorkflows } =
      require('../modules/views/audit/stranded.js') as typeof import('../modules/views/audit/stranded.js');
    return strandedWorkflows(this);
  }
}

function connectModules(ports: Ports, instance: () => Instance): Modules {
  return {
    eventNames: EVENT_NAMES,
    get stepNames() {
      return require('../integrations/ai/history/model-steps.js') as typeof import('../integrations/ai/history/model-steps.js');
    },
    get votes() {
      const { voteWaits } =
        require('../modules/collaboration/votes/waits.js') as typeof import('../modules/collaboration/votes/waits.js');
      return voteWaits(ports.votes);
    },
    readOutbox(outbox, ids) {
      const { outboxReader } =
        require('../modules/database/outbox/state.js') as typeof import('../modules/database/outbox/state.js');
      return outboxReader(instance().config)(outbox, ids);
    },
    checkFork(id, message) {
      const { refuseForkOfTurn } =
        require('../integrations/chat/conversations/turn-guards.js') as typeof import('../integrations/chat/conversations/turn-guards.js');
      refuseForkOfTurn(id, message);
    },
    closeHandoffs(task) {
      const { Handoffs } =
        require('../modules/collaboration/handoffs/client.js') as typeof import('../modules/collaboration/handoffs/client.js');
      return new Handoffs(instance(), instance().id).closeExpired(task);
    },
    openApproval(data, from) {
      const { openApproval } =
        require('../core/tasks/approvals/by-event.js') as typeof import('../core/tasks/approvals/by-event.js');
      return openApproval(instance(), data, from);
    },
    async replayDeadTask(id, by) {
      const { DeadLetters } =
        require('../modules/dead-letters/dead-letters.js') as typeof import('../modules/dead-letters/dead-letters.js');
      return (await DeadLetters.of(instance(), by)).replay({ filter: { task: id } });
    },
    async isTenantLimited(tenant) {
      const { limitOfTenant } =
        require('../modules/tenancy/tenants/read.js') as typeof import('../modules/tenancy/tenants/read.js');
      return (await ports.tenants.find(tenant)) !== undefined && (await limitOfTenant(ports, tenant)) !== undefined;
    },
  };
}
