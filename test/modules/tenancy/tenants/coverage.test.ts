// Every Redis key and PostgreSQL table is erased with a tenant, or is declared to need no erasure. If this test fails
// for a new one that can hold a tenant's data, add it to src/modules/tenancy/tenants/data/walk.ts, and a marker to plant.ts.
import { readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { KEYS } from '../../../../src/app/catalog.js';

const words = (...lines: string[]): string[] => lines.flatMap((line) => line.split(' '));

const REDIS = {
  erased: words(
    'task body outcome open after dependents fallen once handoffs history reviving run members watchers kept waiters',
    'runs tree label tenantRuns deadRuns outcomeRuns indexed underway endings retention burying cancelled sweeps uniques windows merges mergeChecks',
    'schedule schedules tenants breakers breakerWindow breakerReporters letters letter edited letterTenants tenantLetters refusals',
    'letterEntries letterIndex causes causeCounts causeMessages letterNames linkedRuns',
    'sessions decidedSessions session sessionMembers sessionFindings sessionCategory sessionActions sessionQuestions sessionAsking',
    'vote ballots votes openVotes votesDue voteTimes',
    'thread threadLog threadReads threadSends threads threadsBy threadsUnread unread threadTimes',
    'conversation currentTurns openTurns conversations openConversations conversationTimes',
    'journal keptDecisions outbox feed streamCopy blobs blobTrees blobChecks answer helped given trials notifications',
    'budget budgetReservations taskCosts spenders spendingSteps dayCosts dayValues daySplits daySplitBucket',
    'graphs graph graphNames workflow workflowLog workflowOnce workflows workflowsUnderway workflowChecks',
    'mismatchedTypes mismatchedWorkflows mismatchDetails missingVersions',
    'outputRecords outputState outputIndex outputDue outputUnmerged archived chartPeriod triggerLog',
  ),
  emptiedByCancelling: words(
    'orderQueue withheld suspended approvals ready timers deadlines releasing using turns waiting resumed lane lanes',
    'sideLines invitations held locks lock lockLine lockTicket lockInner locksOf locksOfTask',
    'lockChecks lockEnds lockTasks unlocked expiring backlogGroups backlogGroup backlogStarts',
  ),
  onlyIdsDigestsAndCounts: words(
    'orderCounter stopping pickList drained oldTombstones outOfTurn tombstones erased probes seats chosen leftovers lent redriven discarded unfinishedReplay successes expertise appendedDecision charge',
    'feedNumbers feedMissing feedSources feedSeen streamToken answerExpiries answerSizes guestTasks guestDay throughput',
    'autonomy routing triggerActivity triggerReceipt triggerRate triggerReports retiredTriggers notified outputPosition',
    'returnAddress archiveDue erasure streamCopier stoppedTenants tenantKeys endLog',
    'relays relayQuestions relayAnswer erasedEvents eventReaders replies failedReplies commitMark referrers referred',
    'releases releaseCapabilities releaseRuns pinned traits kinds routes',
    'replacing replaced successors holders namedEnds',
  ),
  expiringWithinAMinute: words('outageWait alarm unasked'),
  ofTheInstallation: words(
    'stalled openings queued epoch pulse limits limit busOnly expirations labelFields declaredLimits limitDeclarations refills learned',
    'choosing instances agents leftExposed leftGuards owners offers queues beat draining health paused gates pauses',
    'configurationChecks configurationBases configurationChange openBreakers lockInstances lockNumber lockRecovery',
    'shelves replay replays journalHead accessKeys blobLocation riskRules routingModes triggers recovery databaseProblem',
    'retentionPeriods breakerOutage tenantsRequired',
    'subscriptions subscriptionLeader memory managerSettings unscraped addresses delivered backlogCaps backlogOverflows waitlists waitlist',
  ),
  /** docs/guides/tenants.md names these. */
  withoutATenant: words('sync syncRound syncCall syncParty syncKept'),
};

const POSTGRES = {
  erased: words(
    'journal charges budgets configuration graph_threads graph_checkpoints graph_values graph_writes',
    'workflows workflow_log workflow_submissions workflow_keys workflow_results',
    'conversations conversation_turns outbox transactions',
    'archived_trees archived_chunks archived_runs archived_terms',
  ),
  ofTheInstallation: words('journal_head versions installation archived_pieces'),
};

it('accounts for every Redis key', () => {
  const stored = Object.entries(KEYS).filter(([, { description }]) => !description.startsWith('channel'));
  expect(Object.values(REDIS).flat().sort()).toEqual(stored.map(([name]) => name).sort());
});

it('accounts for every PostgreSQL table', () => {
  const src = path.resolve(__dirname, '../../../../src');
  const files = (readdirSync(src, { recursive: true }) as string[]).filter((file) => file.endsWith('.ts'));
  const tables = files.flatMap((file) =>
    [
      ...readFileSync(path.join(src, file), 'utf8').matchAll(
        /CREATE (?:UNLOGGED )?TABLE (?:IF NOT EXISTS )?\$\{schema\}\.(\w+)/g,
      ),
    ].map(([, name]) => name),
  );
  expect(Object.values(POSTGRES).flat().sort()).toEqual(tables.sort());
});
