// The options for serving a stream to browsers.
import { z } from 'zod';
import type { Duration } from '../../../base/time/temporal.js';

export const streamFormat = z.enum(['entries', 'ai-sdk']).default('entries');
export type StreamFormat = z.output<typeof streamFormat>;

export const HIDDEN = ['reasoning', 'tool-results', 'sub-agents'] as const;
/** What a reader does not get: a model's reasoning, the results and errors of tools, or the output of sub-agents. */
export type Hidden = (typeof HIDDEN)[number];
export const hidden = z.array(z.enum(HIDDEN));

/** The default lifetime of a stream token. */
export const TOKEN_MS = 900_000;
export const tokenMs = z.int().min(1000).max(86_400_000);

export interface StreamTokenOptions {
  /** Also opens the stream of the task together with its descendants. */
  readonly tree?: boolean | undefined;
  /** What the holder is not shown. Such a token opens only the format 'ai-sdk'. */
  readonly hide?: readonly Hidden[] | undefined;
  /** From one second to one day. Default: 15 minutes. */
  readonly expiresMs?: Duration | undefined;
}

export interface StreamResponseOptions {
  /** 'entries' (default): one event per entry. 'ai-sdk': the UI message stream that `useChat` reads. */
  readonly format?: StreamFormat | undefined;
  /** For 'entries': a cursor, or the Last-Event-ID header of the request. Default: from the start. */
  readonly after?: string | null | undefined;
  /**
   * For 'ai-sdk': the id of the assistant message that the task continues, as after a tool that the page has run.
   * Default: a new message with the task's id.
   */
  readonly continues?: string | undefined;
  /**
   * Also sends the chunks of the task's descendants. 'tools', for 'ai-sdk': only those that are its tool calls, until the
   * task itself has ended.
   */
  readonly tree?: boolean | 'tools' | undefined;
  /** For 'ai-sdk': what the page is not sent. */
  readonly hide?: readonly Hidden[] | undefined;
  /** Ends the response. The task continues. */
  readonly signal?: AbortSignal | undefined;
}
