// What the CLI needs of samples/, which the build compiles to dist/samples/. The samples import the library, so the
// library only declares them, and loads them on first use.
import type { AgentDefinition } from '../../../app/agent/define.js';
import type { Client } from '../../../app/client/client.js';
import type { Config } from '../../../base/process/config.js';
import type { CapabilityContract } from '../../../core/tasks/capability-contract.js';
import type { Task } from '../../../core/tasks/contract.js';

export interface SampleAgent {
  as(id: string, config: Config, without?: readonly string[]): AgentDefinition;
  resume(context: { readonly client: Client }, warn: (line: string) => void): Promise<void>;
  cleanUp(): Promise<void>;
}

export interface Samples {
  readonly referenceAgents: ReadonlyMap<string, SampleAgent>;
  readonly deployableAgents: ReadonlyMap<string, SampleAgent>;
  readonly prDeploymentContract: CapabilityContract<object, unknown, unknown, unknown>;
  readonly prDeploymentOutput: { parse(result: unknown): { readonly status: string; readonly reason: string } };
  makeDemoRepository(directory: string, signal: AbortSignal): Promise<{ readonly repo: string; readonly base: string }>;
  describeResult(task: Task, formatDuration: (ms: number) => string): string[];
}

export const samples = (): Samples => require('#samples');

/** The ids of the agents that a local fleet starts. */
export const sampleAgentIds = (): string[] => [...samples().referenceAgents.keys()];
