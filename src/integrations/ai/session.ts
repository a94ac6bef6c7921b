// What the models and tools of one attempt share, however often the code calls durable().

import type { Steps } from '../../core/adapter/index.js';
import type { AnswerKey } from './answer-key.js';
import { CallIds } from './call-ids.js';
import { Conversations } from './conversations.js';
import type { McpConnection } from './mcp-connection.js';
import { Pipes } from './pipes.js';
import { Records } from './records.js';
import { ToolCalls } from './tool-calls.js';
import { Demands } from './unusable.js';

export class Session {
  readonly records: Records;
  readonly conversations: Conversations;
  readonly calls: ToolCalls;
  readonly callIds: CallIds;
  readonly pipes: Pipes;
  readonly demands = new Demands();
  /** By the name that ai.mcpTools() received. */
  readonly servers = new Map<string, McpConnection>();
  /** By the step of a server's first list: how often the code has listed its tools, and in which Steps.pass(). */
  readonly listings = new Map<string, { readonly count: number; readonly pass: object | undefined }>();
  /** By step: the errors of streamed calls whose answers the task needs. */
  readonly failedStreams = new Map<string, { readonly modelId: string; readonly error: unknown }>();
  /** The digest of the instructions of the last answer that the code has received. */
  instructions: string | undefined;
  /** Set in the turn of a chat. */
  answerKey: AnswerKey | undefined;

  constructor(steps: Steps) {
    this.records = new Records(steps);
    this.conversations = new Conversations(steps, this.records);
    this.callIds = new CallIds(steps);
    this.pipes = new Pipes(steps);
    this.calls = new ToolCalls(steps, this.records);
  }
}
