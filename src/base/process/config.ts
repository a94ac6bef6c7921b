// The settings: one schema, read once from the environment, .muster/env.json and the project's package.json.

import { z } from 'zod';
import { defaultsOption } from '../defaults.js';
import { InvalidConfig } from '../errors/errors.js';
import { releaseName, show } from '../names.js';
import { plaintextHosts } from '../net/loopback.js';
import { MAX_PARTITIONS } from '../partitions.js';
import { parsePostgresUrl, plaintextPostgres } from '../postgres/address.js';
import { parseRedisUrl } from '../redis/address.js';
import { explain, problemsOf } from '../validation/problems.js';
import { BUILT_DEFAULTS } from './built-defaults.js';
import { rosterLoginOf } from './roster-login.js';
import { s3Login } from './s3-login.js';
import { findSettingsFile, readSettingsFile } from './settings-file.js';

const wholeNumber = (example: number, min: number, max: number) =>
  z.preprocess(
    toNumber,
    z
      .int({ error: ({ input }) => `${show(input)} is not a whole number; use digits only, such as ${example}` })
      .min(min, `must be at least ${min}`)
      .max(max, `must be at most ${max}`),
  );
const number = (fallback: number, min: number, max: number) => wholeNumber(fallback, min, max).default(fallback);

/** Accepts 5_000 and 1e3 too. '5,000' is refused, since it means five in some countries and five thousand in others. */
function toNumber(value: unknown): unknown {
  if (typeof value !== 'string') return value;
  const number = Number(/^\d{1,3}(_\d{3})+$/.test(value) ? value.replaceAll('_', '') : value);
  return Number.isNaN(number) ? value : number;
}

/** A variable of OpenTelemetry. Any value is accepted, since it may be meant for the application's own SDK. */
const standard = (description: string) => z.string().optional().meta({ description });

/** Rejects a malformed network, which would otherwise be treated as a host name that never matches. */
const areHosts = (text: string): boolean =>
  text.split(',').every((one) => !one.includes('/') || z.union([z.cidrv4(), z.cidrv6()]).safeParse(one.trim()).success);
const hosts = (description: string) =>
  z
    .string()
    .max(4000)
    .refine(areHosts, 'must be host names or networks (10.1.0.0/16)')
    .default('')
    .meta({ description });

const GIT_HOST = /^([a-z\d][a-z\d.-]*|\[[a-f\d:]+\])(:\d{1,5})?(\/[\w.~+-]+)*$/i;
const areGitHosts = (text: string): boolean => text === '' || text.split(',').every((one) => GIT_HOST.test(one.trim()));

/** Browsers send the origin in its canonical form, so any other spelling would never match. */
const isOrigin = (text: string): boolean =>
  /^https?:\/\/[^*]+$/.test(text) && URL.canParse(text) && new URL(text).origin === text;
const areOrigins = (text: string): boolean =>
  text === '' || text === '*' || text.split(',').every((one) => isOrigin(one.trim()));

/** Parsed by readCapabilities() in names.ts. */
const capabilities = z
  .string()
  .regex(/^(\*|[a-z0-9][a-z0-9_-]*(,[a-z0-9][a-z0-9_-]*)*)?$/, "must be '*' or a comma-separated list of capabilities")
  .default('');

