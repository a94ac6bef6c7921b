// The tools of the MCP server. Each serves one intent, and has a short definition, since models read all definitions
// before they start.

import { z } from 'zod';
import { InvalidInput } from '../../base/errors/errors.js';
import { MusterError } from '../../base/errors/muster-error.js';
import { type Json, json } from '../../base/json/value.js';
import { name, taskId } from '../../base/names.js';
import { mapValues } from '../../base/objects.js';
import type { Principal } from '../../core/access/contract.js';
import { CHOICES } from '../../core/ports/votes/contract.js';
import { ACTION_TYPES, CATEGORIES, type Finding, MAX_EVIDENCE } from '../../modules/collaboration/sessions/contract.js';
import { requirePermission } from './access.js';
import type { McpAgent } from './agent.js';
import { voteOn } from './proposal-vote.js';

/** The maximum wait for a task. Clients time out after a minute or less. */
export const MAX_WAIT_S = 15;
/**
 * The character limit for the findings in one response, which always has at least one finding. Also the size above
 * which the long values of a session's context are truncated.
 */
const MAX_TEXT = 20_000;
/** The length to which a long value is truncated. */
const MAX_VALUE = 1000;

export interface Tool {
  /** With a dot, such as swarm.vote; some clients see swarm_vote. */
  readonly name: string;
  readonly description: string;
  readonly input: z.ZodObject;
  /** If absent, the response has no fixed fields. */
  readonly output?: z.ZodObject;
  readonly readOnly?: boolean;
  /** The tool fails if the server runs without RabbitMQ. */
  readonly needsBroker?: boolean;
  /** `run` receives the raw input, and validates it itself. */
  readonly checksInput?: boolean;
  /** `principal`: the authenticated HTTP caller, which is allowed to act for the agent. */
  readonly run: (agent: McpAgent, given: never, signal: AbortSignal, principal?: Principal) => Promise<object>;
}

/** Declares a tool, and infers the types of `run` from its schemas. */
function tool<I extends z.ZodObject, O extends z.ZodObject>(
  definition: Omit<Tool, 'input' | 'output' | 'run'> & {
    readonly input: I;
    readonly output: O;
    readonly run: (
      agent: McpAgent,
      given: z.output<I>,
      signal: AbortSignal,
      principal?: Principal,
    ) => Promise<z.input<O>>;
  },
): Tool {
  return definition;
}

const text = z.string();
const about = (description: string) => text.meta({ description });
const session_id = text;

/** The result of an action's vote, in words that a model cannot mistake for its status. */
const ADVICE = { approved: 'for', rejected: 'against', expired: 'undecided' } as const;

