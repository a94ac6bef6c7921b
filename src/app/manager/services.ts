// The background services of a manager. All managers run them concurrently, so each service must be safe under that.

import { repeat, type Service } from '../../base/async/service.js';
import { isStandIn } from '../../base/instances.js';
import { blobSweeper } from '../../core/data/blobs/sweeper.js';
import { outputMerger } from '../../core/data/output/merger.js';
import { outputSweeper } from '../../core/data/output/sweeper.js';
import { ledgerKeeper } from '../../core/ledger/keeper.js';
import { abandonedSubscriptions } from '../../core/messaging/subscriptions/abandoned.js';
import { DeferredChecks } from '../../core/policies/backlog/deferred-checks.js';
import { overflowCounter } from '../../core/policies/backlog/overflow.js';
import { deadlockDetector } from '../../core/policies/locks/deadlocks/detector.js';
import { leftLocks, lockSweeper } from '../../core/policies/locks/sweeper.js';
import { rescueAll } from '../../core/queue/attempt/rescue.js';
import { letterIndexer } from '../../core/queue/dead-letters/indexer.js';
import { successRecorder } from '../../core/queue/dead-letters/last-success.js';
import { letterPublisher } from '../../core/queue/dead-letters/publisher.js';
import { agentQueues } from '../../core/queue/deliver/agent-queues.js';
import { treeSweeper } from '../../core/queue/graph/cancellation/sweeper.js';
import { replySender } from '../../core/queue/replies/sender.js';
import { timerServices } from '../../core/queue/timers/services.js';
import { healthPoller } from '../../core/registry/health-poller.js';
import { registryJournal } from '../../core/registry/journal.js';
import { reaper } from '../../core/registry/reaper.js';
import { scheduler } from '../../core/schedules/scheduler.js';
import { approvalEventWorker } from '../../core/tasks/approvals/by-event.js';
import { settleFor, settleForDeps } from '../../core/tasks/on-behalf/settle.js';
import { owedCallbackWorker } from '../../core/tasks/owed-callbacks.js';
import { taskIndexer } from '../../core/tasks/recovery/indexer.js';
import { rewindWatch } from '../../core/tasks/recovery/rewind.js';
import { readRunReply } from '../../core/tasks/submit/run-reply.js';
import { workflowKeeper } from '../../core/workflows/histories/keeper.js';
import { unreadMessageWorker } from '../../core/workflows/histories/unread-messages.js';
import { versionWatch } from '../../core/workflows/mismatches/version-watch.js';
import { conversationKeepers } from '../../integrations/chat/conversations/keeper.js';
import { graphSweeper } from '../../integrations/langgraph/graphs/sweeper.js';
import { riskApprover } from '../../modules/automation/autonomy/risk/approver.js';
import { routingTuner } from '../../modules/automation/autonomy/routing/tuner.js';
import { notificationSender } from '../../modules/automation/notifications/sender.js';
import { notificationWatcher } from '../../modules/automation/notifications/watcher.js';
import { releaseKeeper } from '../../modules/automation/releases/keeper.js';
import { triggerListener } from '../../modules/automation/triggers/listener.js';
import { renderReply } from '../../modules/automation/triggers/reply.js';
import { deliveryWorker } from '../../modules/automation/triggers/stored-delivery.js';
import { triggerWatcher } from '../../modules/automation/triggers/watcher.js';
import { threadArchiver } from '../../modules/collaboration/threads/archiver.js';
import { voteCloser } from '../../modules/collaboration/votes/closer.js';
import { databaseServices } from '../../modules/database/services.js';
import { indexSyncOf } from '../../modules/dead-letters/dead-letters.js';
import { beginReplay } from '../../modules/dead-letters/replays/begin.js';
import { replayRunner } from '../../modules/dead-letters/replays/runner.js';
import { archiveServices } from '../../modules/storage/archive/archiver.js';
import { configurationKeeper } from '../../modules/storage/configuration/keeper.js';
import { partitionExtender } from '../../modules/storage/partitions/extender.js';
import { recoveryWatch } from '../../modules/storage/recovery/watch.js';
import { retentionProposer } from '../../modules/storage/retention/proposer.js';
import { retentionSweepers } from '../../modules/storage/retention/sweeper.js';
import { lossyServerWatch } from '../../modules/views/overview/lossy-servers.js';
import { memoryRecorder } from '../../modules/views/overview/memory-recorder.js';
import { serverWatch } from '../../modules/views/overview/server-watch.js';
import type { Instance } from '../instance.js';
import { chatDepsOf } from '../integrations.js';
import { settingsRecorder } from '../manager-settings.js';
import { expiredAddresses } from './expired-addresses.js';
import { gateway } from './gateway.js';
import { HeldMessages } from './held-messages.js';
import { ingest } from './ingest.js';
import { unusedQueues } from './unused-queues.js';
import { waitlistKeeper } from './waitlists.js';

