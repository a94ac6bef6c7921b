// The code of a workflow in each of its versions.
import type { ErrorClasses } from '../engine/values.js';
import type { Flow } from './flow.js';

/** One version of a workflow. */
export interface WorkflowCode {
  readonly version: string;
  readonly errors: ErrorClasses;
  readonly isStrict: boolean;
  readonly renewsKeys: boolean | undefined;
  accepts(input: unknown): boolean;
  /** Validates the input, runs the code, and validates its result. */
  run(input: unknown, flow: Flow): Promise<unknown>;
}

/** All versions of a workflow, the current one first. */
export type Versions = readonly [WorkflowCode, ...WorkflowCode[]];
