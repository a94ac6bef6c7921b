// All routes of the HTTP API, in reference order. Most are generated from operations (src/interfaces/operations/catalog.ts). Those
// in routes/ need HTTP features such as streaming and long polling.
import { FEATURES, operationsOf } from '../operations/catalog.js';
import { routeOf } from './operation-route.js';
import type { Route } from './route.js';
import { a2aRoutes } from './routes/a2a.js';
import { downloadArtifact, uploadArtifact } from './routes/artifacts.js';
import { claimTasks } from './routes/claim.js';
import { claimRequests } from './routes/claim-requests.js';
import { exportDeadLetters, importDeadLetters } from './routes/dead-letter-transfer.js';
import { eventRoutes } from './routes/events.js';
import { healthRoutes } from './routes/health.js';
import { receiveHook } from './routes/hooks.js';
import { followLogs } from './routes/logs.js';
import { mcpRoutes } from './routes/mcp.js';
import { showCaller } from './routes/me.js';
import { requestRoutes } from './routes/requests.js';
import { runResult, taskResult } from './routes/results.js';
import { exportRun } from './routes/run-file.js';
import { streamTask } from './routes/stream.js';
import { exportTenant } from './routes/tenant-export.js';
import { exportWorkflows } from './routes/workflow-export.js';

/** The routes in routes/, keyed by the id of the operation that precedes them in the reference. */
const HTTP_ROUTES: Readonly<Record<string, readonly Route[]>> = {
  showOverview: [showCaller, ...mcpRoutes],
  showTask: [taskResult],
  listLogs: [followLogs],
  listChunks: [streamTask],
  showWaterfall: [runResult, exportRun],
  cancelRun: requestRoutes,
  removeTrigger: [receiveHook],
  listArtifacts: [downloadArtifact],
  dependencyResults: [uploadArtifact],
  agentHealth: [claimTasks, claimRequests],
  releaseTask: eventRoutes,
  countDeadLetters: [exportDeadLetters],
  discardDeadLetters: [importDeadLetters],
  listWorkflows: [exportWorkflows],
  showTenant: [exportTenant],
  repairAudit: [...a2aRoutes, ...healthRoutes],
};

export const ROUTES: readonly Route[] = FEATURES.flatMap((feature) =>
  operationsOf(feature).flatMap((operation) => [routeOf(operation, feature.tag), ...(HTTP_ROUTES[operation.id] ?? [])]),
);
