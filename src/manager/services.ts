// The background services of a manager. All managers run them concurrently, so each service must be safe under that.

import { repeat, type Service } from '../base/async/service.js';
import { archiveServices } from '../features/archive/archiver.js';
import { riskApprover } from '../features/autonomy/risk/approver.js';
import { routingTuner } from '../features/autonomy/routing/tuner.js';
import { blobSweeper } from '../features/blobs/sweeper.js';
import { configurationKeeper } from '../features/configuration/keeper.js';
import { conversationKeepers } from '../features/conversations/keeper.js';
import { indexSyncOf } from '../features/dead-letters/dead-letters.js';
import { letterIndexer } from '../features/dead-letters/indexer.js';
import { successRecorder } from '../features/dead-letters/last-success.js';
import { letterPublisher } from '../features/dead-letters/publisher.js';
import { replayRunner } from '../features/dead-letters/replays/runner.js';
import { graphSweeper } from '../features/graphs/sweeper.js';
import type { Instance } from '../features/instance.js';
import { ledgerKeeper } from '../features/ledger/keeper.js';
import { leftLocks, lockSweeper } from '../features/locks/sweeper.js';
import { versionWatch } from '../features/mismatches/version-watch.js';
import { notificationSender } from '../features/notifications/sender.js';
import { notificationWatcher } from '../features/notifications/watcher.js';
import { outputMerger } from '../features/output/merger.js';
import { outputSweeper } from '../features/output/sweeper.js';
import { serverWatch } from '../features/overview/server-watch.js';
import { partitionExtender } from '../features/partitions/extender.js';
import { recoveryWatch } from '../features/recovery/watch.js';
import { healthPoller } from '../features/registry/health-poller.js';
import { registryJournal } from '../features/registry/journal.js';
import { reaper } from '../features/registry/reaper.js';
import { retentionProposer } from '../features/retention/proposer.js';
import { retentionSweepers } from '../features/retention/sweeper.js';
import { scheduler } from '../features/schedules/scheduler.js';
import { settleForDeps } from '../features/tasks/attempts/settle-on-behalf.js';
import { treeSweeper } from '../features/tasks/cancellation/sweeper.js';
import { deadlockDetector } from '../features/tasks/deadlocks/detector.js';
import { agentQueues } from '../features/tasks/dispatch/agent-queues.js';
import { taskIndexer } from '../features/tasks/recovery/indexer.js';
import { leftInboxes } from '../features/tasks/recovery/left-inboxes.js';
import { rescueAll, rescuer } from '../features/tasks/recovery/rescuer.js';
import { rewindWatch } from '../features/tasks/recovery/rewind.js';
import { threadArchiver } from '../features/threads/archiver.js';
import { deliveryWorker } from '../features/triggers/stored-delivery.js';
import { topicListener } from '../features/triggers/topic-listener.js';
import { triggerWatcher } from '../features/triggers/watcher.js';
import { voteCloser } from '../features/votes/closer.js';
import { workflowKeeper } from '../features/workflows/keeper.js';
import { gateway } from './gateway.js';
import { ingest } from './ingest.js';
import { unusedQueues } from './unused-queues.js';

/** In the order in which they start. */
export async function servicesOf(instance: Instance): Promise<Service[]> {
  const { MUSTER_HEALTH_POLL_MS, MUSTER_TOPOLOGY } = instance.config;
  const settling = await settleForDeps(instance);
  return [
    retentionProposer(instance),
    lease(instance),
    ...recoveryWatch(instance),
    ...configurationKeeper(instance),
    ...ledgerKeeper(instance),
    letterIndexer(instance),
    instance.dispatcher.relay(instance.ports.pendingWork),
    rewindWatch(instance),
    ...rescuer(settling, instance.ports.pendingWork),
    ...retentionSweepers(instance),
    treeSweeper(instance),
    scheduler(instance),
    triggerWatcher(instance),
    topicListener(instance),
    voteCloser(instance),
    threadArchiver(instance),
    outputSweeper(instance),
    outputMerger(instance),
    graphSweeper(instance),
    blobSweeper(instance),
    workflowKeeper(instance),
    versionWatch(instance),
    ...conversationKeepers(instance),
    ...archiveServices(instance),
    // Before the reaper, whose first pass announces the agents that died while no manager ran.
    ...leftInboxes(instance),
    reaper(instance, (holder, cause) => rescueAll(settling, holder, cause)),
    lockSweeper(instance),
    leftLocks(instance),
    deadlockDetector(instance),
    ...(MUSTER_HEALTH_POLL_MS > 0 ? [healthPoller(instance)] : []),
    taskIndexer(instance),
    riskApprover(instance),
    routingTuner(instance),
    letterPublisher(instance),
    replayRunner(instance),
    indexSyncOf(instance).service(),
    successRecorder(instance),
    notificationWatcher(instance),
    notificationSender(instance, settling),
    deliveryWorker(instance, settling),
    // Before the gateway, which forwards the published tasks that had no queue.
    ingest(instance),
    gateway(instance, settling),
    registryJournal(instance),
    ...partitionExtender(instance),
    ...(instance.ports.redis === undefined ? [] : [serverWatch(instance)]),
    ...(MUSTER_TOPOLOGY === 'create' ? [agentQueues(instance), unusedQueues(instance)] : []),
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
