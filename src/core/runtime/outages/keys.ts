// The Redis key of waits during outages. It is named like `workflowLog`, so that existing Redis users may access it.
import { key } from '../../../base/redis/keys.js';

export const outageKeys = {
  outageWait: key(
    (task: string) => `workflow-log:#outage:${task}`,
    "string per running task that waits for a server, and one for the latest; JSON of its step and the server's last error; TTL 40 s",
  ),
};
