// The formats of the recordings in fixtures/.
import type { Options } from 'amqplib';
import type { WorkflowState, WorkflowStep } from 'muster';
import type { Topology } from '../../src/base/bus/port.js';

export type RedisValue = { readonly ttlMs?: number } & (
  | { readonly type: 'string'; readonly value: string }
  | { readonly type: 'hash'; readonly value: Readonly<Record<string, string>> }
  | { readonly type: 'set'; readonly value: readonly string[] }
  | { readonly type: 'list'; readonly value: readonly string[] }
  | { readonly type: 'zset'; readonly value: readonly (readonly [member: string, score: string])[] }
  | { readonly type: 'stream'; readonly value: readonly (readonly [id: string, fields: readonly string[]])[] }
);

export interface RecordedMessage {
  readonly queue: string;
  readonly routingKey: string;
  readonly properties: Options.Publish;
  readonly body: string;
}

/** The contents of the servers of an installation. */
export interface Snapshot {
  /** When it was taken, in ms since 1970. */
  readonly at: number;
  readonly prefix: string;
  /** The RabbitMQ user. */
  readonly user: string;
  readonly topology: readonly Topology[];
  readonly redis: Readonly<Record<string, RedisValue>>;
  readonly messages: readonly RecordedMessage[];
  /** SQL statements that create and fill the schema, if the installation used PostgreSQL. */
  readonly postgres?: readonly string[];
  /** The blob store, if the installation had one: its URL, and its files in base64 by their path. */
  readonly blobs?: { readonly url: string; readonly files: Readonly<Record<string, string>> };
}

/** The recorded state of a task, and its expected outcome. */
export interface RecordedTask {
  readonly name: string;
  readonly id: string;
  readonly was: string;
  readonly becomes: string;
  /** What its handler returns, where it completes. */
  readonly say?: unknown;
}

/** tasks.json */
export interface TaskRecording extends Snapshot {
  readonly commit: string;
  readonly tasks: readonly RecordedTask[];
  readonly apiKey: string;
}

export interface RecordedScenario {
  /** Ids and other values that the check of the scenario needs. */
  readonly notes: Readonly<Record<string, string>>;
  /** The effects that ran before the upgrade. */
  readonly effects: readonly string[];
  /** What the release reported about the scenario's workflow. */
  readonly workflow?: { readonly state: WorkflowState; readonly timeline: readonly WorkflowStep[] };
}

/** scenarios-*.json */
export interface ScenarioRecording extends Snapshot {
  readonly commit: string;
  /** The address of the service that triggers watch. */
  readonly service: string;
  /** The agents' WORKSPACE_DIR. */
  readonly directory?: string;
  /** By name. */
  readonly scenarios: Readonly<Record<string, RecordedScenario>>;
}
