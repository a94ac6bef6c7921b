// Errors that belong to no feature. An error has a code, traits, and a message that gives the cause, effect and next
// step. Callers branch on the code, never on the message. app/catalog.ts lists all errors.

import { isBrokerFault, isBrokerLimit } from '../net/broker-reasons.js';
import { defineError } from './muster-error.js';

export { ApiUnavailable, Closed, InvalidConfig, InvalidInput, NotSupported } from './call-errors.js';

// Size and time limits. Dead-letter fingerprints hash these three messages and that of MALFORMED, so rewording them
// splits existing groups.
export const PayloadTooLarge = defineError(
  'PAYLOAD_TOO_LARGE',
  { status: 413, retryable: false },
  (what: string, bytes: number, limit: number) =>
    `${what} is ${bytes} bytes, above the limit of ${limit}. It was not sent; send a reference (a URL or path), or raise MUSTER_MAX_PAYLOAD. Inputs and results can be larger if MUSTER_BLOBS names a blob store.`,
);
export const ResultNotJson = defineError(
  'RESULT_NOT_JSON',
  { status: 500, retryable: false },
  (what: string, problem: string) =>
    `${what} cannot be written as JSON: ${problem}. What was done is done, and is not tried again; return what JSON can hold.`,
);
export const TimedOut = defineError(
  'TIMED_OUT',
  { status: 504, retryable: true },
  (what: string, timeoutMs: number) => `${what} took longer than its timeout of ${timeoutMs} ms and was stopped.`,
);

