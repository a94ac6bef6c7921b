// The contracts of stored records, as Muster prints and sends them. contracts.ts has the others.
import type { z } from 'zod';
import { deadLetter } from '../../../src/core/queue/dead-letters/contract.js';
import { agentRecord } from '../../../src/core/registry/contract.js';
import { schedule } from '../../../src/core/schedules/contract.js';
import { run, task } from '../../../src/core/tasks/contract.js';

export interface Contract {
  readonly title: string;
  readonly description: string;
  readonly schema: z.ZodType;
  /** input: other programs send it to Muster, and may omit defaults. output: Muster sends it. */
  readonly io: 'input' | 'output';
  readonly examples: readonly object[];
}

export const AT = '2026-01-02T03:04:05.678Z';
export const capabilityExample = {
  name: 'code-review',
  description: 'Reviews a diff.',
  parameters: { repo_url: 'str', pr_number: 'int', draft: 'bool?' },
  cost_estimate: '~100 tokens',
  tags: ['git'],
};
export const cardExample = {
  agent_id: 'reviewer',
  agent_name: 'Reviewer',
  capabilities: [capabilityExample],
  capacity: 2,
};
export const PARAMETERS = { type: 'object', properties: { repo_url: { type: 'string' } }, required: ['repo_url'] };

/** By file name: schemas/<name>.json. */
export const RECORDS: Readonly<Record<string, Contract>> = {
  'agent-record': {
    title: 'Registered agent',
    description: 'A registered agent: its card and the fields that the registry adds.',
    schema: agentRecord,
    io: 'output',
    examples: [
      {
        ...cardExample,
        capabilities: [{ ...capabilityExample, parameters: PARAMETERS }],
        tags: [],
        metadata: {},
        instance: 'reviewer-k3j9x2',
        kind: 'full',
        status: 'active',
        health_status: 'healthy',
        draining: false,
        in_flight: 0,
        last_heartbeat: AT,
        created_at: AT,
        updated_at: AT,
      },
    ],
  },
  'task-record': {
    title: 'Stored task',
    description: 'A stored task.',
    schema: task,
    io: 'output',
    examples: [
      {
        id: 'release-42.deploy',
        run: 'release-42',
        key: 'deploy',
        capability: 'infrastructure',
        priority: 'P2',
        status: 'blocked',
        attempt: 0,
        max_attempts: 3,
        failed_attempts: 0,
        lost_attempts: 0,
        waiting_for: ['build'],
        after: [{ task: 'build', on_failure: 'fail' }],
        submitted_at: AT,
      },
    ],
  },
  'schedule-record': {
    title: 'Stored schedule',
    description: 'A stored schedule.',
    schema: schedule,
    io: 'output',
    examples: [
      {
        name: 'poll',
        every_ms: 60_000,
        task: { capability: 'poll' },
        paused: false,
        next_at: AT,
        last_at: AT,
        last_task: 'poll-20260102t030304z',
        fired: 12,
        skipped: 0,
        created_at: AT,
        updated_at: AT,
      },
    ],
  },
  'dead-letter': {
    title: 'Dead letter',
    description: 'An indexed dead letter without its body, as `muster dlq` prints and exports it.',
    schema: deadLetter,
    io: 'output',
    examples: [
      {
        id: 'pr-18:1',
        task: 'pr-18',
        run: 'pr-18',
        capability: 'code-review',
        priority: 'P2',
        reason: 'attempts_exhausted',
        error: { code: 'CLONE_FAILED', message: 'repository not found' },
        fingerprint: '5f0c1a2b3c4d',
        attempts: 3,
        history: [],
        death: 1,
        redriven_before: 0,
        agent: 'reviewer-k3j9x2',
        agent_version: '1.4.0',
        queue: 'muster.dlq.code-review',
        died_at: AT,
        bytes: 57,
        excerpt: '{"id":"pr-18"',
      },
    ],
  },
  'run-record': {
    title: 'Stored run',
    description: 'A stored run.',
    schema: run,
    io: 'output',
    examples: [
      { id: 'release-42', status: 'running', total: 3, done: 1, failed: 0, labels: { team: 'web' }, submitted_at: AT },
    ],
  },
};
