// Starts the slowest files first, so that none runs alone at the end. jest does so by itself where it has run before; in a fresh clone it knows
// only the sizes of files, and these take longer than their size says. Files that compute stand between those that wait, to keep both cores busy.
const { relative } = require('node:path');
const { default: Sequencer } = require('@jest/test-sequencer');

const SLOW = [
  'test/access/permissions.test.ts',
  'test/features/audit/audit.live.test.ts',
  'test/api/document.test.ts',
  'test/e2e/package.test.ts',
  'test/page/workflows.test.ts',
  'test/features/partitions/partitions.live.test.ts',
  'test/faults/redis-cluster.test.ts',
  'test/features/tasks/redis-store.live.test.ts',
  'test/e2e/up.test.ts',
  'test/faults/bus-faults.test.ts',
  'test/faults/crash-points.test.ts',
  'test/faults/wire-cuts.test.ts',
  'test/sim/locks.test.ts',
  'test/protocol/http-agent.test.ts',
  'test/page/screens.test.ts',
  'test/faults/sentinel.test.ts',
  'test/api/fuzz.test.ts',
  'test/chaos/chaos.test.ts',
  'test/base/bus/delay-ladder.live.test.ts',
  'test/telemetry/jaeger.live.test.ts',
  'test/e2e/readme.test.ts',
  'test/faults/redis-trouble.test.ts',
  'test/e2e/page-examples.test.ts',
  'test/faults/locks-rewound.test.ts',
  'test/cli/agent-run.test.ts',
  'test/agent/suspended.live.test.ts',
  'test/faults/brokers-restarted.test.ts',
  'test/e2e/start.test.ts',
  'test/faults/agent-lost.test.ts',
  'test/local/services.test.ts',
  'test/cli/dead-letters.test.ts',
  'test/features/tasks/scripts-and-model.live.test.ts',
  'test/deploy/monitoring.test.ts',
  'test/reference/self-healing.live.test.ts',
  'test/features/breakers/without-sdk.live.test.ts',
  'test/reference/code-review.test.ts',
  'test/upgrade/side-by-side.test.ts',
  'test/features/breakers/dependencies.live.test.ts',
  'test/langgraph/capability.live.test.ts',
  'test/features/locks/redis-store.live.test.ts',
  'test/protocol/pika.test.ts',
  'test/deploy/redis-scripts.test.ts',
  'test/faults/http-agents.test.ts',
  'test/features/locks/locks.live.test.ts',
  'test/features/breakers/capabilities.live.test.ts',
  'test/features/dead-letters/replay.live.test.ts',
  'test/reference/pr-deployment.live.test.ts',
  'test/protocol/http-agent-memory.test.ts',
  'test/faults/event-stream-cuts.test.ts',
  'test/features/triggers/triggers.live.test.ts',
  'test/langgraph/killed.live.test.ts',
  'test/agent/workflow-edges.test.ts',
  'test/features/tasks/schedules/schedules.live.test.ts',
  'test/features/requests/requests.live.test.ts',
  'test/cli/work.test.ts',
  'test/agent/context.live.test.ts',
  'test/e2e/lease-threads.test.ts',
  'test/features/tasks/parked.live.test.ts',
];

module.exports = class SlowestFirst extends Sequencer {
  sort(tests) {
    const placeOf = ({ path, context }) => {
      const place = SLOW.indexOf(relative(context.config.rootDir, path));
      return place === -1 ? SLOW.length : place;
    };
    return super.sort(tests).sort((a, b) => placeOf(a) - placeOf(b));
  }
};
