// The files of each Jest project. An entry is a file or folder below test/, in which * stands for any text. A file belongs
// to the first list that matches it. Before you take a file out of CI, see guarantees.cjs and stores.cjs.

/** Only in `npm run test:full`: tests that need clusters, package registries or deployment tools. */
const EXTENDED = [
  // Clusters and failover.
  'faults/degraded-servers.test.ts',
  'faults/lock-failover.live.test.ts',
  'faults/redis-cluster.test.ts',
  'faults/sentinel.test.ts',
  'modules/storage/partitions/partitions.live.test.ts',
  // Chaos, and the bugs that are injected to test the random tests.
  'chaos/chaos.test.ts',
  'chaos/cluster.test.ts',
  '*/mutants.test.ts',
  // The database of the application: killed processes, its libraries, and PgBouncer.
  'modules/database/killed.live.test.ts',
  'modules/database/libraries.live.test.ts',
  'modules/database/pgbouncer.live.test.ts',
  // Packaging and deployment.
  'access/permissions.live.test.ts',
  'access/postgres-fleet.live.test.ts',
  'containers/',
  'deploy/',
  'e2e/ai-sdk-chat.test.ts',
  'e2e/api-memory.test.ts',
  'e2e/deployed.test.ts',
  'e2e/init.test.ts',
  'e2e/npm-ci.test.ts',
  'e2e/package.test.ts',
  'e2e/runtimes.test.ts',
  'faults/backup-restore.test.ts',
  'interfaces/cli/init.live.test.ts',
  'protocol/clients.test.ts',
  'python/changes/move.test.ts',
  // The longest scenarios of the reference agents.
  'e2e/research.test.ts',
  'samples/reference/pr-deployment.live.test.ts',
  'samples/reference/project-commands.test.ts',
  'samples/reference/request-to-deployment.live.test.ts',
];

/** Only in `npm run test:full`: further tests of subjects that have a test in CI. */
const LONG = [
  // Adapters. CI has their unit tests and the promise sample.
  'integrations/ai/killed.live.test.ts',
  'integrations/langgraph/killed.live.test.ts',
  'integrations/coding/coding-agent.test.ts',
  'integrations/langgraph/capability.live.test.ts',
  'interfaces/mcp/conformance.test.ts',
  'python/cached.test.ts',
  'python/changes/command.test.ts',
  'python/changes/deployment.test.ts',
  'python/changes/prediction.test.ts',
  'python/durable/python.test.ts',
  'python/durable/timers.test.ts',
  'python/durable/turns.test.ts',
  'python/exchanges.test.ts',
  'python/executor.test.ts',
  'python/fan-out.test.ts',
  'python/frameworks.test.ts',
  'python/langgraph/',
  'python/pydantic-ai/',
  'python/pytest.test.ts',
  'python/replicas.test.ts',
  // Samples.
  'samples/planner/killed.live.test.ts',
  'samples/reference/actions.live.test.ts',
  'samples/reference/checkers.test.ts',
  'samples/reference/copies.test.ts',
  'samples/reference/deployments.test.ts',
  'samples/reference/external-site.test.ts',
  'samples/reference/infrastructure.test.ts',
  'samples/reference/language-model.live.test.ts',
  'samples/reference/links.test.ts',
  'samples/reference/releases.test.ts',
  'samples/reference/remote.test.ts',
  'samples/reference/self-healing.live.test.ts',
  // Further installations, for the manual, the CLI and the dashboard.
  'e2e/agent-watch.test.ts',
  'e2e/documented-commands.test.ts',
  'e2e/guide-examples.test.ts',
  'e2e/incident.test.ts',
  'e2e/linked-checkout.test.ts',
  'e2e/production.test.ts',
  'e2e/tutorial.test.ts',
  'e2e/up.test.ts',
  'interfaces/cli/agent-run.live.test.ts',
  'interfaces/cli/check-rehearse.live.test.ts',
  'interfaces/cli/dead-letters.live.test.ts',
  'interfaces/dashboard/conversations.test.ts',
  'interfaces/dashboard/execution.test.ts',
  'interfaces/dashboard/lists.test.ts',
  'interfaces/dashboard/panel.test.ts',
  'interfaces/dashboard/screens.test.ts',
  'interfaces/dashboard/workflows.test.ts',
  'interfaces/local/services.test.ts',
  // Further faults.
  'faults/bus-faults.test.ts',
  'faults/http-agents.test.ts',
  'faults/wire-cuts.test.ts',
  'modules/storage/recovery/dead-letters.live.test.ts',
  'modules/tenancy/tenants/erase-faults.live.test.ts',
  'sim/budgets.test.ts',
  // Long scenarios of single features.
  'app/telemetry/jaeger.live.test.ts',
  'base/bus/delay-ladder.live.test.ts',
  'core/queue/breakers/without-sdk.live.test.ts',
  'core/queue/locks/kept.live.test.ts',
  'core/queue/values/values.live.test.ts',
  'core/runtime/outcomes/outcomes.live.test.ts',
  'core/runtime/workflows/fork.live.test.ts',
  'modules/storage/archive/archiver.live.test.ts',
  'modules/storage/archive/large-trees.live.test.ts',
  'modules/storage/archive/same-answers.live.test.ts',
  'modules/tenancy/tenants/lists.live.test.ts',
];

