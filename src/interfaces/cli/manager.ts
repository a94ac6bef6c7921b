/** Entry point of a manager process: `node dist/cli/manager.js`. It serves /metrics on MUSTER_METRICS_PORT. */
import { serve } from '../../app/client/serve.js';
import { runProcess } from './runtime/run-process.js';

void runProcess(() => serve({ signals: false }));