/** No encoded slash in a directory, and no '..' in a bucket's prefix. */
const BLOBS_URL =
  /^(file:\/\/\/([^?#%]|%(?!2[Ff])[\dA-Fa-f]{2})+|s3:\/\/[a-z0-9][a-z0-9.-]{1,62}(\/(?!\.\.?(\/|$))[\w.-]+)*\/?)$/;

const postgresUrl = z
  .string()
  .regex(/^postgres(ql)?:\/\//, 'must begin with postgres:// or postgresql://')
  .superRefine((url, context) => {
    const address = parsePostgresUrl(url);
    if (typeof address === 'string') context.addIssue({ code: 'custom', message: address });
  });

/** Every setting: its variable, meaning and default. docs/reference/settings.md is checked against this. */
const SETTINGS = {
  AMQP_URL: z
    .string()
    .regex(/^amqps?:\/\//, 'must begin with amqp:// or amqps://')
    .optional()
    .meta({
      description:
        'RabbitMQ URL. Several comma-separated URLs are tried in random order. MUSTER_AMQP_URL overrides it.',
    }),
  REDIS_URL: z
    .string()
    .regex(
      /^rediss?(\+(sentinel|cluster))?:\/\//,
      'must begin with redis://, rediss://, redis+sentinel:// or redis+cluster://',
    )
    .superRefine((url, context) => {
      const address = parseRedisUrl(url);
      if (typeof address === 'string') context.addIssue({ code: 'custom', message: address });
    })
    .optional()
    .meta({
      description:
        'Redis URL: a single server or a cluster node. Several nodes: `redis+cluster://host:port,host:port`. Sentinels: `redis+sentinel://host:port,host:port/name`. MUSTER_REDIS_URL overrides it.',
    }),
  MUSTER_DEFAULTS: defaultsOption.optional().meta({ description: 'Has no effect.' }),
  MUSTER_REQUIRE_SERVERS: z.enum(['true', 'false']).default('false').meta({
    description:
      'true: without AMQP_URL and REDIS_URL, fail instead of running in memory, as under `NODE_ENV=production` and in Kubernetes. It does not affect `memory: true` or `muster/testing`.',
  }),
  MUSTER_DISPOSABLE_SERVERS: z.enum(['true', 'false']).default('false').meta({
    description:
      'true: accept a Redis or RabbitMQ whose configuration loses work. For development and CI. Set it in all processes.',
  }),
  MUSTER_REDIS_DURABILITY: z.enum(['append-only', 'provider-replicas', 'provider-log']).default('append-only').meta({
    description:
      "What keeps the data when Redis crashes. append-only: its append-only file, which is then required. provider-replicas: a managed service promotes a replica. provider-log: a managed service's own log, as in MemoryDB. Set it in all processes.",
  }),
  MUSTER_STARTUP: z.enum(['fail', 'wait']).default('fail').meta({
    description:
      'wait: `connect()`, agents, managers, API servers, `muster access apply` and `muster topology apply` wait for missing servers, logins and queues instead of failing. Meanwhile the process is alive and not ready. From the CLI, managers, API servers and agents always wait for a server that is unreachable.',
  }),
  MUSTER_POSTGRES_URL: postgresUrl.optional().meta({
    description:
      'PostgreSQL URL for workflow and graph state, the archive of finished work, the journal, and a copy of the configuration. Default: only Redis is used.',
  }),
  MUSTER_OUTBOX_URL: postgresUrl.optional().meta({
    description:
      "URL of the application's PostgreSQL database. Managers relay its outbox and clean up after its transactions, and `muster status` shows the lag. Default: none.",
  }),
  MUSTER_OUTBOX_POLL_MS: number(25, 1, 60_000).meta({ description: 'How often a manager checks an idle outbox.' }),
  MUSTER_BLOBS: z
    .string()
    .refine((url) => BLOBS_URL.test(url), 'must be file:///absolute/directory or s3://bucket/prefix')
    .optional()
    .meta({
      description:
        "Blob store for large values and artifacts: `file:///directory` or `s3://bucket/prefix`. Default: the installation's directory, if it has one.",
    }),
  MUSTER_MAX_ARTIFACT: number(1_073_741_824, 1024, 68_719_476_736).meta({
    description: 'Maximum size of an artifact, in bytes.',
  }),
  MUSTER_MAX_WORKSPACE: number(268_435_456, 0, 68_719_476_736).meta({
    description:
      'Maximum size of the files that are saved for one step in `context.workspace`, in bytes. With 0, every attempt starts with an empty workspace.',
  }),
  AWS_ACCESS_KEY_ID: z.string().optional().meta({ description: 'Access key for an `s3://` blob store.' }),
  AWS_SECRET_ACCESS_KEY: z.string().optional().meta({ description: 'Secret for AWS_ACCESS_KEY_ID.' }),
  AWS_SESSION_TOKEN: z.string().optional().meta({ description: 'Session token, if the access key is temporary.' }),
  AWS_WEB_IDENTITY_TOKEN_FILE: z
    .string()
    .optional()
    .meta({ description: 'File with a token that STS exchanges for the credentials of AWS_ROLE_ARN.' }),
  AWS_ROLE_ARN: z.string().optional().meta({ description: 'Role for AWS_WEB_IDENTITY_TOKEN_FILE.' }),
  AWS_ROLE_SESSION_NAME: z.string().optional().meta({ description: 'Session name for AWS_ROLE_ARN. Default: muster.' }),
  AWS_ENDPOINT_URL_STS: z
    .string()
    .optional()
    .meta({ description: 'URL of STS. Default: AWS_ENDPOINT_URL, or the regional endpoint.' }),
  AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: z
    .string()
    .optional()
    .meta({ description: 'Path of the credentials of a task role. ECS sets it.' }),
  AWS_CONTAINER_CREDENTIALS_FULL_URI: z
    .string()
    .optional()
    .meta({ description: 'URL of the credentials of a container. EKS Pod Identity sets it.' }),
  AWS_CONTAINER_AUTHORIZATION_TOKEN: z
    .string()
    .optional()
    .meta({ description: 'Authorization header for the credentials of a container.' }),
  AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: z
    .string()
    .optional()
    .meta({ description: 'File that replaces AWS_CONTAINER_AUTHORIZATION_TOKEN.' }),
  AWS_EC2_METADATA_SERVICE_ENDPOINT: z.string().optional().meta({
    description: 'URL of the instance metadata service. The role of an EC2 instance is used only if this is set.',
  }),
  AWS_REGION: z.string().default('us-east-1').meta({ description: 'Region of the bucket.' }),
  AWS_ENDPOINT_URL_S3: z
    .string()
    .optional()
    .meta({ description: "URL of an S3-compatible service. Default: AWS_ENDPOINT_URL, or Amazon's endpoint." }),
  AWS_ENDPOINT_URL: z.string().optional().meta({ description: 'Used if AWS_ENDPOINT_URL_S3 is not set.' }),
  MUSTER_USER: z.string().min(1).optional().meta({
    description: 'User name for RabbitMQ and Redis, if their URLs contain no credentials.',
  }),
  MUSTER_PASSWORD: z.string().min(1).optional().meta({ description: 'Password for MUSTER_USER.' }),
  MUSTER_PREFIX: z
    .string()
    .regex(/^[a-z][a-z0-9-]{0,31}$/, 'must be lower-case letters, digits and hyphens')
    .default('muster')
    .meta({ description: 'Prefix of every exchange, queue and key. Each prefix is a separate installation.' }),
  MUSTER_PARTITIONS: number(0, 0, MAX_PARTITIONS).meta({
    description:
      'Number of partitions in a Redis Cluster, each in a different slot. It can only grow. 0: keep the current number, initially 1.',
  }),
  MUSTER_SPREAD: capabilities.meta({
    description:
      'Capabilities whose tasks are spread over the partitions, or * for all. Their tasks cannot use installation-wide features such as limits and locks.',
  }),
  WORKER_CONCURRENCY: number(2, 1, 10_000).meta({
    description: 'Number of tasks an agent runs concurrently (its registered capacity).',
  }),
  WORKSPACE_DIR: z
    .string()
    .default('')
    .meta({ description: "Parent of the per-task directories. Default: the system's temporary directory." }),
  MUSTER_MAX_PAYLOAD: number(1_048_576, 1024, 134_217_728).meta({ description: 'Maximum message body, in bytes.' }),
  MUSTER_REDIS_MAX_MEMORY: wholeNumber(1_073_741_824, 1_048_576, Number.MAX_SAFE_INTEGER).optional().meta({
    description:
      'For managers: the memory limit of each Redis node, in bytes, if Redis reports no `maxmemory`. New work is refused from 90% of it.',
  }),
  MUSTER_BLOB_THRESHOLD: wholeNumber(262_144, 1024, 134_217_728).optional().meta({
    description:
      'Results, step results and events above this many bytes go to the blob store, if there is one. Default and maximum: `MUSTER_MAX_PAYLOAD`.',
  }),
  MUSTER_MAX_VALUE: number(134_217_728, 1024, 268_435_456).meta({
    description: 'Maximum size of an input, result or event in the blob store, in bytes of JSON.',
  }),
  MUSTER_LEASE_MS: number(15_000, 500, 600_000).meta({
    description: 'Lease duration, renewed every third of it. An agent whose lease expires loses its tasks.',
  }),
  MUSTER_MAX_STALL_MS: number(0, 0, 86_400_000).meta({
    description:
      'An agent whose event loop has been blocked for this long, and for at least 3 s, gives up its lease, so that other agents repeat its tasks. 0: it keeps them.',
  }),
  MUSTER_HEARTBEAT_MS: number(30_000, 100, 3_600_000).meta({
    description:
      'The lease of a bus-only agent, which sends a heartbeat every third of it. The lease of an HTTP agent is three times as long by default.',
  }),
  MUSTER_RETENTION_MS: number(86_400_000, 1000, 31_536_000_000).meta({
    description:
      'How long finished work is kept, and sessions after their last change. The longest value among the managers applies to all processes. A manager without it keeps a longer stored period.',
  }),
  MUSTER_DEFAULT_RETENTION_MS: number(86_400_000, 1000, 31_536_000_000).meta({
    description:
      'The default of MUSTER_RETENTION_MS, for templates of deployments. Unlike that setting, it never shortens the stored period.',
  }),
  MUSTER_STREAM_RETENTION_MS: number(3_600_000, 1000, 31_536_000_000).meta({
    description:
      "How long chunks are kept after their task and its root have ended. Unless it is set, a stream with a model's answer is kept as long as its task. Managers apply it.",
  }),
  MUSTER_DEAD_LETTER_RETENTION_MS: number(0, 0, 31_536_000_000).meta({
    description: 'Managers discard dead letters of this age. 0: keep them until they are replayed or discarded.',
  }),
  MUSTER_ARCHIVE_AFTER_MS: number(300_000, 1000, 31_536_000_000).meta({
    description:
      'With PostgreSQL: how long a finished tree stays in Redis before managers archive it. At or above the retention period, nothing is archived.',
  }),
  MUSTER_STREAM_MAX_BYTES: number(8_388_608, 1024, 1_073_741_824).meta({
    description: 'Maximum size of the chunks of one task. Each chunk counts as its JSON plus 32 bytes.',
  }),
  MUSTER_JOURNAL_RETENTION_MS: number(34_560_000_000, 1000, 3_153_600_000_000).meta({
    description: 'How long decisions and other journal entries are kept. The longest setting of any manager applies.',
  }),
  MUSTER_THREAD_IDLE_MS: number(604_800_000, 1000, 31_536_000_000).meta({
    description: 'A thread is archived after this long without a message.',
  }),
  MUSTER_DRAIN_MS: number(30_000, 0, 86_400_000).meta({
    description: 'Shutdown grace period for the running tasks of an agent, and for API requests and callbacks.',
  }),
  MUSTER_WORKFLOW_CACHE: number(1000, 0, 1_000_000).meta({
    description:
      'How many suspended workflows with long histories an agent keeps in memory, so that they resume without a replay. 0: none.',
  }),
  MUSTER_SIGNALS: z.enum(['drain', 'off']).default('drain').meta({
    description:
      'drain: on SIGTERM or Ctrl-C, a program with agents finishes its running tasks and exits. off: the program handles signals itself.',
  }),
  MUSTER_REPLICAS: z.enum(['on', 'off']).default('on').meta({
    description:
      'on: an agent with the SDK runs beside another that has its id, and they share the work. off: it replaces that agent.',
  }),
  MUSTER_STAND_IN: z.enum(['on', 'off']).default('on').meta({
    description:
      "on: while no manager runs, an agent with the SDK runs one in its own process, if its login has a manager's permissions. off: it never does.",
  }),
  MUSTER_MAX_HOPS: number(32, 1, 1000).meta({
    description: 'Maximum number of unfinished tasks above a new task. Guards against infinite recursion.',
  }),
  MUSTER_MAX_DESCENDANTS: number(100_000, 1, 1_000_000_000).meta({
    description:
      'Maximum number of tasks submitted on behalf of one run, at any depth. Guards against runaway fan-out.',
  }),
  MUSTER_BREAKER_VOLUME: number(20, 1, 1_000_000).meta({
    description: 'Minimum number of outcomes before a circuit breaker can open.',
  }),
  MUSTER_BREAKER_PERCENT: number(50, 1, 100).meta({
    description: 'Failure percentage at which a circuit breaker opens.',
  }),
  MUSTER_BREAKER_WINDOW_MS: number(30_000, 100, 3_600_000).meta({
    description: 'Rolling window over which a circuit breaker counts outcomes.',
  }),
  MUSTER_BREAKER_OPEN_MS: number(5000, 50, 3_600_000).meta({
    description: 'How long a circuit breaker stays open the first time. Doubles each time it reopens.',
  }),
  MUSTER_BREAKER_MAX_OPEN_MS: number(120_000, 50, 86_400_000).meta({
    description: 'Maximum time a circuit breaker stays open before a probe.',
  }),
  MUSTER_RELEASE: releaseName.optional().meta({
    description:
      'The release of the agents in this process, such as a commit. Work that waits stays on the release that began it.',
  }),
  MUSTER_ASSIGN: z.enum(['on', 'off']).default('on').meta({
    description:
      'on: a task may go directly to an agent with a free slot. off: this agent takes every ordinary task from its priority queue, and its peers are assigned no tasks of its capabilities. Set it on all agents.',
  }),
  MUSTER_CLOUDEVENTS: z
    .enum(['off', 'binary'])
    .default('off')
    .meta({ description: 'binary: task messages carry the CloudEvents 1.0 headers, for consumers that expect them.' }),
  MUSTER_TRACES: z
    .enum(['otlp', 'jaeger', 'both', 'none'])
    .default('otlp')
    .meta({ description: 'Span exporter. otlp takes effect only if an OTEL_EXPORTER_OTLP_*ENDPOINT is set.' }),
  MUSTER_TRACE_SAMPLE: z
    .preprocess(
      toNumber,
      z
        .number({ error: ({ input }) => `${show(input)} is not a number from 0 to 1, such as 0.5` })
        .min(0)
        .max(1),
    )
    .default(1)
    .meta({ description: 'Fraction of traces to record. If set, it overrides OTEL_TRACES_SAMPLER.' }),
  MUSTER_TRACE_PROMPTS: z.enum(['off', 'on']).default('off').meta({
    description: 'on: the spans of model requests contain their prompts and answers, redacted and truncated.',
  }),
  MUSTER_TRACE_URL: z
    .string()
    .regex(/^https?:\/\/\S*\{trace_id\}\S*$/, 'it must be an http or https URL that contains {trace_id}')
    .optional()
    .meta({ description: "The dashboard's link to a trace, such as `http://localhost:16686/trace/{trace_id}`." }),
  OTEL_EXPORTER_OTLP_ENDPOINT: z.string().optional().meta({ description: 'OpenTelemetry collector.' }),
  OTEL_EXPORTER_OTLP_TRACES_ENDPOINT: z
    .string()
    .optional()
    .meta({ description: 'OpenTelemetry collector, traces only.' }),
  OTEL_EXPORTER_OTLP_PROTOCOL: standard('`http/json` (default), `http/protobuf` or `grpc`.'),
  OTEL_EXPORTER_OTLP_TRACES_PROTOCOL: standard('The protocol for traces only.'),
  OTEL_EXPORTER_OTLP_HEADERS: standard('Headers for the collector: `name=value,name=value`.'),
  OTEL_EXPORTER_OTLP_TRACES_HEADERS: standard('Headers for traces only.'),
  OTEL_TRACES_EXPORTER: standard('A list without `otlp`, such as `none`, turns the default exporter off.'),
  OTEL_TRACES_SAMPLER: standard(
    '`always_on`, `always_off` or `traceidratio`, each also with the prefix `parentbased_`.',
  ),
  OTEL_TRACES_SAMPLER_ARG: standard('The fraction for `traceidratio`.'),
  OTEL_SERVICE_NAME: standard('The service name in traces.'),
  OTEL_SDK_DISABLED: standard('`true`: start no span exporter.'),
  MUSTER_JAEGER_ENDPOINT: z
    .url()
    .default('http://localhost:14268/api/traces')
    .meta({ description: "Jaeger's collector (thrift over HTTP)." }),
  MUSTER_LOKI_URL: z
    .url({ protocol: /^https?$/ })
    .optional()
    .meta({ description: 'Loki URL, including any credentials. Log lines go to both Loki and stderr.' }),
  MUSTER_LOKI_TENANT: z
    .string()
    .regex(/^[\w!.*'()-]{1,150}$/, "must be at most 150 letters, digits and the characters !-_.*'()")
    .optional()
    .meta({ description: 'Tenant of a multi-tenant Loki, sent as `X-Scope-OrgID`.' }),
  MUSTER_CODING_AGENT: z.string().min(1).optional().meta({
    description:
      'A YAML file with the options of a coding agent. With it, the sample agent feature-dev offers `implement`.',
  }),
  MUSTER_ISOLATION: z.enum(['container', 'vm', 'none']).optional().meta({
    description:
      "What separates this agent from other files and credentials. Required to run a coding agent, or a pull request's code. `none` accepts the risk.",
  }),
  MUSTER_GIT_HOSTS: z
    .string()
    .max(4000)
    .refine(areGitHosts, 'must be hosts without a scheme, each with an optional port and path, such as github.com/acme')
    .default('')
    .meta({
      description:
        'Comma-separated hosts from which the sample agents may clone a `repo_url`: `HOST[:PORT][/OWNER[/REPOSITORY]]`. Default: none.',
    }),
  MUSTER_PROJECTS: z.string().regex(/^\//, 'must be an absolute path').optional().meta({
    description:
      'YAML file with the commands with which the sample agents install, test, build and deploy each repository.',
  }),
  MUSTER_LLM_URL: z
    .url({ protocol: /^https?$/ })
    .optional()
    .meta({
      description:
        'Language model endpoint for the sample agents and the planner: the full URL, ending in /chat/completions (OpenAI and many others) or /messages (Anthropic).',
    }),
  MUSTER_LLM_KEY: z
    .string()
    .min(1)
    .optional()
    .meta({ description: 'API key for MUSTER_LLM_URL, if its server needs one.' }),
  MUSTER_LLM_MODEL: z.string().min(1).max(200).optional().meta({ description: 'Model name for MUSTER_LLM_URL.' }),
  MUSTER_LLM_PRICE: z
    .string()
    .regex(/^\d{1,6}(\.\d+)?\/\d{1,6}(\.\d+)?$/, 'must be the prices of input and output, such as 0.25/2')
    .optional()
    .meta({
      description:
        'Price of MUSTER_LLM_MODEL in USD per million input and output tokens, such as 0.25/2, or 0/0 for a local model. Default: the bundled price.',
    }),
  MUSTER_PLANNER_MAX_TOKENS: number(4096, 1, 1_000_000).meta({
    description: "The most tokens that the planner's model may write per response. Raise it for a reasoning model.",
  }),
  MUSTER_PLANNER_TIMEOUT_MS: number(300_000, 1, 86_400_000).meta({
    description:
      'How long the planner waits for each response of MUSTER_LLM_URL before it retries. Raise it for a slow model.',
  }),
  MUSTER_ENV: z
    .string()
    .regex(/^[a-z0-9][a-z0-9-]{0,31}$/, 'must be lower-case letters, digits and hyphens')
    .default('dev')
    .meta({ description: 'Environment name, used as the `env` label in Loki.' }),
  MUSTER_TOPOLOGY: z.enum(['create', 'check', 'skip']).default('create').meta({
    description:
      'create: declare exchanges and queues. check: only verify that a manager has declared them. skip: assume that they exist. With the login of an agent or a pool, the default is check.',
  }),
  MUSTER_QUEUE_IDLE_MS: number(10_000, 1000, 2_592_000_000).meta({
    description: 'Managers delete the empty queues of a capability after no agent has offered it for this long.',
  }),
  MUSTER_ADDRESS_TTL_MS: number(86_400_000, 0, 31_536_000_000).meta({
    description:
      "For this long after managers have deleted the inbox of a departed agent, the exchange `agent` still accepts tasks for the agent's id.",
  }),
  MUSTER_QUEUES: z.enum(['all', 'on-demand']).default('all').meta({
    description:
      'all: an agent with the SDK needs the queues of all four priority classes when it joins. on-demand: a manager creates each when its first task arrives.',
  }),
  MUSTER_KEEP_QUEUES: capabilities
    .refine((text) => text !== '*', 'must be a comma-separated list of capabilities')
    .meta({
      description: 'Capabilities whose queues managers keep while no agent offers them, for pools that scale to zero.',
    }),
  MUSTER_IDENTITY: z.enum(['auto', 'required', 'off']).default('auto').meta({
    description:
      "auto: messages carry the sender's RabbitMQ user, and those that impersonate another agent are rejected. required: messages without a user are rejected too. off: the user is neither sent nor checked.",
  }),
  MUSTER_MANAGEMENT_URL: z
    .url({ protocol: /^https?$/ })
    .optional()
    .meta({
      description:
        'RabbitMQ management API URL, with credentials. Used by `muster access apply` and `doctor`, and to refuse policies that drop messages.',
    }),
  MUSTER_AUTH: z.enum(['auto', 'required']).default('auto').meta({
    description:
      'Authentication for the HTTP API and MCP over HTTP. auto: callers on loopback need no credentials, unless `NODE_ENV` is `production`, OIDC is configured, or an API key has ever been created. required: all callers need them.',
  }),
  MUSTER_OIDC_ISSUER: z
    .url()
    .optional()
    .meta({ description: 'OpenID Connect issuer, as in the `iss` claim. Unset: API keys only.' }),
  MUSTER_OIDC_AUDIENCE: z.string().min(1).optional().meta({ description: 'Required audience of OIDC tokens.' }),
  MUSTER_OIDC_AUDIENCE_CLAIM: z.string().min(1).optional().meta({
    description: 'The claim that must have the audience, such as `client_id` for Amazon Cognito. Unset: `aud`.',
  }),
  MUSTER_OIDC_TOKEN_ORIGIN: z
    .string()
    .regex(/^https?:\/\/[\w.-]+(:\d+)?\/?$/, 'must be an origin, such as https://login.example.com')
    .optional()
    .meta({
      description: "The origin of the provider's token endpoint, for the dashboard. Unset: that of the issuer.",
    }),
  MUSTER_OIDC_CLIENT_ID: z.string().min(1).optional().meta({
    description: 'The public client with which the dashboard signs users in at the issuer. Unset: users paste a token.',
  }),
  MUSTER_OIDC_SCOPE: z
    .string()
    .regex(/(^| )openid( |$)/, "must include 'openid'")
    .default('openid')
    .meta({ description: 'The scopes that the dashboard requests, separated by spaces.' }),
  MUSTER_OIDC_ROLES_CLAIM: z
    .string()
    .default('roles')
    .meta({ description: 'The claim with the roles, or a path to it, such as `realm_access.roles`.' }),
  MUSTER_OIDC_ROLE_MAP: z
    .string()
    .regex(
      /^(\s*(guest|viewer|agent|operator|admin)= *[^;\s][^;]*(;|$))+\s*$/,
      "must be ROLE=VALUE pairs separated by ';', such as 'viewer=staff;operator=Fleet Ops', with the roles guest, viewer, agent, operator and admin",
    )
    .optional()
    .meta({
      description:
        'The values of the roles claim that grant each role, such as `viewer=staff;operator=sre`. Unset: the names of the roles.',
    }),
  MUSTER_OIDC_TENANTS_CLAIM: z.string().min(1).optional().meta({
    description: 'The claim with the tenants that a token is scoped to. `*` allows all, and a missing claim none.',
  }),
  MUSTER_OIDC_SCOPE_CAPABILITIES_CLAIM: z.string().min(1).optional().meta({
    description: 'The claim with the capabilities that a token is scoped to. `*` allows all, and a missing claim none.',
  }),
  MUSTER_OIDC_UNSCOPED: z.string().min(1).optional().meta({
    description: 'Values of the roles claim, separated by `;`, whose tokens have no scope, such as `fleet-operators`.',
  }),
  MUSTER_OIDC_AGENT_CLAIM: z
    .string()
    .default('agent_id')
    .meta({ description: 'The claim with the agent that the bearer may act for.' }),
  MUSTER_OIDC_CAPABILITIES_CLAIM: z.string().default('capabilities').meta({
    description: 'The claim with the capabilities that the agent may offer. If absent, all are allowed.',
  }),
  MUSTER_TLS_CA: z.string().optional().meta({
    description:
      'CA certificates (PEM file) for verifying RabbitMQ, Redis and PostgreSQL. Default: the CAs built into Node.',
  }),
  MUSTER_AMQP_CA: z.string().optional().meta({ description: 'Replaces MUSTER_TLS_CA for RabbitMQ.' }),
  MUSTER_REDIS_CA: z.string().optional().meta({ description: 'Replaces MUSTER_TLS_CA for Redis.' }),
  MUSTER_POSTGRES_CA: z.string().optional().meta({
    description: "Replaces MUSTER_TLS_CA for PostgreSQL, including the outbox. A URL's `sslrootcert` takes precedence.",
  }),
  MUSTER_TLS_CERT: z
    .string()
    .optional()
    .meta({ description: 'Client certificate (PEM file) for RabbitMQ, Redis and PostgreSQL.' }),
  MUSTER_TLS_KEY: z.string().optional().meta({ description: 'Private key for MUSTER_TLS_CERT (PEM file).' }),
  MUSTER_TLS_SERVERNAME: z
    .string()
    .optional()
    .meta({ description: 'Name to expect in server certificates, if it differs from the host in the URL.' }),
  MUSTER_API_TLS: z.enum(['auto', 'elsewhere']).default('auto').meta({
    description:
      'auto: the HTTP API requires a certificate unless it listens on loopback. elsewhere: an ingress or proxy terminates TLS.',
  }),
  MUSTER_API_TLS_CERT: z
    .string()
    .optional()
    .meta({ description: 'Certificate of the HTTP API (PEM file). Enables HTTPS.' }),
  MUSTER_API_TLS_KEY: z.string().optional().meta({ description: 'Private key for MUSTER_API_TLS_CERT (PEM file).' }),
  MUSTER_API_TLS_CLIENT_CA: z
    .string()
    .optional()
    .meta({ description: 'HTTP API clients must present a certificate signed by one of these CAs (PEM file).' }),
  MUSTER_INSECURE: z.enum(['refuse', 'allow']).default('refuse').meta({
    description: 'allow: permit connections to other machines without TLS. Only for isolated networks.',
  }),
  MUSTER_FEED_LENGTH: number(100_000, 0, 10_000_000).meta({
    description:
      'Approximate number of events kept for clients that reconnect (docs/integrations/http.md). 0 disables live events.',
  }),
  MUSTER_EVENT_ALIASES: z.enum(['on', 'off']).default('on').meta({
    description:
      'off: the events of this process have no aliases, and therefore no inputs, results or findings, and it subscribes by primary names only (docs/reference/aliases.md).',
  }),
  MUSTER_ACTOR: z
    .string()
    .max(128)
    .optional()
    .meta({ description: 'Name recorded in the journal for manual actions. Default: user@host.' }),
  AGENT_ID: z.string().optional().meta({
    description: 'Agent id of the language model in `muster mcp`. Default: the agent of its login, or a random name.',
  }),
  SWARM_BACKEND: z.string().optional().meta({
    description: 'Backend of `muster mcp`. redis (default): RabbitMQ and Redis. memory: no servers, for trying it out.',
  }),
  MUSTER_MCP_NAMES: z.enum(['auto', 'dots', 'underscores']).default('auto').meta({
    description: 'MCP tool naming: swarm.vote or swarm_vote. auto: underscores for clients that reject dots.',
  }),
  MUSTER_MCP_OPERATIONS: z.string().default('').meta({
    description: 'Comma-separated ids of HTTP API operations to expose as MCP tools, such as `listTasks,showTask`.',
  }),
  EDITOR: z.string().optional().meta({ description: "Editor for 'muster dlq edit'. Default: vi." }),
  MUSTER_METRICS_PORT: number(0, 0, 65_535).meta({ description: 'Port of /metrics, /healthz and /readyz; 0: none.' }),
  MUSTER_METRICS_HOST: z
    .string()
    .regex(/^[0-9A-Za-z.:-]+$/, 'must be an address of this machine, such as 127.0.0.1 or 0.0.0.0')
    .default('127.0.0.1')
    .meta({
      description:
        'Listen address for metrics and probes. They are unauthenticated, so expose them only on a private network.',
    }),
  MUSTER_API_PORT: number(8009, 0, 65_535).meta({ description: 'Port of the HTTP API; 0: any free port.' }),
  MUSTER_API_HOST: z
    .string()
    .regex(/^[A-Za-z0-9.:_-]{1,253}$/, 'must be a host name or an address')
    .default('127.0.0.1')
    .meta({ description: 'Address the HTTP API listens on.' }),
  MUSTER_GUEST_TASKS: number(100, 1, 1000).meta({
    description: 'Maximum unfinished tasks that one caller may have started over A2A and MCP.',
  }),
  MUSTER_GUEST_TASKS_PER_DAY: number(1000, 1, 1_000_000_000).meta({
    description: 'Maximum tasks that one caller may start over A2A and MCP in a day (UTC).',
  }),
  MUSTER_API_STREAMS: number(500, 1, 100_000).meta({
    description: 'Maximum concurrent streams of live events and task output per API process.',
  }),
  MUSTER_API_BODY_MEMORY: wholeNumber(268_435_456, 1_048_576, 1_099_511_627_776).optional().meta({
    description:
      "Memory for request bodies per API process, in bytes. Default: 75% of Node's heap limit, and at most half of the container's memory.",
  }),
  MUSTER_API_CORS_ORIGINS: z
    .string()
    .max(4000)
    .refine(areOrigins, "must be '*', or comma-separated origins without a path, such as https://app.example")
    .default('')
    .meta({ description: 'Origins whose web pages may call the HTTP API, separated by commas; `*`: any origin.' }),
  MUSTER_API_RATE: number(6000, 0, 10_000_000).meta({
    description:
      'Requests per minute for each principal or unauthenticated address, per API process; 0: unlimited. The claims, heartbeats and reports of HTTP agents have a separate limit, 100 times as high.',
  }),
  MUSTER_HEALTH_POLL_MS: number(15_000, 0, 3_600_000).meta({
    description: 'Health check interval for agents with a base_url; 0: never.',
  }),
  MUSTER_HEALTH_HOSTS: hosts(
    'Comma-separated allowlist of hosts and networks (10.1.0.0/16) for agent health checks. Default: all except link-local and metadata addresses.',
  ),
  MUSTER_CALLBACK_HOSTS: hosts(
    'Comma-separated allowlist of hosts and networks (10.1.0.0/16) for callbacks, notifications, remote agents, requests pushed to agents, and trigger requests. Default: all except link-local and metadata addresses. If the API listens beyond loopback, private addresses and this machine are excluded too.',
  ),
  MUSTER_DESTINATIONS: z.string().max(4000).optional().meta({
    description:
      "For managers and API servers without a roster: the comma-separated destinations to which triggers and outbox rows may send outcomes, such as `amq.gen-*,billing.results`. Default: only the roster's `destinations`.",
  }),
  MUSTER_CALLBACK_SECRET: z.string().min(16).max(500).optional().meta({
    description: 'Secret for signing callbacks and pushed requests per Standard Webhooks (`whsec_...`, or any string).',
  }),
  MUSTER_ALLOWED_SECRETS: z
    .string()
    .max(4000)
    .regex(/^(\w+(\s*,\s*\w+)*)?$/, 'must be a comma-separated list of environment variables')
    .default('')
    .meta({
      description:
        'Comma-separated environment variables that definitions may name as secrets, besides those that start with `MUSTER_SECRET_`.',
    }),
  MUSTER_DASHBOARD_URL: z
    .string()
    .max(500)
    .regex(/^https?:\/\/[^\s@?#|<>]+$/, 'must be an http or https URL without a login or query')
    .optional()
    .meta({
      description:
        'The address at which people open the dashboard, for the links in notifications. Managers read it; `muster up` sets it.',
    }),
  MUSTER_LOG_LEVEL: z
    .enum(['trace', 'debug', 'info', 'warn', 'error', 'silent'])
    .default('warn')
    .meta({ description: 'Minimum level of log lines on stderr.' }),
  MUSTER_LOG_FORMAT: z.enum(['text', 'json']).default('text').meta({
    description:
      'json: long-running processes write their messages of text, such as the one at their start, as JSON lines too, unless stderr is a terminal. Only the environment can set it.',
  }),
  MUSTER_TASK_LOG_LEVEL: z
    .enum(['debug', 'info', 'warn', 'error', 'silent'])
    .default('info')
    .meta({ description: 'Minimum level of the log lines that are stored with their task. silent: store none.' }),
};
export const settings = z.object(SETTINGS);
export type Config = Readonly<z.infer<typeof settings>>;
/** @internal */
export const SETTING_NAMES = Object.keys(SETTINGS) as readonly (keyof Config)[];

// `jitless`: settings are read once, so compiling a parser for them takes longer than it saves.
const PARSING = { error: explain, jitless: true };
let defaults = BUILT_DEFAULTS as Config | undefined;

/** The default rules for circuit breakers. */
export function breakerRules(config: Config): BreakerRules {
  return {
    windowMs: config.MUSTER_BREAKER_WINDOW_MS,
    volume: config.MUSTER_BREAKER_VOLUME,
    percent: config.MUSTER_BREAKER_PERCENT,
    openMs: config.MUSTER_BREAKER_OPEN_MS,
    maxOpenMs: config.MUSTER_BREAKER_MAX_OPEN_MS,
  };
}

/** An application may use these variables for its own servers, so the same names with MUSTER_ override them. */
export const SHARED_NAMES = ['AMQP_URL', 'REDIS_URL'] as const;

const REQUIRED_TOGETHER = [
  ['AMQP_URL', 'REDIS_URL'],
  ['MUSTER_USER', 'MUSTER_PASSWORD'],
  ['MUSTER_LLM_URL', 'MUSTER_LLM_MODEL'],
  ['MUSTER_OIDC_ISSUER', 'MUSTER_OIDC_AUDIENCE'],
] as const;

/**
 * The settings of this process, and where the addresses came from. With `directory`, the settings file is searched
 * only there and in its parents. Throws INVALID_CONFIG listing all problems.
 */
export function loadConfig(
  environment: Readonly<Record<string, string | undefined>> = process.env,
  directory?: string,
  { allowsRedisOnly = false } = {},
): Config & {
  readonly source: 'environment' | 'file' | 'none';
  readonly file?: string;
  /** The names of the settings that were given. */
  readonly stated: readonly string[];
} {
  const given: Record<string, string> = {};
  for (const name of SETTING_NAMES) {
    const value = cleaned(name, environment[name]);
    if (value !== undefined) given[name] = value;
  }
  const ownNames = new Map<unknown, string>();
  for (const name of SHARED_NAMES) {
    const value = cleaned(name, environment[`MUSTER_${name}`]);
    if (value === undefined) continue;
    given[name] = value;
    ownNames.set(name, `MUSTER_${name}`);
  }
  const hasAddress = given.AMQP_URL !== undefined || given.REDIS_URL !== undefined;
  const file = hasAddress ? undefined : findSettingsFile(directory ?? process.cwd());
  const merged: Record<string, unknown> = { ...given };
  for (const [name, value] of Object.entries(file === undefined ? {} : readSettingsFile(file)))
    merged[name] ??= typeof value === 'string' ? cleaned(name, value) : value;
  const schemas = SETTING_NAMES.filter((name) => name in merged).map((name) => [name, SETTINGS[name]]);
  const parsed = z.object(Object.fromEntries(schemas)).safeParse(merged, PARSING);
  if (!parsed.success) {
    const problems = problemsOf(
      parsed.error.issues.map((issue) => ({ ...issue, path: issue.path.map((part) => ownNames.get(part) ?? part) })),
    ).join('; ');
    const isFromFile = file !== undefined && parsed.error.issues.some(({ path }) => !(String(path[0]) in given));
    throw InvalidConfig(isFromFile ? `${problems} (from ${file})` : problems);
  }
  defaults ??= settings.parse({}, PARSING);
  const config = withLogin({ ...defaults, ...parsed.data });
  for (const pair of REQUIRED_TOGETHER) {
    if (allowsRedisOnly && pair[0] === 'AMQP_URL' && config.REDIS_URL !== undefined) continue;
    const set = pair.filter((name) => config[name] !== undefined);
    const missing = pair.filter((name) => config[name] === undefined);
    if (set.length > 0 && missing.length > 0) {
      const only = `only ${set.join(' and ')} ${set.length > 1 ? 'are' : 'is'} set`;
      const isShared = pair[0] === 'AMQP_URL' && ownNames.size === 0;
      const instead = isShared
        ? `. If ${set[0]} belongs to another program, set MUSTER_AMQP_URL and MUSTER_REDIS_URL`
        : '';
      throw InvalidConfig(
        `${pair.join(' and ')} must be set together, but ${only}: set ${missing.join(' and ')} too${instead}`,
      );
    }
  }
  for (const name of ['AMQP_URL', 'REDIS_URL', 'MUSTER_MANAGEMENT_URL', 'MUSTER_LLM_URL'] as const)
    refusePlaintext(name, config[name] ?? '', config);
  if (config.MUSTER_OIDC_CLIENT_ID !== undefined) checkSignIn(config);
  if (config.MUSTER_BLOBS?.startsWith('s3:')) checkS3(config);
  for (const name of ['MUSTER_POSTGRES_URL', 'MUSTER_OUTBOX_URL'] as const) {
    const plain = config.MUSTER_INSECURE === 'allow' ? undefined : plaintextPostgres(config[name] ?? '');
    if (plain !== undefined)
      throw InvalidConfig(
        `${name} connects to '${plain}' without TLS; add ?sslmode=verify-full ` +
          '(docs/operations/security.md), or set MUSTER_INSECURE=allow on an isolated network',
      );
  }
  const source = file !== undefined ? 'file' : config.AMQP_URL === undefined ? 'none' : 'environment';
  const stated = Object.keys(merged).filter((name) => merged[name] !== undefined);
  const retention = stated.includes('MUSTER_RETENTION_MS') ? 'MUSTER_RETENTION_MS' : 'MUSTER_DEFAULT_RETENTION_MS';
  const isAgentLogin = (rosterLoginOf(config)?.kind ?? 'user') !== 'user';
  const MUSTER_TOPOLOGY = isAgentLogin && !stated.includes('MUSTER_TOPOLOGY') ? 'check' : config.MUSTER_TOPOLOGY;
  return Object.freeze({ ...config, MUSTER_TOPOLOGY, MUSTER_RETENTION_MS: config[retention], source, file, stated });
}

/** The settings of a world in memory. It has none of this process's, which may name real servers and collectors. */
export const isolatedConfig = (given: Readonly<Record<string, string>>): Config => loadConfig(given, '/');

/** The issuer's origin becomes part of the dashboard's content security policy. */
function checkSignIn(config: Config): void {
  const issuer = config.MUSTER_OIDC_ISSUER ?? '';
  if (!/^https?:\/\/[\w.-]+(:\d+)?(\/|$)/.test(issuer))
    throw InvalidConfig('MUSTER_OIDC_CLIENT_ID requires MUSTER_OIDC_ISSUER, as an https:// URL with a host name');
  refusePlaintext('MUSTER_OIDC_ISSUER', issuer, config);
  refusePlaintext('MUSTER_OIDC_TOKEN_ORIGIN', config.MUSTER_OIDC_TOKEN_ORIGIN ?? '', config);
}

export const s3Endpoint = (config: Config): string | undefined => config.AWS_ENDPOINT_URL_S3 ?? config.AWS_ENDPOINT_URL;

/** Other programs use the AWS variables too, so they are checked only if the blob store is a bucket. */
function checkS3(config: Config): void {
  if (!/^[\w-]+$/.test(config.AWS_REGION)) throw InvalidConfig('AWS_REGION must be a region, such as eu-west-1');
  s3Login(config);
  const endpoint = s3Endpoint(config);
  if (endpoint === undefined) return;
  const name = config.AWS_ENDPOINT_URL_S3 === undefined ? 'AWS_ENDPOINT_URL' : 'AWS_ENDPOINT_URL_S3';
  if (!/^https?:\/\/[^@?#]+$/.test(endpoint) || !URL.canParse(endpoint))
    throw InvalidConfig(`${name} must be an http:// or https:// URL without a login or query`);
  refusePlaintext(name, endpoint, config);
}

/** Whitespace and quotes around these values are kept, since they may be part of the secret. */
const SECRETS = ['MUSTER_PASSWORD', 'MUSTER_LLM_KEY', 'MUSTER_CALLBACK_SECRET'];

/**
 * Strips the line ending that a Windows file leaves, and the surrounding whitespace and quotes that `docker --env-file`
 * keeps. Returns undefined if nothing remains.
 */
function cleaned(name: string, text: string | undefined): string | undefined {
  const line = text === undefined ? undefined : withoutLineEnd(text);
  if (line === undefined || line.trim() === '') return undefined;
  if (SECRETS.includes(name)) return line;
  const value = line
    .trim()
    .replace(/^(["'])(.*)\1$/, '$2')
    .trim();
  // Allow whitespace around the commas between brokers.
  return value === '' ? undefined : value.replace(/\s*,\s*(?=amqps?:)/g, ',');
}

/** Adds the user and password to addresses without a login, and to each of several brokers. */
function withLogin(config: z.infer<typeof settings>): z.infer<typeof settings> {
  const { AMQP_URL, REDIS_URL, MUSTER_USER: user, MUSTER_PASSWORD: password } = config;
  if (REDIS_URL === undefined || user === undefined || password === undefined) return config;
  const login = `${encodeURIComponent(user)}:${encodeURIComponent(password)}@`;
  const as = (url: string): string => url.replace(/(?:^|,)[a-z+]+:\/\/(?![^/?#]*@)/g, (scheme) => scheme + login);
  return { ...config, AMQP_URL: AMQP_URL && as(AMQP_URL), REDIS_URL: as(REDIS_URL) };
}

/** Files and tools often end a password with a line end, which is not part of it. */
export const withoutLineEnd = (text: string): string => text.replace(/[\r\n]+$/, '');

/** An environment variable that is not a setting, such as the password of a user that `muster access apply` creates. */
export const fromEnvironment = (name: string): string | undefined =>
  withoutLineEnd(process.env[name] ?? '') || undefined;

/** All environment variables, so that the secrets among them can be kept out of logs. */
export const wholeEnvironment = (): Readonly<Record<string, string | undefined>> => process.env;

/**
 * Throws for an address on another machine without TLS, since passwords and payloads would cross the network in plain
 * text.
 */
export function refusePlaintext(name: string, url: string, { MUSTER_INSECURE }: Pick<Config, 'MUSTER_INSECURE'>): void {
  const hosts = MUSTER_INSECURE === 'allow' ? [] : plaintextHosts(url);
  if (hosts.length === 0) return;
  const [, scheme = '', group = ''] = /^(amqp|redis|http)s?(\+sentinel|\+cluster)?:/.exec(url) ?? [];
  throw InvalidConfig(
    `${name} connects to '${hosts.join("', '")}' without TLS; use ${scheme}s${group}:// ` +
      '(docs/operations/security.md), or set MUSTER_INSECURE=allow on an isolated network',
  );
}

/** When a breaker opens, and for how long. */
export interface BreakerRules {
  /** The rolling window in which outcomes are counted. */
  readonly windowMs: number;
  /** With fewer outcomes in the window the breaker never opens. */
  readonly volume: number;
  /** Percentage of failures, 0-100, at which it opens. */
  readonly percent: number;
  /**
   * How long the breaker stays open the first time. Doubles each time it reopens, up to `maxOpenMs`, plus up to 20%
   * jitter.
   */
  readonly openMs: number;
  /** The maximum time the breaker stays open. */
  readonly maxOpenMs: number;
}