export const SWARM_TOOLS: readonly Tool[] = [
  tool({
    name: 'swarm.join_session',
    description: 'Join a shared investigation. Call again with each new focus before you investigate it.',
    input: z.strictObject({
      session_id,
      topic: about('Starts the session if there is none').optional(),
      focus: about('Question you will answer').optional(),
    }),
    output: z.object({
      topic: text,
      context: z.looseObject({}),
      participants: z.array(text),
      questions: z.array(text).meta({ description: 'Claimed by other agents' }),
      findings: z.int(),
      taken: about('Skip your focus: its owner, or its finding').optional(),
    }),
    async run(agent, { session_id: id, topic, focus }) {
      await agent.join();
      const { sessions } = agent.client();
      const joined = sessions.join(id, { focus });
      const session = await joined.catch(async (error) => {
        if (topic === undefined || !isCode(error, 'SESSION_NOT_FOUND')) throw error;
        // Another agent may start the session concurrently.
        return sessions.start(id, { topic, focus }).catch((again) => {
          if (!isCode(again, 'SESSION_EXISTS')) throw again;
          return sessions.join(id, { focus });
        });
      });
      const asked = focus === undefined ? undefined : await session.ask(focus);
      const isMine = asked === undefined || asked.granted || (asked.by === agent.id && asked.finding === undefined);
      const { topic: about, context, participants, questions, findings } = await session.read();
      return {
        topic: about,
        context: JSON.stringify(context).length <= MAX_TEXT ? context : withTruncatedValues(context),
        participants: participants.map((one) => one.name),
        questions: questions.filter(({ by }) => by !== agent.id).map(({ question }) => question),
        findings,
        ...(isMine ? {} : { taken: asked.finding === undefined ? asked.by : `finding ${asked.finding}` }),
      };
    },
  }),
  tool({
    name: 'swarm.post_finding',
    description: 'Share a finding with the session.',
    input: z.strictObject({
      session_id,
      category: z.enum(CATEGORIES),
      content: z.union([text, z.looseObject({})]),
      confidence: z.number().optional().meta({ description: '0 to 1' }),
      evidence: z
        .array(z.strictObject({ source: text, query: text.optional(), result: json.optional() }))
        .max(MAX_EVIDENCE)
        .optional(),
      answers: about('Your focus, if this answers it').optional(),
    }),
    output: z.object({ finding_id: text }),
    run: async (agent, { session_id: id, content, ...finding }) => ({
      finding_id: await agent
        .client()
        .sessions.at(id)
        .post({ ...finding, content: typeof content === 'string' ? content : JSON.stringify(content) }),
    }),
  }),
  tool({
    name: 'swarm.get_findings',
    description: 'Read the findings of all agents, oldest first.',
    readOnly: true,
    input: z.strictObject({
      session_id,
      after: about('`next` of your last call: only what is new').optional(),
      category: z.enum(CATEGORIES).optional(),
      limit: z.int().min(1).max(100).default(20),
    }),
    output: z.object({ findings: z.array(z.looseObject({ id: text })), next: text }),
    async run(agent, { session_id: id, ...query }) {
      const { findings, next } = await agent.client().sessions.at(id).findings(query);
      const shown = fitting(findings.map(shortened));
      return { findings: shown, next: shown.length === findings.length ? next : shown.at(-1)!.id };
    },
  }),
  tool({
    name: 'swarm.claim_task',
    needsBroker: true,
    description: 'Get a task to work on. If there is none, retry later.',
    input: z.strictObject({
      capabilities: z.array(name).min(1).max(100).meta({ description: 'What you can do, such as code-review' }),
      wait_seconds: z.number().min(0).max(MAX_WAIT_S).default(10),
    }),
    output: z.object({
      task_id: text.optional(),
      token: z.int().optional(),
      capability: text.optional(),
      parameters: z.unknown().optional(),
      attempt: z.int().optional(),
      step: text.optional(),
      labels: z.looseObject({}).optional(),
      dependencies: z.looseObject({}).optional(),
      handoffs: z.array(z.looseObject({})).optional(),
      until: about('Complete it by then').optional(),
    }),
    async run(agent, { capabilities, wait_seconds }, signal, principal) {
      requirePermission(principal, 'Claiming a task', 'agent', { offers: capabilities });
      const claimed = await agent.claim(capabilities, wait_seconds * 1000, signal);
      if (claimed === undefined) return {};
      const { task, dependencies, handoffs, until } = claimed;
      return {
        task_id: task.id,
        token: task.token,
        capability: task.capability,
        parameters: task.parameters,
        attempt: task.attempt,
        step: task.step,
        labels: task.labels,
        dependencies: Object.keys(dependencies).length > 0 ? dependencies : undefined,
        handoffs: handoffs.length > 0 ? [...handoffs] : undefined,
        until,
      };
    },
  }),
  tool({
    name: 'swarm.complete_task',
    needsBroker: true,
    description: 'Report on a claimed task with one of output, error, or progress (to get more time).',
    input: z.strictObject({
      task_id: taskId.meta({ description: '' }),
      token: z.int(),
      output: json.optional(),
      error: text.max(2000).optional(),
      progress: text.max(500).optional(),
    }),
    output: z.object({ status: text, until: text.optional() }),
    async run(agent, { task_id: id, token, output: given, error, progress }) {
      // null and '' are valid results, unless the call has an error or progress. They then stand for an unused
      // argument.
      const output = (error ?? progress) !== undefined && (given === null || given === '') ? undefined : given;
      if ([output, error, progress].filter((one) => one !== undefined).length !== 1)
        throw InvalidInput(
          'The call',
          'give one of output, error and progress; for a task without a result, output: null',
        );
      if (progress !== undefined) return { status: 'running', until: await agent.progress(id, token, progress) };
      if (error !== undefined) await agent.fail(id, token, error);
      else await agent.complete(id, token, output);
      return { status: error === undefined ? 'completed' : 'failed' };
    },
  }),
  tool({
    name: 'swarm.propose_action',
    description:
      'Propose a change or call for a vote. Repeat while status is proposed. Act once, only if status is approved.',
    input: z.strictObject({
      session_id,
      type: z.enum(ACTION_TYPES),
      target: text,
      parameters: z.looseObject({}).optional(),
      requires_approval: z.boolean().optional(),
    }),
    output: z.object({
      action_id: text,
      status: text,
      reason: text.optional(),
      vote_id: text.optional(),
      advice: text.optional(),
    }),
    async run(agent, { session_id: id, parameters, ...action }) {
      const proposed = { ...action, parameters: parameters as Record<string, never> | undefined };
      // No tool reports that an action was carried out.
      const found = await agent.client().sessions.at(id).propose(proposed, { useOnce: true });
      const { id: action_id, status, reason } = found;
      // A person has decided. The call has used up an approval, so nothing that can fail may follow.
      if (found.requires_approval && status !== 'proposed') return { action_id, status, reason };
      const { id: vote_id, decision } = await voteOn(agent, id, found);
      return { action_id, status, vote_id, advice: decision && ADVICE[decision] };
    },
  }),
  tool({
    name: 'swarm.vote',
    description: 'Vote on a question. Without vote_id: list the votes awaiting your ballot.',
    input: z.strictObject({
      vote_id: text.optional(),
      choice: z.enum(CHOICES).optional(),
      confidence: z.number().optional(),
      reason: text.optional(),
    }),
    output: z.object({
      waiting: z.array(z.object({ vote_id: text, question: text })).optional(),
      decision: about('Missing: not decided yet').optional(),
    }),
    async run(agent, { vote_id: id, choice, ...ballot }) {
      const { votes } = agent.client();
      if (id === undefined) {
        const waiting = await votes.waiting({ limit: 20 });
        return { waiting: waiting.map((vote) => ({ vote_id: vote.id, question: vote.question })) };
      }
      if (choice === undefined) throw InvalidInput('The call', `choice is missing: ${CHOICES.join(', ')}`);
      await votes.cast(id, { choice, ...ballot });
      return { decision: (await votes.get(id))?.decision };
    },
  }),
];

const isCode = (error: unknown, code: string): boolean => error instanceof MusterError && error.code === code;

/** The finding with its long evidence results truncated. */
function shortened({ evidence, ...finding }: Finding) {
  return {
    ...finding,
    evidence: evidence.map(({ result, ...item }) =>
      result === undefined ? item : { ...item, result: truncate(result) },
    ),
  };
}

const withTruncatedValues = (context: Readonly<Record<string, Json>>): Record<string, Json> =>
  mapValues(context, (value) => truncate(value));

function truncate(value: Json): Json {
  const whole = typeof value === 'string' ? value : JSON.stringify(value);
  const more = whole.length - MAX_VALUE;
  return more <= 0 ? value : `${whole.slice(0, MAX_VALUE)}... (${more} more characters)`;
}

/** The leading items that fit into one response. */
function fitting<T>(items: readonly T[]): T[] {
  let length = 0;
  const end = items.findIndex((item) => {
    length += JSON.stringify(item).length;
    return length > MAX_TEXT;
  });
  return items.slice(0, end < 0 ? items.length : Math.max(1, end));
}
