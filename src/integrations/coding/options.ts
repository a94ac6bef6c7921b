// The options of codingAgent(), and their validation.
import { posix } from 'node:path';
import { z } from 'zod';
import { name } from '../../base/names.js';
import type { Duration } from '../../base/time/temporal.js';
import type { Flow, WorkflowOptions } from '../../core/adapter/index.js';
import { type Amounts, amounts } from '../../core/policies/budgets/contract.js';
import type { CapabilityOptions } from '../../core/tasks/capability-contract.js';
import type { CodingResult } from './contract.js';

const KINDS = [
  'read',
  'edit',
  'delete',
  'move',
  'search',
  'execute',
  'think',
  'fetch',
  'switch_mode',
  'other',
] as const;
/** The kinds of tools in the Agent Client Protocol. */
export type ToolKind = (typeof KINDS)[number];

/** A tool call, as the coding agent describes it. */
export interface ToolCall {
  /** Undefined if the agent has not said. */
  readonly kind: ToolKind | undefined;
  /** The coding agent's description of the call. */
  readonly title: string;
  /** The arguments, whose form depends on the agent. */
  readonly input: unknown;
}

/** The coding agent starts it, or connects to it. */
export type McpServer =
  | { readonly command: readonly string[]; readonly env?: Readonly<Record<string, string>> }
  | { readonly url: string; readonly headers?: Readonly<Record<string, string>> };

/** The state after a turn that the agent has finished. `commit` equals `base` if nothing has changed. */
export type FinishedTurn = CodingResult;

export interface CodingAgentOptions
  extends Omit<WorkflowOptions, 'renewKeys'>,
    Omit<CapabilityOptions<z.ZodType, z.ZodType>, 'input' | 'output' | 'chunk'> {
  /** A program that speaks the Agent Client Protocol on stdin and stdout, and its arguments. */
  readonly command: readonly string[];
  /** Environment variables. Otherwise the program gets only basics such as PATH, and an empty home directory. */
  readonly env?: Readonly<Record<string, string>>;
  /** The names of variables to pass on from this process, such as an API key. */
  readonly inheritEnv?: readonly string[];
  /**
   * The tool calls that need a person: their kinds, or a function. The task fails if the program completes such a call
   * without asking. Default: every call for which the program asks.
   */
  readonly approve?: readonly ToolKind[] | ((call: ToolCall) => boolean);
  /** How long the program keeps running while it waits for an approval. Then the task is suspended. Default: 5 min. */
  readonly holdMs?: Duration;
  /**
   * Reserved in the budget for each turn, and charged in the units for which the program reports no usage. Without it,
   * a budget in such a unit fails the task with PRICE_UNKNOWN.
   */
  readonly reserve?: Amounts;
  /** Lets a later turn resume the session. Default: each turn begins a new session with a recap. */
  readonly session?: {
    /** The paths in the home directory that hold the program's sessions. They are saved with each turn. */
    readonly paths: readonly string[];
    /**
     * Whether the cost that the program reports for a resumed session includes the earlier turns, as the protocol
     * specifies, or only those of its process. The amounts do not reveal that.
     */
    readonly cost: 'per-session' | 'per-process';
  };
  /** Called after each finished turn, as workflow code. Returns the prompt of another turn, or nothing to end. */
  readonly next?: (turn: FinishedTurn, flow: Flow) => string | undefined | Promise<string | undefined>;
  /** Turns that end for an approval, a budget or a shutdown do not count. Default: 10. */
  readonly maxTurns?: number;
  /** A longer turn is interrupted, and continued in another. Default: 30 min. */
  readonly turnTimeoutMs?: Duration;
  /**
   * The capabilities whose recent failures the first prompt includes, except for other repositories.
   * Default: this one.
   */
  readonly learnFrom?: readonly string[];
  /** The prompt also includes the questions and comments of their approvals, even those of other users. Default: false. */
  readonly learnFromComments?: boolean;
  /** By name. */
  readonly mcpServers?: Readonly<Record<string, McpServer>>;
  /** The id of one of the program's session modes. */
  readonly mode?: string;
  /** The id of an authentication method, for a program that has to be told which to use. */
  readonly authMethod?: string;
}

const DAY_MS = 86_400_000;
const text = z.string().refine((value) => !value.includes('\0'), 'must not contain a null character');
const command = z.tuple([text.min(1)], text, { error: 'must be a list of the program and its arguments' });
const variable = z.string().regex(/^[A-Za-z_]\w*$/, 'must be the name of an environment variable');
const variables = z.record(variable, text).default({});
const pathInHome = text
  .transform((path) => posix.normalize(path.replace(/^~\//, '')).replace(/\/$/, ''))
  .refine((path) => !/^(\/|~$|$|\.\.?(\/|$))/.test(path), 'must be a path below the home directory');
const callback = <T>() => z.custom<T>((value) => typeof value === 'function', 'must be a function');

export const programOptions = z.strictObject({
  command,
  env: variables,
  inheritEnv: z.array(variable).default([]),
  approve: z
    .union([z.array(z.enum(KINDS)), callback<(call: ToolCall) => boolean>()], {
      error: `must be a function, or a list of ${KINDS.join(', ')}`,
    })
    .optional(),
  holdMs: z.number().min(0).max(DAY_MS).default(300_000),
  reserve: amounts.default({}),
  session: z
    .strictObject({ paths: z.array(pathInHome).min(1), cost: z.enum(['per-session', 'per-process']) })
    .optional(),
  next: callback<NonNullable<CodingAgentOptions['next']>>().optional(),
  maxTurns: z.int().min(1).max(1000).default(10),
  turnTimeoutMs: z.number().positive().max(DAY_MS).default(1_800_000),
  learnFrom: z.array(name).max(10).optional(),
  learnFromComments: z.boolean().optional(),
  mcpServers: z
    .record(
      z.string().min(1),
      z.union([
        z.strictObject({ command, env: variables }),
        z.strictObject({ url: z.url({ protocol: /^https?$/ }), headers: z.record(z.string(), z.string()).default({}) }),
      ]),
    )
    .default({}),
  mode: z.string().min(1).optional(),
  authMethod: z.string().min(1).optional(),
});

export type ProgramOptions = z.output<typeof programOptions>;

const any = z.unknown().optional();
/** capability() and workflow() check these. */
export const passedOn = {
  description: any,
  costEstimate: any,
  mayDecide: any,
  labelFields: any,
  routeBy: any,
  expirationMs: any,
  tags: any,
  timeoutMs: any,
  retry: any,
  breaker: any,
  expose: any,
  untrusted: any,
  limits: any,
  version: any,
  previous: any,
  errors: any,
  strict: any,
} satisfies Record<Exclude<keyof CodingAgentOptions, keyof ProgramOptions>, unknown>;

/** Strict, since a misspelled option could leave the program unguarded. */
export const allOptions = programOptions.extend(passedOn);
