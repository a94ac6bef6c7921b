// The contracts of votes, workflows, patterns and threads. contracts.ts lists all contracts.
import { vote } from '../../../src/core/ports/votes/contract.js';
import { workflow } from '../../../src/core/workflows/histories/contract.js';
import { pattern } from '../../../src/modules/automation/patterns/contract.js';
import { message, thread } from '../../../src/modules/collaboration/threads/contract.js';
import { AT, type Contract } from './records.js';

const OPEN_VOTE = {
  id: '1ma3wz910000zv8vzbvq',
  question: 'Merge #42?',
  voters: ['ann', 'bob', 'cy'],
  quorum: 'majority',
  opened_by: 'ann',
  opened_at: AT,
  closes_at: '2026-01-02T03:09:05.678Z',
};

export const FEATURES: Readonly<Record<string, Contract>> = {
  vote: {
    title: 'Vote',
    description: 'A question with its voters and decision. Ballots are hidden until the vote has ended.',
    schema: vote,
    io: 'output',
    examples: [
      OPEN_VOTE,
      {
        ...OPEN_VOTE,
        decision: 'approved',
        ended_at: AT,
        yes: 2,
        no: 0,
        abstain: 0,
        silent: 1,
        ballots: [
          { voter: 'ann', choice: 'yes', confidence: 0.9, reason: 'the tests pass', at: AT },
          { voter: 'bob', choice: 'yes', at: AT },
        ],
      },
    ],
  },
  workflow: {
    title: 'Workflow',
    description: 'The state of a workflow.',
    schema: workflow,
    io: 'output',
    examples: [
      {
        workflow_id: '1ma3wz910000zv8vzbvq',
        type: 'ship',
        status: 'paused',
        paused: false,
        current_step: 'release',
        doing: [{ name: 'release', since: AT, waits_for: 'approval' }],
        state: { risk: 0.4 },
        version: 1,
        agents: ['ops', 'reviewer'],
        steps: 3,
        started_at: AT,
        updated_at: AT,
      },
    ],
  },
  pattern: {
    title: 'Pattern',
    description: 'A multi-agent workflow. Strings may contain templates such as ${steps.review.approved}.',
    schema: pattern,
    io: 'input',
    examples: [
      {
        pattern: 'two_opinions',
        input: { question: 'str', agents: 'list' },
        steps: {
          ask: { task: 'answer', each: '${input.agents}', agent: '${item}', input: { question: '${input.question}' } },
          both: { merge: 'union', of: '${steps.ask}' },
        },
      },
    ],
  },
  thread: {
    title: 'Thread',
    description: 'A conversation between agents or people.',
    schema: thread,
    io: 'output',
    examples: [
      {
        id: '1ma3wz910000zv8vzbvq',
        subject: 'Release 42',
        status: 'open',
        participants: ['planner', 'reviewer'],
        ticket: 'OPS-42',
        sent: 1,
        opened_by: 'planner',
        opened_at: AT,
        last_message_at: AT,
      },
    ],
  },
  message: {
    title: 'Message',
    description: 'A message of a thread, with its read receipts.',
    schema: message,
    io: 'output',
    examples: [
      {
        id: '1ma3wz910000zv8vzbvq.1',
        thread: '1ma3wz910000zv8vzbvq',
        from: 'planner',
        to: 'reviewer',
        type: 'question',
        text: 'Are the tests green?',
        metadata: { commit: 'c0ffee' },
        sent_at: AT,
        read_by: [{ by: 'reviewer', at: AT }],
      },
    ],
  },
};