// The broker and the store.
export const Unroutable = defineError(
  'UNROUTABLE',
  { status: 503, retryable: true },
  (exchange: string, routingKey: string) =>
    `No queue is bound to '${routingKey}' on exchange '${exchange}'. The message was not accepted; start its consumer.`,
);
export const Throttled = defineError(
  'THROTTLED',
  { status: 503, retryable: true },
  (why: string) => `The broker is not accepting messages (${why}). The message was not accepted; try again later.`,
);
export const PublishNacked = defineError(
  'PUBLISH_NACKED',
  { status: 503, retryable: true },
  (exchange: string) =>
    `The broker refused a message for exchange '${exchange}' (nack). It was not accepted; try again.`,
);
export const MessageRefused = defineError(
  'MESSAGE_REFUSED',
  { status: 422, retryable: false },
  (what: string, why: string) =>
    `RabbitMQ refused ${what}: ${why}. It was not sent, and a retry would fail too; change the message or the broker's setting.`,
);
export const ConfirmTimeout = defineError(
  'CONFIRM_TIMEOUT',
  { status: 504, retryable: true },
  (exchange: string, timeoutMs: number) =>
    `The broker did not confirm a message for exchange '${exchange}' within ${timeoutMs} ms. It may or may not have been accepted. Resending a task with the same id is safe; an event may then arrive twice.`,
);
export const BrokerUnavailable = defineError(
  'BROKER_UNAVAILABLE',
  { status: 503, retryable: true },
  (where: string, why: string) =>
    !isBrokerFault(why) && !isBrokerLimit(why)
      ? `RabbitMQ at ${where} cannot be reached: ${why}. Nothing was sent; 'muster doctor' checks the address and the login.`
      : isBrokerLimit(why)
        ? `RabbitMQ at ${where} refuses more connections or channels: ${why}. Nothing was sent; raise that limit, or run fewer processes and capabilities. 'rabbitmqctl list_user_limits --global' and 'list_vhost_limits' show those of users and virtual hosts, and rabbitmq.conf has the others.`
        : `RabbitMQ at ${where} failed and closed the connection: ${why}. Nothing was sent; see the broker's log for the cause. If this persists, restart that node.`,
);
export const BrokerRefused = defineError(
  'BROKER_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `RabbitMQ at ${where} refused this login: ${why}. Nothing was sent; check the user, password and virtual host in AMQP_URL.`,
);
export const TopologyMissing = defineError(
  'TOPOLOGY_MISSING',
  { status: 503, retryable: true },
  (what: string) =>
    `The broker is missing ${what}, and MUSTER_TOPOLOGY prevents this process from declaring it. Start a manager, or run 'muster topology apply'.`,
);
export const EarlierVersion = defineError(
  'EARLIER_VERSION',
  { status: 503, retryable: true },
  (processes: string) =>
    `Processes of an earlier version of Muster are running: ${processes}. They would leave tasks of this version waiting, so nothing was started. Stop all of them, and then start this version; publishers can continue meanwhile.`,
);
export const StoreUnavailable = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string) =>
    `Redis is unavailable: ${why}. The change may or may not have been stored; retrying with the same id is safe.`,
);
/** No connection was established, so no command was sent. */
export const StoreUnreachable = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (problem: string, next: string) => `${problem}. Next: ${next}.`,
);
/** Redis is reachable, but rejects all writes. */
export const StoreReadOnly = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string, next: string) => `Redis is not accepting writes: ${why}. Nothing was changed. Next: ${next}.`,
);
/** Redis is above its watermark (base/redis/memory.ts). */
export const StoreFull = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (use: string, percent: number, next: string) =>
    `Redis is out of memory (OOM) for new work: it uses ${use}, and keeps the memory above ${percent}% for accepted work. Nothing was submitted; try again later. Next: ${next}.`,
);
export const EmbeddedStoreFull = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (use: string) =>
    `The in-memory store has no room for new work: it uses ${use}. Nothing was submitted, and accepted work continues. Next: keep finished work for less time (MUSTER_RETENTION_MS), give Node a larger heap (--max-old-space-size), or run on servers ('npx muster up').`,
);
/** A manager has found a server whose configuration loses work (modules/views/overview/lossy-servers.ts). */
export const LossyServers = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (why: string) => `New work is refused, because the servers would lose it. Accepted work continues. ${why}`,
);
export const StoreRefused = defineError(
  'STORE_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `Redis at ${where} refused this login: ${why}. Check the user, password and database in REDIS_URL.`,
);
export const RedisAclRefused = defineError(
  'STORE_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `${where} does not let this login manage users: ${why}. Next: use an administrator's login in REDIS_URL. If the service has no ACL SETUSER, ` +
    "omit --redis, and either share one login among all processes in REDIS_URL, or create the users from 'muster access render --format redis' with the service's tools.",
);
export const PostgresUnavailable = defineError(
  'STORE_UNAVAILABLE',
  { status: 503, retryable: true },
  (where: string, why: string) =>
    `PostgreSQL at ${where} is unavailable: ${why}. The change may or may not have been stored; retrying with the same id is safe.`,
);
export const PostgresRefused = defineError(
  'STORE_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `PostgreSQL at ${where} refused this login: ${why}. Nothing was stored; check the user, password and database in MUSTER_POSTGRES_URL, or PGUSER and PGPASSWORD if it has no login. 'muster access apply --postgres' creates the users of a roster.`,
);
export const PostgresDenied = defineError(
  'STORE_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string) =>
    `PostgreSQL at ${where} refused this login: ${why}. Nothing was stored; check the privileges of the user in MUSTER_POSTGRES_URL or PGUSER. If 'muster access apply --postgres' created it, run that again after an upgrade or a restore, and use a manager's or operator's login for API keys, configuration, the journal and purges.`,
);
export const PostgresRolesRefused = defineError(
  'STORE_REFUSED',
  { status: 401, retryable: false },
  (where: string, why: string, next: string) =>
    `The roles in PostgreSQL at ${where} cannot be set up: ${why}. Next: ${next}.`,
);

// Connections, settings and packages.
export const SecretUnavailable = defineError(
  'SECRET_UNAVAILABLE',
  { status: 503, retryable: true },
  (problem: string, next: string) => `A secret cannot be read: ${problem}. Next: ${next}.`,
);
export const PackageMissing = defineError(
  'PACKAGE_MISSING',
  { status: 501, retryable: false },
  (feature: string, name: string, packages: string) =>
    `${feature} needs the package ${name}, an optional dependency that is not installed. Next: npm install ${packages}`,
);
export const Malformed = defineError(
  'MALFORMED',
  { status: 400, retryable: false },
  (what: string, why: string) => `${what} cannot be read: ${why}. It was put aside whole; see the dead-letter queue.`,
);
