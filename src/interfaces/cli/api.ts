/** Entry point of an HTTP API process: `node dist/cli/api.js`. It listens on MUSTER_API_HOST and MUSTER_API_PORT. */
import { serveApi } from '../api/serve.js';
import { dashboardUrl } from './output/dashboard-address.js';
import { runProcess, writeLine } from './runtime/run-process.js';

void runProcess(async () => {
  const served = await serveApi({ signals: false });
  writeLine(`The dashboard is at ${dashboardUrl(served.url)}`);
  return served;
});