/** In the order in which they start. */
export async function servicesOf(instance: Instance): Promise<Service[]> {
  const { MUSTER_HEALTH_POLL_MS, MUSTER_TOPOLOGY } = instance.config;
  const settling = await settleForDeps(instance);
  const held = new HeldMessages(instance);
  // These services delete or judge by settings that only a manager has, and that the installation does not store.
  const unlessStandIn = (...services: Service[]): Service[] => (isStandIn(instance.id) ? [] : services);
  return [
    retentionProposer(instance),
    lease(instance),
    ...recoveryWatch(instance),
    ...configurationKeeper(instance),
    ...ledgerKeeper(instance),
    letterIndexer(instance, (ids) => beginReplay(instance, { filter: { ids }, isPreselected: true }, 'rabbitmq')),
    instance.dispatcher.relay(new DeferredChecks(instance.ports), instance.ports.pendingWork),
    rewindWatch(instance),
    ...timerServices(
      { ...settling, settle: (attempt, end) => settleFor(settling, attempt, end) },
      instance.ports.pendingWork,
    ),
    ...retentionSweepers(instance),
    treeSweeper(instance),
    scheduler(instance),
    triggerWatcher(instance),
    triggerListener(instance),
    voteCloser(instance),
    ...unlessStandIn(threadArchiver(instance)),
    outputSweeper(instance),
    outputMerger(instance),
    graphSweeper(instance),
    blobSweeper(instance),
    workflowKeeper(instance),
    versionWatch(instance),
    ...conversationKeepers(chatDepsOf({ instance })),
    ...archiveServices(instance),
    reaper(instance, (holder, cause) => rescueAll(settling, holder, cause)),
    lockSweeper(instance),
    leftLocks(instance),
    deadlockDetector(instance),
    ...(MUSTER_HEALTH_POLL_MS > 0 ? unlessStandIn(healthPoller(instance)) : []),
    taskIndexer(instance),
    overflowCounter(instance),
    waitlistKeeper(instance),
    riskApprover(instance),
    routingTuner(instance),
    releaseKeeper(instance),
    letterPublisher(instance),
    replySender(instance, renderReply, (id) =>
      readRunReply(instance.ports.tasks, id, instance.config.MUSTER_MAX_PAYLOAD),
    ),
    replayRunner(instance),
    indexSyncOf(instance).service(),
    successRecorder(instance),
    notificationWatcher(instance),
    notificationSender(instance, settling),
    deliveryWorker(instance, settling),
    unreadMessageWorker(instance, settling),
    owedCallbackWorker(instance, settling),
    approvalEventWorker(instance, settling),
    abandonedSubscriptions(instance),
    held,
    // Before the gateway, which forwards the published tasks that had no queue.
    ingest(instance, held),
    gateway(instance, settling, held),
    registryJournal(instance),
    ...databaseServices(instance),
    ...partitionExtender(instance),
    ...(instance.ports.redis === undefined
      ? []
      : unlessStandIn(
          settingsRecorder(instance),
          serverWatch(instance),
          memoryRecorder(instance),
          ...lossyServerWatch(instance),
        )),
    ...(MUSTER_TOPOLOGY === 'create'
      ? [agentQueues(instance), ...unlessStandIn(unusedQueues(instance), expiredAddresses(instance))]
      : []),
  ];
}

/** Renews the manager's lease, which `muster doctor` and `muster task why` use to detect live managers. */
function lease(instance: Instance): Service {
  const { ports, config, id, emitter } = instance;
  const beat = async (): Promise<void> => {
    await ports.agents.beat(id, config.MUSTER_LEASE_MS);
    // The manager with the lowest id is the leader, and emits the fleet's agent.* and queue.* events. While managers
    // join or leave there may briefly be two leaders, so some events are duplicated but none is lost.
    instance.isLeader = [...(await ports.agents.managers())].sort()[0] === id;
  };
  return repeat('beat', beat, { clock: ports.clock, emitter, everyMs: config.MUSTER_LEASE_MS / 3 });
}