/** In `npm test`, on real servers. */
const SMOKE = ['acceptance.live.test.ts', 'smoke.live.test.ts'];

/** In CI: tests that need servers, a browser or other programs, and simulations. */
const INTEGRATION = [
  '*.live.test.ts',
  'contracts/tiers.test.ts',
  'core/runtime/agent/equivalence/',
  'e2e/',
  'faults/',
  'integrations/coding/',
  'integrations/langgraph/equivalence.test.ts',
  'interfaces/dashboard/',
  'interfaces/local/',
  'promises/',
  'protocol/',
  'python/',
  'samples/reference/',
  'sim/',
  'upgrade/',
];

/** In CI: the unit tests that `npm test` has no time for. */
const SLOW_UNIT = [
  // Adapters and samples.
  'integrations/',
  'samples/',
  // Workflows, and most files that take about 3 s of CPU time or more.
  'base/published-schema.test.ts',
  'base/wire/aliases.test.ts',
  'contracts/sdk.test.ts',
  'contracts/task-options/',
  'core/queue/admission/starts.test.ts',
  'core/queue/blobs/deletion.test.ts',
  'core/queue/breakers/deliberate.test.ts',
  'core/queue/breakers/tenants.test.ts',
  'core/queue/breakers/waiting.test.ts',
  'core/queue/costs/memory-store.test.ts',
  'core/queue/dispatch/combinations.test.ts',
  'core/queue/limits/memory-store.test.ts',
  'core/queue/output/stream.test.ts',
  'core/queue/schedules/overlap.test.ts',
  'core/queue/subscriptions/subscriptions.test.ts',
  'core/queue/tasks/addressed.test.ts',
  'core/queue/tasks/amqp-agents.test.ts',
  'core/queue/tasks/backlog.test.ts',
  'core/queue/tasks/cancelling-trees.test.ts',
  'core/queue/tasks/lazy-queues.test.ts',
  'core/queue/tasks/merged.test.ts',
  'core/queue/tasks/published.test.ts',
  'core/queue/tasks/untrusted.test.ts',
  'core/queue/values/values.test.ts',
  'core/runtime/agent/cached-workflows.test.ts',
  'core/runtime/agent/fan-out.test.ts',
  'core/runtime/agent/held-locks.test.ts',
  'core/runtime/agent/intake*',
  'core/runtime/agent/one-order.test.ts',
  'core/runtime/agent/one-policy.test.ts',
  'core/runtime/agent/three-kinds.test.ts',
  'core/runtime/agent/workflow-*',
  'core/runtime/agent/workspace.test.ts',
  'core/runtime/mismatches/overview.test.ts',
  'core/runtime/outcomes/outcomes.test.ts',
  'defaults/levels.test.ts',
  'interfaces/api/a2a/a2a.test.ts',
  'interfaces/api/events.test.ts',
  'interfaces/api/lint.test.ts',
  'interfaces/http-agents/fan-out.test.ts',
  'interfaces/http-agents/steps.test.ts',
  'interfaces/mcp/tools.test.ts',
  'modules/automation/autonomy/routing/rules.test.ts',
  'modules/automation/releases/canary.test.ts',
  'modules/automation/triggers/stored-deliveries.test.ts',
  'modules/automation/triggers/webhooks.test.ts',
  'modules/tenancy/tenants/budgets.test.ts',
  'modules/tenancy/tenants/context.test.ts',
  'modules/tenancy/tenants/names.test.ts',
  'modules/views/details/conversation.test.ts',
  'modules/views/tree/assemble.test.ts',
  'modules/views/why/position.test.ts',
];

const FILES = {
  extended: EXTENDED,
  long: LONG,
  smoke: SMOKE,
  integration: INTEGRATION,
  'slow-unit': SLOW_UNIT,
  unit: ['*'],
};

/** The unit tests that the project ai-7 repeats with version 7 of the AI SDK, by MUSTER_TEST_CASES. */
const WITH_AI_7 = {
  // Those in which the versions differ most.
  few: [
    'integrations/ai/application.test.ts',
    'integrations/ai/messages.test.ts',
    'integrations/ai/parts.test.ts',
    'integrations/ai/provider-errors.test.ts',
    'integrations/ai/providers.test.ts',
    'integrations/ai/stream-replays.test.ts',
    'integrations/ai/tools.test.ts',
    'integrations/ai/version.test.ts',
    'integrations/chat/tool-outcomes.test.ts',
  ],
  all: ['integrations/ai/', 'integrations/chat/'],
  // These stores do not use the SDK.
  never: ['integrations/ai/models/', 'integrations/chat/conversations/'],
};

module.exports = { FILES, WITH_AI_7 };
