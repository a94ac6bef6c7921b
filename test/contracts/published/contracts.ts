// Every contract with other programs: its schema, direction and samples. `npm run generate` builds schemas/*.json and
// docs/asyncapi.json from this list, and a test compares the samples, zod schemas and generated files.

import { z } from 'zod';
import { requestEvent, responseEvent } from '../../../src/core/messaging/requests/contract.js';
import { limit } from '../../../src/core/policies/limits/contract.js';
import { runReply, taskReply } from '../../../src/core/queue/replies/contract.js';
import { agentCard, capabilityRecord } from '../../../src/core/registry/contract.js';
import { scheduleSpec } from '../../../src/core/schedules/contract.js';
import { report, reportResponse, runResponse, startRequest } from '../../../src/core/tasks/bus-only/contract.js';
import { publishedTask, runSpec, taskOutcome } from '../../../src/core/tasks/contract.js';
import { eventRecord } from '../../../src/interfaces/http-agents/event-record.js';
import { FEATURES } from './features.js';
import { AT, type Contract, capabilityExample, cardExample, PARAMETERS, RECORDS } from './records.js';

export const SCHEMA_BASE = 'https://muster.example/schemas/';

/** By file name: schemas/<name>.json. */
export const CONTRACTS: Readonly<Record<string, Contract>> = {
  task: {
    title: 'Task message',
    description: 'The body of a message on the exchange `task`: one unit of work.',
    schema: publishedTask,
    io: 'input',
    examples: [
      { capability: 'code-review' },
      {
        id: 'pr-17',
        capability: 'code-review',
        priority: 'high',
        parameters: { repo_url: 'https://git.example/app.git', pr_number: 17 },
        constraints: { timeout: 600 },
        retry: { max_attempts: 5, base_ms: 2000 },
        deadline_at: '2026-01-02T04:00:00Z',
      },
    ],
  },
  run: {
    title: 'Run',
    description:
      'Tasks and their dependencies: the body of a message on the exchange `submit`. Accepted or rejected atomically.',
    schema: runSpec,
    io: 'input',
    examples: [
      {
        id: 'release-42',
        tasks: [
          { key: 'build', capability: 'cicd', parameters: { ref: 'v42' } },
          { key: 'review', capability: 'code-review', priority: 1 },
          { key: 'deploy', capability: 'infrastructure', after: ['build', { task: 'review', on_failure: 'continue' }] },
        ],
      },
    ],
  },
  schedule: {
    title: 'Schedule',
    description: 'A recurring task, submitted on a cron schedule or at a fixed interval.',
    schema: scheduleSpec,
    io: 'input',
    examples: [
      {
        name: 'weekday-report',
        cron: '0 9 * * 1-5',
        time_zone: 'Europe/Berlin',
        task: { capability: 'report', parameters: { of: 'yesterday' }, priority: 'low' },
        overlap: 'skip',
        catch_up: 'last',
      },
      { name: 'poll', every_ms: 60_000, task: { capability: 'poll' }, jitter_ms: 5000 },
    ],
  },
  'run-response': {
    title: 'Answer to a run',
    description: 'The reply of a manager to a run published with reply_to.',
    schema: runResponse,
    io: 'output',
    examples: [
      { status: 'accepted', run: 'release-42', tasks: ['release-42.build', 'release-42.review'] },
      { status: 'refused', error: { code: 'CYCLIC_RUN', message: 'a -> b -> a' } },
    ],
  },
  'task-reply': {
    title: 'Reply to a task',
    description: 'The outcome or refusal of a task that was published with the header x-muster-reply.',
    schema: taskReply,
    io: 'output',
    examples: [
      { id: 'order-17', status: 'completed', attempt: 1, agent: 'ann-k3j9x2', output: { text: 'HELLO' } },
      { id: 'order-18', status: 'refused', error: { code: 'INVALID_INPUT', message: "unknown field 'args'" } },
    ],
  },
  'run-reply': {
    title: 'Reply to a run',
    description: 'The outcome or refusal of a run that was published with the header x-muster-reply.',
    schema: runReply,
    io: 'output',
    examples: [
      {
        id: 'release-42',
        name: 'Release 42',
        status: 'completed',
        total: 1,
        done: 1,
        failed: 0,
        labels: {},
        submitted_at: '2026-01-02T03:04:05.678Z',
        finished_at: '2026-01-02T03:05:00.000Z',
        tasks: [{ id: 'release-42.build', key: 'build', status: 'completed' }],
      },
      { id: 'release-43', status: 'refused', error: { code: 'CYCLIC_RUN', message: 'a -> b -> a' } },
    ],
  },
  'report-response': {
    title: 'Answer to a report',
    description: 'The reply of a manager to a report published with reply_to.',
    schema: reportResponse,
    io: 'output',
    examples: [
      { status: 'accepted', rejoined: true, lost: ['release-42.build'] },
      { status: 'stale', task_id: 'release-42.build' },
      { status: 'refused', error: { code: 'AGENT_NOT_FOUND', message: "No agent 'ann' is registered." } },
    ],
  },
  agent: {
    title: 'Agent card',
    description: 'The description that an agent registers when it joins.',
    schema: agentCard,
    io: 'input',
    examples: [cardExample, { agent_id: 'shell', agent_name: 'Shell', capabilities: [] }],
  },
  capability: {
    title: 'Capability',
    description: 'A named skill of an agent, with the schema of its input.',
    schema: capabilityRecord,
    io: 'input',
    examples: [capabilityExample, { name: 'docs', parameters: PARAMETERS, result: { type: 'string' } }],
  },
  request: {
    title: 'Request',
    description: 'A synchronous request to an agent, on the exchange `agent` or `broadcast`. It is not stored.',
    schema: requestEvent,
    io: 'input',
    examples: [
      {
        event_type: 'agent_request',
        event_id: '0b1c2d3e',
        source_agent: 'pika',
        target_agent: 'reviewer',
        action: 'code-review',
        parameters: { repo_url: 'https://git.example/app.git' },
        timeout_seconds: 10,
        created_at: AT,
      },
    ],
  },
  response: {
    title: 'Response',
    description:
      'The reply to a request, on the exchange `reply`, with the reply_to of the request as its routing key.',
    schema: responseEvent,
    io: 'output',
    examples: [
      {
        event_type: 'agent_response',
        event_id: '9f8e7d6c',
        request_id: '0b1c2d3e',
        source_agent: 'reviewer',
        target_agent: 'pika',
        status: 'success',
        result: { findings: 0 },
        duration_ms: 12.5,
        created_at: AT,
      },
    ],
  },
  report: {
    title: 'Report',
    description: 'A report from a bus-only agent about itself or its tasks, on the exchange `result`.',
    schema: report,
    io: 'input',
    examples: [
      { type: 'agent.register', agent: { ...cardExample, asks_to_start: true } },
      { type: 'agent.heartbeat', agent_id: 'reviewer', holding: ['pr-17'] },
      { type: 'agent.leave', agent_id: 'reviewer' },
      { type: 'task.progressed', task_id: 'pr-17', agent_id: 'reviewer', fraction: 0.5, note: 'half of the files' },
      { type: 'task.completed', task_id: 'pr-17', agent_id: 'reviewer', output: { findings: 0 } },
      {
        type: 'task.failed',
        task_id: 'pr-17',
        agent_id: 'reviewer',
        error: { code: 'CLONE_FAILED', message: 'repository not found' },
        retryable: false,
      },
    ],
  },
  'start-request': {
    title: 'Start request',
    description: 'The report with which a bus-only agent asks whether it may run a task, on the exchange `result`.',
    schema: startRequest,
    io: 'input',
    examples: [
      {
        type: 'task.started',
        agent_id: 'reviewer',
        delivery: {
          nonce: 'c41f07d2',
          body: '{"capability":"code-review"}',
          routing_key: 'task.code-review.p2',
          redelivered: false,
          message_id: 'pr-17',
          app_id: 'shop',
          content_type: 'application/json',
          expiration: '60000',
          reply_to: 'muster.replies.muster.shop',
          correlation_id: 'call-1',
          user_id: 'muster.shop',
          headers: {},
        },
      },
    ],
  },
  outcome: {
    title: 'Outcome',
    description: 'The outcome of a task.',
    schema: taskOutcome,
    io: 'output',
    examples: [
      {
        id: 'pr-17',
        status: 'completed',
        attempt: 2,
        suspensions: 1,
        agent: 'reviewer-k3j9x2',
        output: { findings: 0 },
      },
      {
        id: 'pr-18',
        status: 'dead',
        reason: 'attempts_exhausted',
        attempt: 3,
        error: { code: 'ERROR', message: 'no' },
      },
    ],
  },
  event: {
    title: 'Event',
    description: 'An event, named in the past tense, on the exchange `event` with the routing key `event.<event>`.',
    schema: eventRecord,
    io: 'output',
    examples: [
      {
        event: 'task.completed',
        at: AT,
        source: 'reviewer-k3j9x2',
        task: 'pr-17',
        capability: 'code-review',
        agent: 'reviewer',
        attempt: 1,
        duration_ms: 830,
      },
      { event: 'build.finished', at: AT, source: 'client-a1b2c3', data: { commit: 'c0ffee' } },
    ],
  },
  limit: {
    title: 'Limit',
    description: 'A fleet-wide concurrency limit or rate limit, with its usage and waiting tasks.',
    schema: limit,
    io: 'output',
    examples: [
      { key: 'gpu', concurrency: 3, in_use: 0, waiting: 0, tenants: [] },
      {
        key: 'model:large',
        concurrency: 2,
        rate: '100/min',
        in_use: 2,
        waiting: 41,
        next_token_ms: 0,
        tenants: [
          { tenant: 'bits', priority: 'P2', tasks: 1 },
          { tenant: 'acme', priority: 'P2', tasks: 40 },
        ],
      },
    ],
  },
  ...FEATURES,
  ...RECORDS,
};

/** A contract as a JSON Schema: 2020-12 for schemas/, draft 7 for AsyncAPI. */
export function schemaOf(name: string, target: 'draft-2020-12' | 'draft-7'): Record<string, unknown> {
  const { title, description, schema, io, examples } = CONTRACTS[name]!;
  const { $schema, ...rest } = z.toJSONSchema(schema, { target, io }) as Record<string, unknown>;
  const head = target === 'draft-7' ? {} : { $schema, $id: `${SCHEMA_BASE}${name}.json` };
  return { ...head, title, description, examples, ...rest };
}
