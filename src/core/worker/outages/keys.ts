// The Redis keys of outages. They are named like `workflowLog`, so that existing Redis users may access them.
import { key } from '../../../base/redis/keys.js';

export const outageKeys = {
  outageWait: key(
    (task: string) => `workflow-log:#outage:${task}`,
    "string per running task that waits for a server, and one for the latest; JSON of its step and the server's last error; TTL 40 s",
  ),
  alarm: key(
    (server: string) => `workflow-log:#alarm:${server}`,
    'string; set by each process whose connection RabbitMQ is blocking; TTL 15 s',
  ),
};
